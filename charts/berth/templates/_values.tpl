{{- /*
Replaces null and missing values with their defaults, in place. Every template calls this first. Helm removes a key that
is set to null, and `helm upgrade --reuse-values` omits the keys that the previous chart lacked. Templates cannot read
values.yaml, so `make manifest` copies it to files/defaults.yaml.
*/ -}}
{{- define "berth.applyDefaults" }}
{{- include "berth.fillMissing" (list .Values (.Files.Get "files/defaults.yaml" | fromYaml)) }}
{{- end }}

{{- define "berth.fillMissing" }}
{{- $values := first . }}
{{- range $key, $default := last . }}
{{- $value := index $values $key }}
{{- if kindIs "invalid" $value }}
{{- $_ := set $values $key $default }}
{{- else if kindIs "map" $default }}
{{- include "berth.fillMissing" (list $value $default) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Returns controller.markPodsNotReady as "true" or "all", or nothing if it is off. */ -}}
{{- define "berth.markPods" }}
{{- $text := toString .Values.controller.markPodsNotReady }}
{{- $value := $text | trim | lower }}
{{- if has $value (list "true" "all") }}
{{- $value }}
{{- else if ne $value "false" }}
{{- fail (printf "controller.markPodsNotReady: invalid value %q. Use false, true for the pods of Berth's Services, or all for those of every Service" $text) }}
{{- end }}
{{- end }}

{{- /* Returns leaseSeconds, or nothing if it has the default. */ -}}
{{- define "berth.leaseSeconds" }}
{{- $text := toString .Values.leaseSeconds }}
{{- if not (regexMatch "^([1-5][0-9]|60)$" $text) }}
{{- fail (printf "leaseSeconds: invalid value %q. Use a whole number from 10 to 60, without a unit" $text) }}
{{- else if ne $text "10" }}
{{- $text }}
{{- end }}
{{- end }}
