{{- /* Renders every object of the plain manifest with the values applied, so the chart cannot drift from what `kubectl apply` installs. */ -}}
{{- include "berth.applyDefaults" . }}
{{- include "berth.checkNamespace" . }}
{{- $values := .Values }}
{{- $keep := dict "helm.sh/resource-policy" "keep" }}
{{- $lists := dict "IPPool" (dict "path" "pools" "entries" $values.pools) "BGPPeer" (dict "path" "bgp.peers" "entries" $values.bgp.peers) }}
{{- $leaseSeconds := include "berth.leaseSeconds" . }}
{{- $errors := "" }}
{{- range regexSplit "(?m)^---$" (include "berth.file" (list . "berth.yaml")) -1 }}
{{- $object := fromYaml . }}
{{- $kind := get $object "kind" }}
{{- $isIncluded := $kind }}
{{- if eq $kind "Deployment" }}
{{- $_ := set $object.spec "replicas" $values.controller.replicas }}
{{- $env := dict
  "BERTH_LOG_LEVEL" (ternary "" $values.controller.logLevel (eq $values.controller.logLevel "info"))
  "BERTH_LEASE_SECONDS" $leaseSeconds
  "BERTH_CLASS_LESS" (ternary "false" "" (ne $values.loadBalancerClass ""))
  "BERTH_PROBE_FREE_ADDRESSES" (ternary "false" "" (not $values.controller.probeFreeAddresses))
  "BERTH_UI" $values.controller.ui }}
{{- include "berth.workload" (dict "object" $object "values" $values.controller "env" $env "root" $) }}
{{- if or (kindIs "slice" $values.pools) (kindIs "slice" $values.bgp.peers) }}
{{- include "berth.poolsJob" (dict "pod" $object.spec.template "root" $) }}
{{- end }}
{{- else if eq $kind "DaemonSet" }}
{{- $maxSurge := toString $values.speaker.maxSurge }}
{{- if not (regexMatch "^([1-9][0-9]{0,5}|([1-9][0-9]?|100)%)$" $maxSurge) }}
{{- fail (printf "speaker.maxSurge: invalid value %q. Use a number of nodes from 1 to 999999, or a percentage from 1%% to 100%%" $maxSurge) }}
{{- end }}
{{- $_ := set $object.spec.updateStrategy.rollingUpdate "maxSurge" (ternary $maxSurge (atoi $maxSurge) (hasSuffix "%" $maxSurge)) }}
{{- $container := first $object.spec.template.spec.containers }}
{{- range list $container.readinessProbe $container.livenessProbe }}{{ $_ := set .httpGet "port" $values.speaker.probePort }}{{ end }}
{{- if or $values.speaker.avoidDeadNodes $values.speaker.keepConnections $values.speaker.answerPing }}
{{- $capabilities := $container.securityContext.capabilities }}
{{- $_ := set $capabilities "add" (append $capabilities.add "NET_ADMIN") }}
{{- end }}
{{- $env := dict
  "BERTH_LOG_LEVEL" (ternary "" $values.speaker.logLevel (eq $values.speaker.logLevel "info"))
  "BERTH_LEASE_SECONDS" $leaseSeconds
  "BERTH_HEALTH_PORT" (ternary "" $values.speaker.metricsPort (eq (int $values.speaker.metricsPort) 7473))
  "BERTH_PROBE_PORT" (ternary "" $values.speaker.probePort (eq (int $values.speaker.probePort) 17473))
  "BERTH_UPLINK_CHECK" $values.speaker.uplinkCheck
  "BERTH_ANNOUNCE_EVERY" $values.speaker.announceEvery
  "BERTH_AVOID_DEAD_NODES" $values.speaker.avoidDeadNodes
  "BERTH_KEEP_CONNECTIONS" $values.speaker.keepConnections
  "BERTH_CONNECTION_DRAIN_SECONDS" (ternary "" $values.speaker.connectionDrainSeconds (eq (int $values.speaker.connectionDrainSeconds) 3600))
  "BERTH_ANSWER_PING" $values.speaker.answerPing
  "BERTH_STRICT_EXCLUDE_LABEL" $values.speaker.strictExcludeLabel }}
{{- include "berth.workload" (dict "object" $object "values" $values.speaker "env" $env "root" $) }}
{{- else if eq $kind "CustomResourceDefinition" }}
{{- with get $lists $object.spec.names.kind }}{{ $errors = print $errors (include "berth.validateList" (set . "crd" $object)) }}{{ end }}
{{- $isIncluded = $values.crds.enabled }}
{{- if $values.crds.keep }}{{ $_ := set $object.metadata "annotations" $keep }}{{ end }}
{{- else if eq $kind "Namespace" }}
{{- $isIncluded = eq (include "berth.ownsNamespace" $) "true" }}
{{- /* As with any chart, an uninstall leaves the namespace in which Helm stores the release. */}}
{{- if eq $object.metadata.name $.Release.Namespace }}{{ $_ := set $object.metadata "annotations" $keep }}{{ end }}
{{- end }}
{{- if $isIncluded }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
{{- with $errors }}{{ fail (print "invalid chart values. Nothing was changed." .) }}{{ end }}
