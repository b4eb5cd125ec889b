{{- /*
The CRDs' CEL rules and the controller's checks (controller/ipam/pools/pool-config.ts), for _validate.tpl. The tests run the
cases in test/deploy/chart/cases.ts through these templates, the controller and the API server.
Arguments: path, value, subject (the start of a message, with the path and the value).
*/ -}}
{{- define "berth.validateRules" }}
{{- $field := regexReplaceAll `\[[0-9]+\]` .path "[]" }}
{{- $value := .value }}
{{- if eq $field "pools[].name" "bgp.peers[].name" }}
  {{- if not (regexMatch `^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$` $value) }}
{{ .subject }} is not a valid name. Use lower-case letters, digits, "-" and ".", with a letter or digit at each end
  {{- end }}
{{- else if and (regexMatch `\.matchExpressions\[\]$` $field) (kindIs "map" $value) }}
  {{- if eq (has $value.operator (list "In" "NotIn")) (empty $value.values) }}
{{ .subject }} has the wrong values for its operator. List values for In and NotIn, and none for Exists and DoesNotExist
  {{- end }}
{{- else if eq $field "pools[].addresses[]" "pools[].excluded[]" }}
  {{- include "berth.validateRanges" (set . "mustBeUsable" (eq $field "pools[].addresses[]")) }}
{{- else if eq $field "pools[].dynamicIPv6.suffixes[]" }}
  {{- include "berth.validateSuffixes" . }}
{{- else if eq $field "pools[].dynamicIPv6.within" }}
  {{- include "berth.validateWithin" . }}
{{- else if eq $field "pools[].l2.interfaces[]" }}
  {{- if regexMatch "[/ ]" (trim $value) }}
{{ .subject }} is not an interface name. Use one name or glob, such as eth0 or en*
  {{- end }}
{{- else if eq $field "pools[].l2.preferred[].selector" }}
  {{- if not (or $value.matchLabels $value.matchExpressions) }}
{{ .subject }} matches all nodes, so it prefers none. Add matchLabels or matchExpressions
  {{- end }}
{{- else if eq $field "pools[].bgp.routes[].communities[]" }}
  {{- include "berth.validateCommunity" . }}
{{- else if eq $field "pools[]" }}
  {{- include "berth.validatePool" . }}
{{- else if eq $field "bgp.peers[].asn" "bgp.peers[].localASN" }}
  {{- if eq (int64 $value) 23456 }}
{{ .subject }} is reserved as a placeholder for four-byte AS numbers (AS_TRANS). Use the real AS number
  {{- end }}
{{- else if eq $field "bgp.peers[].addresses[]" }}
  {{- include "berth.validateRouterAddress" . }}
{{- else if eq $field "bgp.peers[].interface" "bgp.peers[].sourceInterface" }}
  {{- if regexMatch "[/:%*?[:space:]]" $value }}
{{ .subject }} is not an interface name. Use one name, such as eth1
  {{- end }}
{{- else if eq $field "bgp.peers[].passwordSecret" }}
  {{- if not (regexMatch "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$" $value) }}
{{ .subject }} is not the name of a Secret. Put the password in a Secret in Berth's namespace, and use its name
  {{- end }}
{{- else if eq $field "bgp.peers[]" }}
  {{- if and $value.interface $value.addresses }}
{{ .path }}.interface: {{ quote $value.interface }} cannot be combined with addresses. Remove one of them, or use sourceInterface
  {{- end }}
  {{- if and $value.interface $value.sourceInterface }}
{{ .path }}.sourceInterface: {{ quote $value.sourceInterface }} cannot be combined with interface, which is already the source. Remove it
  {{- end }}
{{- end }}
{{- end }}

{{- /* Checks one entry of `addresses` or `excluded`. Takes the further argument mustBeUsable. */ -}}
{{- define "berth.validateRanges" }}
{{- $ranges := include "berth.parseRanges" .value | fromJsonArray }}
{{- /* The CRD lets an entry with a separator or a quote pass, and requires any other to be one range. */}}
{{- $isCheckedByCrd := not (regexMatch "[^0-9a-zA-Z:.%/ -]|[0-9a-fA-F] +[0-9a-fA-F]" (trim .value)) }}
{{- if and $isCheckedByCrd (gt (len $ranges) 1) }}
{{ .subject }} is not one range or CIDR. Put each in its own entry, such as 10.0.0.200-10.0.0.220
{{- else }}
  {{- range $ranges }}
    {{- $subject := printf "%s: %s" $.path (toRawJson .text) }}
    {{- if .error }}
{{ $subject }} {{ .error }}
    {{- else if and $isCheckedByCrd (or (include "berth.isIPv4Mapped" .first) (include "berth.isIPv4Mapped" .last)) }}
{{ $subject }} has an IPv4-mapped address. Use dotted decimal for IPv4
    {{- else if $.mustBeUsable }}
      {{- with include "berth.findUnusableBlock" . }}
{{ $subject }} contains {{ . }} addresses, which a Service cannot have. Use addresses from your network
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "berth.validateSuffixes" }}
{{- range include "berth.parseRanges" .value | fromJsonArray }}
  {{- $subject := printf "%s: %s" $.path (toRawJson .text) }}
  {{- if and .error (not (hasPrefix "is not a range" .error)) }}
{{ $subject }} {{ .error }}
  {{- else if not (regexMatch "^0{64}" (.last | default "")) }}
{{ $subject }} is not a range of IPv6 suffixes. Leave out the prefix, as in ::1:0-::1:ff or ::1:0/120
  {{- end }}
{{- end }}
{{- end }}

