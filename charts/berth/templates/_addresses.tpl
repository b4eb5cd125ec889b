{{- /*
Parses addresses as lib/address/ does. Templates have no 128-bit numbers, so an address is a string of 32 or 128 binary
digits. Such strings sort like the addresses, and a network is a prefix of the string.
*/ -}}

{{- /* Prints the bits of an IPv4 or IPv6 address, or nothing if the text is not one. */ -}}
{{- define "berth.parseIp" }}
{{- $byte := "(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])" }}
{{- if regexMatch (printf `^%s(\.%s){3}$` $byte $byte) . }}
  {{- range splitList "." . }}{{ atoi . | printf "%08b" }}{{ end }}
{{- else if regexMatch `:[^:]*\.[^:]*$` . }}
  {{- $quad := splitList ":" . | last }}
  {{- $low := include "berth.parseIp" $quad }}
  {{- $high := include "berth.parseIp" (print (trimSuffix $quad .) "0:0") }}
  {{- if and $high $low }}{{ trunc 96 $high }}{{ $low }}{{ end }}
{{- else }}
  {{- $groups := "[0-9a-fA-F]{1,4}(:[0-9a-fA-F]{1,4})*" }}
  {{- $omitted := sub 8 (splitList ":" . | compact | len) | int }}
  {{- $pattern := ternary (printf "^%s$" $groups) (printf "^(%s)?::(%s)?$" $groups $groups) (eq $omitted 0) }}
  {{- if and (ge $omitted 0) (regexMatch $pattern .) }}
    {{- range replace "::" (print ":" (repeat $omitted "0:")) . | splitList ":" | compact }}
      {{- print "0x" . | int | printf "%016b" }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{- /* Prints a JSON list with a map for each range in the text. The map has text, and either error or first and last. */ -}}
{{- define "berth.parseRanges" }}
{{- /* JavaScript's white space, and U+0085, which YAML turns into a space before the controller sees it. */}}
{{- $space := `\s\v\p{Z}\x{FEFF}\x{85}` }}
{{- $text := regexReplaceAll (printf `[%s]*[-\x{2010}-\x{2015}\x{2212}][%s]*` $space $space) . "-" }}
{{- $ranges := list }}
{{- range regexSplit (printf "[%s,;\"'`\\[\\]]+" $space) $text -1 | compact | default (list .) }}
  {{- $range := dict "text" . }}
  {{- include "berth.parseRange" $range }}
  {{- $ranges = append $ranges $range }}
{{- end }}
{{- toJson $ranges }}
{{- end }}

{{- /* Parses the map's text, which is first-last, a CIDR or one address. Adds the result to the map. */ -}}
{{- define "berth.parseRange" }}
{{- $parts := regexSplit "[-/]" .text 2 }}
{{- $first := include "berth.parseIp" (first $parts) }}
{{- $last := $first }}
{{- $suffix := last $parts }}
{{- if contains "-" .text }}
  {{- /* The end may be shortened to its final part, as in 10.0.0.200-220. */}}
  {{- if regexMatch "^[^.:]+$" $suffix }}{{ $suffix = print (regexFind "^.*[.:]" (first $parts)) $suffix }}{{ end }}
  {{- $last = contains "/" .text | ternary "" (include "berth.parseIp" $suffix) }}
{{- else if contains "/" .text }}
  {{- $last = "" }}
  {{- $length := atoi $suffix }}
  {{- if and (regexMatch "^(0|[1-9][0-9]{0,2})$" $suffix) (le $length (len $first)) }}
    {{- $last = print (trunc $length $first) (repeat (sub (len $first) $length | int) "1") }}
    {{- if contains "1" (substr $length (len $first) $first) }}
      {{- $_ := set . "error" (printf "has host bits set. Use the network address before the \"/\", or /%d for a single address" (len $first)) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if not (and $first $last) }}
  {{- $_ := set . "error" "is not a range or a CIDR. Use a form such as 10.0.0.200-10.0.0.220 or 10.0.0.16/28" }}
{{- else if ne (len $first) (len $last) }}
  {{- $_ := set . "error" "mixes IPv4 and IPv6. Use a separate range for each" }}
{{- else if gt $first $last }}
  {{- $_ := set . "error" "ends before it begins. Swap the two addresses" }}
{{- else }}
  {{- $_ := set (set . "first" $first) "last" $last }}
{{- end }}
{{- end }}

{{- define "berth.isIPv4Mapped" }}
{{- if regexMatch "^0{80}1{16}" . }}true{{ end }}
{{- end }}

{{- /* Prints the name of a block in UNUSABLE_BLOCKS (lib/address/ip.ts) that the range overlaps, or nothing. */ -}}
{{- define "berth.findUnusableBlock" }}
{{- $ipv4 := dict "unspecified" "00000000" "loopback" "01111111" "link-local" "1010100111111110" "multicast" "1110" "broadcast" (repeat 32 "1") }}
{{- $ipv6 := dict "unspecified" (repeat 128 "0") "loopback" (printf "%0128b" 1) "IPv4-mapped" (printf "%096b" 65535) "link-local" "1111111010" "multicast" "11111111" }}
{{- $found := "" }}
{{- range $name, $prefix := ternary $ipv4 $ipv6 (eq (len .first) 32) }}
  {{- if and (le (trunc (len $prefix) $.first) $prefix) (ge (trunc (len $prefix) $.last) $prefix) }}{{ $found = $name }}{{ end }}
{{- end }}
{{- $found }}
{{- end }}

{{- /*
Prints a JSON list of the longest ranges that lie in `addresses` but not in `excluded`. Each is a map with start, its first
address, and end, the address after its last. Both have an extra leading digit, since end can exceed the highest address.
Arguments: addresses and excluded (valid entries of a pool), width (32 or 128, which selects the IP family).
*/ -}}
{{- define "berth.mergeRanges" }}
{{- /* For each address at which ranges start or end: by how much the number of open ranges changes. */}}
{{- $changes := dict }}
{{- range $field := list "addresses" "excluded" }}
  {{- range get $ $field | default list }}
    {{- range include "berth.parseRanges" . | fromJsonArray }}
      {{- if eq (len .first) $.width }}
        {{- $carry := regexFind "01*$" (print "0" .last) }}
        {{- $end := print (trimSuffix $carry (print "0" .last)) "1" (repeat (sub (len $carry) 1 | int) "0") }}
        {{- range $address, $step := dict (print "0" .first) 1 $end -1 }}
          {{- $change := get $changes $address | default dict }}
          {{- $_ := set $changes $address (set $change $field (add $step (get $change $field))) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $ranges := list }}
{{- $start := "" }}
{{- $included := 0 }}
{{- $excluded := 0 }}
{{- /* `range` visits the keys of a map in sorted order. */}}
{{- range $address, $change := $changes }}
  {{- $included = add $included $change.addresses }}
  {{- $excluded = add $excluded $change.excluded }}
  {{- if and $included (not $excluded) }}
    {{- $start = $start | default $address }}
  {{- else if $start }}
    {{- $ranges = append $ranges (dict "start" $start "end" $address) }}
    {{- $start = "" }}
  {{- end }}
{{- end }}
{{- toJson $ranges }}
{{- end }}
