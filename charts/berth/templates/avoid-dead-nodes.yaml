{{- include "berth.applyDefaults" . }}
{{- if .Values.speaker.avoidDeadNodes }}
{{ include "berth.file" (list . "avoid-dead-nodes.yaml") }}
{{- end }}
