{{- include "berth.applyDefaults" . }}
{{- if .Values.controller.markPodsNotReady }}
{{ include "berth.file" (list . "mark-pods-not-ready.yaml") }}
{{- end }}