{{- define "berth.validateWithin" }}
{{- $parts := trim .value | splitList "/" }}
{{- $bits := include "berth.parseIp" (first $parts) }}
{{- if or (ne (len $bits) 128) (include "berth.isIPv4Mapped" $bits) (not (regexMatch "^([1-5]?[0-9]|6[0-4])$" (rest $parts | join "/"))) }}
{{ .subject }} is not an IPv6 CIDR of length 64 or less. Use one such as 2001:db8::/32
{{- end }}
{{- end }}

{{- define "berth.validateRouterAddress" }}
{{- $bits := include "berth.parseIp" .value }}
{{- if contains "/" .value }}
{{ .subject }} is not an IP address. Use one such as 10.0.0.1, and remove the prefix length
{{- else if or (not $bits) (include "berth.isIPv4Mapped" $bits) }}
{{ .subject }} is not an IP address. Use one such as 10.0.0.1 or fd00::1
{{- else if regexMatch (ternary "^(0+$|1+$|1110)" "^(0+$|1{8}|1{7}010)" (eq (len $bits) 32)) $bits }}
{{ .subject }} is a multicast, broadcast, unspecified or IPv6 link-local address. Use another address of the router, or omit addresses to peer with the default gateways
{{- end }}
{{- end }}

{{- define "berth.validateCommunity" }}
{{- $text := trim .value }}
{{- $names := list "no-export" "no-advertise" "no-export-subconfed" "local-as" "no-peer" "blackhole" "graceful-shutdown" }}
{{- if regexMatch "^([0-9]{1,5}:[0-9]{1,5}|(large:)?[0-9]{1,10}(:[0-9]{1,10}){2})$" $text }}
  {{- $parts := trimPrefix "large:" $text | splitList ":" }}
  {{- $maximum := ternary 65535 4294967295 (eq (len $parts) 2) }}
  {{- $largest := 0 }}
  {{- range $parts }}{{ $largest = max $largest (atoi .) }}{{ end }}
  {{- if gt $largest $maximum }}
{{ .subject }} is out of range. Use numbers up to {{ $maximum }}
  {{- end }}
{{- else if not (has (lower $text | replace "_" "-") $names) }}
{{ .subject }} is not a community. Use 64512:100, 64512:1:2, or one of: {{ join ", " $names }}
{{- end }}
{{- end }}

{{- /* The checks that involve several fields of a pool. */ -}}
{{- define "berth.validatePool" }}
{{- $pool := .value }}
{{- if not (or $pool.addresses $pool.dynamicIPv6 (hasKey $pool "dhcp")) }}
{{ .path }}.addresses: is required. Add it, set dynamicIPv6, or write "dhcp: {}" with the braces
{{- end }}
{{- range list "dhcp" "dynamicIPv6" }}
  {{- if and (hasKey $pool .) (hasKey $pool "bgp") }}
{{ $.path }}.{{ . }}: cannot be combined with bgp. Use a separate pool for BGP
  {{- end }}
{{- end }}
{{- if hasKey $pool "dhcp" }}
  {{- range $index, $entry := $pool.addresses }}
    {{- range include "berth.parseRanges" $entry | fromJsonArray }}
      {{- if eq (len .first) 32 }}
{{ $.path }}.addresses[{{ $index }}]: {{ toRawJson .text }} is IPv4, which cannot be combined with dhcp. Remove it, or use a separate pool for it
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if $pool.avoidBuggyIPs }}
  {{- $size := 0 }}
  {{- range include "berth.mergeRanges" (dict "addresses" $pool.addresses "width" 32) | fromJsonArray }}
    {{- $size = sub (int64 (print "0b" .end)) (int64 (print "0b" .start)) | add $size }}
  {{- end }}
  {{- if gt $size 16777216 }}
{{ .path }}.avoidBuggyIPs: true is not supported for more IPv4 addresses than a /8. Split the pool, or set it to false
  {{- end }}
{{- end }}
{{- range $index, $route := dig "bgp" "routes" list $pool }}
  {{- $path := printf "%s.bgp.routes[%d]" $.path $index }}
  {{- range $route.peers }}
    {{- if and (hasKey $pool.bgp "peers") (not (has . $pool.bgp.peers)) }}
{{ $path }}.peers: {{ toRawJson . }} is not in {{ $.path }}.bgp.peers. Add it there, or remove it here
    {{- end }}
  {{- end }}
  {{- range $family, $length := $route.prefixLength }}
    {{- $width := eq $family "ipv4" | ternary 32 128 }}
    {{- $hostBits := "" }}
    {{- range include "berth.mergeRanges" (set (pick $pool "addresses" "excluded") "width" $width) | fromJsonArray }}
      {{- range list .start .end }}{{ $hostBits = print $hostBits (substr (add1 $length | int) (len .) .) }}{{ end }}
    {{- end }}
    {{- if contains "1" $hostBits }}
{{ $path }}.prefixLength.{{ $family }}: {{ $length }} gives an aggregate that reaches beyond the pool. Use a longer prefix, or add the whole aggregate to the pool and exclude none of it
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
