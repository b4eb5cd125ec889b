{{- include "berth.applyDefaults" . }}
{{- $markPods := include "berth.markPods" . }}
{{- if $markPods }}
{{ include "berth.file" (list . "mark-pods-not-ready.yaml") }}
{{- /* The file ends with the ConfigMap. */}}
{{- if eq $markPods "all" }}
data: { scope: all }
{{- end }}
{{- end }}
