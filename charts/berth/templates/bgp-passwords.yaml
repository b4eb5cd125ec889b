{{- include "berth.applyDefaults" . }}
{{- /* A rule with an empty resourceNames would grant access to every Secret. */}}
{{- with .Values.bgp.passwordSecrets }}
{{- $namespace := include "berth.namespace" $ }}
{{- $labels := dict "app.kubernetes.io/name" "berth" "app.kubernetes.io/component" "speaker" }}
{{- $metadata := dict "name" "berth-speaker-bgp-passwords" "namespace" $namespace "labels" $labels }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ toJson $metadata }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: {{ toJson . }}
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ toJson $metadata }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $metadata.name }} }
subjects:
  - { kind: ServiceAccount, name: berth-speaker, namespace: {{ quote $namespace }} }
{{- end }}
