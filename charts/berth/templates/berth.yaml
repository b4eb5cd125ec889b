{{- /* Renders every object of the plain manifest with the values applied, so the chart cannot drift from what `kubectl apply` installs. */ -}}
{{- /*
With --create-namespace, Helm 3 creates the namespace first and then fails because the chart's Namespace already exists. Helm 4 merges the two.
Without a cluster (helm template, Argo CD) lookup returns nothing, even for the default namespace, so the check is skipped.
*/ -}}
{{- if and (eq .Release.Namespace "berth-system") (hasPrefix "v3" .Capabilities.HelmVersion.Version)
  (lookup "v1" "Namespace" "" "default") (not (lookup "v1" "Namespace" "" "berth-system")) }}
{{- fail "omit -n berth-system and --create-namespace: the chart creates this namespace, and Helm 3 fails if it already exists" }}
{{- end }}
{{- $values := .Values }}
{{- range regexSplit "(?m)^---$" (.Files.Get "files/berth.yaml") -1 }}
{{- $object := fromYaml . }}
{{- $kind := get $object "kind" }}
{{- if eq $kind "Deployment" }}
{{- $_ := set $object.spec "replicas" $values.controller.replicas }}
{{- $env := dict
  "BERTH_LOG_LEVEL" (ternary "" $values.controller.logLevel (eq $values.controller.logLevel "info"))
  "BERTH_CLASS_LESS" (ternary "false" "" (ne $values.loadBalancerClass ""))
  "BERTH_PROBE_FREE_ADDRESSES" (ternary "false" "" (eq (toString $values.controller.probeFreeAddresses) "false"))
  "BERTH_UI" $values.controller.ui }}
{{- include "berth.workload" (dict "object" $object "values" $values.controller "env" $env "root" $) }}
{{- else if eq $kind "DaemonSet" }}
{{- $env := dict
  "BERTH_LOG_LEVEL" (ternary "" $values.speaker.logLevel (eq $values.speaker.logLevel "info"))
  "BERTH_HEALTH_PORT" (ternary "" $values.speaker.metricsPort (eq (int $values.speaker.metricsPort) 7473))
  "BERTH_UPLINK_CHECK" $values.speaker.uplinkCheck
  "BERTH_ANNOUNCE_EVERY" $values.speaker.announceEvery
  "BERTH_STRICT_EXCLUDE_LABEL" $values.speaker.strictExcludeLabel }}
{{- include "berth.workload" (dict "object" $object "values" $values.speaker "env" $env "root" $) }}
{{- else if and (eq $kind "CustomResourceDefinition") $values.crds.keep }}
{{- $_ := set $object.metadata "annotations" (dict "helm.sh/resource-policy" "keep") }}
{{- end }}
{{- if and $kind (or $values.crds.enabled (ne $kind "CustomResourceDefinition")) }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
