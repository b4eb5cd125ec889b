{{- include "berth.applyDefaults" . }}
{{- if .Values.networkpolicies.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: berth-controller
  namespace: {{ include "berth.namespace" . | quote }}
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
  policyTypes: [Ingress, Egress]
  ingress:
    # Health probes and metrics.
    - ports: [{ protocol: TCP, port: 7472 }]
  egress:
    # Some network plugins match the port of the `kubernetes` Service, others its target port.
    - ports: [{ protocol: TCP, port: 443 }, { protocol: TCP, port: {{ .Values.networkpolicies.apiPort }} }]
    {{- if include "berth.markPods" . }}
    # The controller connects to a kubelet to check whether a node that no speaker can probe is alive.
    - ports: [{ protocol: TCP, port: 10250 }]
    {{- end }}
{{- end }}
