{{- /*
Validates `pools` and `bgp.peers` while the chart is rendered. The Job would find the same errors, but a failed hook marks
the release as failed, and k3s then uninstalls it. Keys, types and bounds come from the CRD's schema. Its CEL rules and the
controller's checks are repeated in _validate-rules.tpl. Each template prints one line for each error.
*/ -}}

{{- /* Arguments: path (of the list in the values), entries, crd. */ -}}
{{- define "berth.validateList" }}
{{- $schema := deepCopy (first .crd.spec.versions).schema.openAPIV3Schema.properties.spec }}
{{- $_ := set $schema.properties "name" (dict "type" "string" "maxLength" 253) }}
{{- $_ := set $schema "required" (prepend ($schema.required | default list) "name") }}
{{- $names := list }}
{{- range $index, $entry := .entries }}
  {{- $path := printf "%s[%d]" $.path $index }}
  {{- if kindIs "map" $entry }}
    {{- /* `omit` makes a copy. The Job gets the values as they were written. */}}
    {{- $entry = omit $entry }}
    {{- range $key, $value := $entry }}{{ if kindIs "invalid" $value }}{{ $_ := unset $entry $key }}{{ end }}{{ end }}
    {{- include "berth.normalizeFields" $entry }}
    {{- if and $entry.name (has $entry.name $names) }}
{{ $path }}.name: {{ toRawJson $entry.name }} is already used. Give each entry its own name
    {{- end }}
    {{- $names = append $names $entry.name }}
  {{- end }}
  {{- include "berth.validateValue" (dict "path" $path "value" $entry "schema" $schema) }}
{{- end }}
{{- end }}

{{- /* Reads the forms that `--set` produces as controller/chart-pools/sync.ts does. Modifies the map in place. */ -}}
{{- define "berth.normalizeFields" }}
{{- $emptyValues := dict "bgp" dict "dhcp" dict "l2" dict "bfd" dict "peers" list }}
{{- range $key, $value := . }}
  {{- if and (eq $key "addresses" "suffixes") (kindIs "string" $value) }}
    {{- $_ := set $ $key (list $value) }}
  {{- else if and (hasKey $emptyValues $key) (has (toJson $value) (list "{}" `[""]`)) }}
    {{- $_ := set $ $key (get $emptyValues $key) }}
  {{- else if and (eq $key "bgp" "dynamicIPv6") (kindIs "map" $value) }}
    {{- $_ := set $ $key (omit $value) }}
    {{- include "berth.normalizeFields" (get $ $key) }}
  {{- end }}
{{- end }}
{{- end }}

{{- /* Arguments: path, value, schema. A value's rules run only if the value and everything in it match the schema. */ -}}
{{- define "berth.validateValue" }}
{{- /* Users may mistake passwordSecret for the password, which must not appear in logs. */}}
{{- $shown := hasSuffix ".passwordSecret" .path | ternary "the value" (toRawJson .value | printf "%.100s") }}
{{- $_ := set . "subject" (printf "%s: %s" .path $shown) }}
{{- if not (kindIs "invalid" .value) }}
  {{- with include (print "berth.validate." .schema.type) . }}{{ . }}{{ else }}{{ include "berth.validateRules" $ }}{{ end }}
{{- else if not (hasKey .schema "default") }}
{{ .path }}: has no value. Give it one, or remove it
{{- end }}
{{- end }}

{{- define "berth.validate.object" }}
{{- $keys := keys (.schema.properties | default dict) | sortAlpha | join ", " }}
{{- if not (kindIs "map" .value) }}
{{ .subject }} is not a map. Use { key: value }{{ with $keys }} with these keys: {{ . }}{{ end }}
{{- else }}
  {{- range .schema.required }}
    {{- if not (hasKey $.value .) }}
{{ $.path }}.{{ . }}: is required. Add it
    {{- end }}
  {{- end }}
  {{- if and .schema.maxProperties (gt (len .value) (int .schema.maxProperties)) }}
{{ .path }}: has {{ len .value }} keys. Use at most {{ .schema.maxProperties }}
  {{- end }}
  {{- range $key, $value := .value }}
    {{- with $.schema.additionalProperties | default (dig "properties" $key nil $.schema) }}
      {{- include "berth.validateValue" (dict "path" (print $.path "." $key) "value" $value "schema" .) }}
    {{- else }}
{{ $.path }}.{{ $key }}: unknown key. Use one of: {{ $keys }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "berth.validate.array" }}
{{- if not (kindIs "slice" .value) }}
{{ .subject }} is not a list. Put it in square brackets
{{- else if lt (len .value) (int .schema.minItems) }}
{{ .subject }} has too few entries. List at least {{ .schema.minItems }}
{{- else if and .schema.maxItems (gt (len .value) (int .schema.maxItems)) }}
{{ .path }}: has {{ len .value }} entries. List at most {{ .schema.maxItems }}
{{- else if and (eq (get .schema "x-kubernetes-list-type") "set") (ne (len .value) (len (uniq .value))) }}
{{ .subject }} has a duplicate. List each entry once
{{- else }}
  {{- range $index, $item := .value }}
    {{- include "berth.validateValue" (dict "path" (printf "%s[%d]" $.path $index) "value" $item "schema" $.schema.items) }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "berth.validate.string" }}
{{- /* The API server counts characters, and `len` counts bytes. */}}
{{- $length := toString .value | splitList "" | len }}
{{- if and .schema.enum (not (has .value .schema.enum)) }}
{{ .subject }} is not supported. Use one of: {{ join ", " .schema.enum }}
{{- else if not (kindIs "string" .value) }}
{{ .subject }} is not a string. Use one value in quotes, or --set-string
{{- else if lt $length (int .schema.minLength) }}
{{ .subject }} is too short. Give it a value, or remove it
{{- else if and .schema.maxLength (gt $length (int .schema.maxLength)) }}
{{ .subject }} is too long. Use at most {{ .schema.maxLength }} characters
{{- end }}
{{- end }}

{{- define "berth.validate.integer" }}
{{- $minimum := int64 .schema.minimum }}
{{- $maximum := int64 .schema.maximum }}
{{- $bounds := ternary (printf "from %d to %d" $minimum $maximum) (printf "of at least %d" $minimum) (hasKey .schema "maximum") }}
{{- if not (regexMatch "^-?[0-9]{1,18}$" (toJson .value)) }}
{{ .subject }} is not an integer. Use a number {{ $bounds }}, without quotes
{{- else if or (lt (int64 .value) $minimum) (and (hasKey .schema "maximum") (gt (int64 .value) $maximum)) }}
{{ .subject }} is out of range. Use a number {{ $bounds }}
{{- end }}
{{- end }}

{{- define "berth.validate.boolean" }}
{{- if not (kindIs "bool" .value) }}
{{ .subject }} is not a boolean. Use true or false, without quotes
{{- end }}
{{- end }}
