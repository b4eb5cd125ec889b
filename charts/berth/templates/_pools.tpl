{{- /*
Renders the hook Job that applies `pools` and `bgp.peers` (see controller/chart-pools/sync.ts), and its permissions.
Arguments: pod (the controller's pod template, whose image, placement and security settings the Job shares), root.
*/ -}}
{{- define "berth.poolsJob" }}
{{- $namespace := include "berth.namespace" .root }}
{{- $labels := dict "app.kubernetes.io/name" "berth" "app.kubernetes.io/component" "pools" }}
{{- $template := deepCopy .pod }}
{{- $pod := $template.spec }}
{{- $container := pick (first $pod.containers) "image" "imagePullPolicy" "env" "resources" "securityContext" "terminationMessagePolicy" }}
{{- $env := $container.env }}
{{- range $name, $value := dict "BERTH_POOLS" .root.Values.pools "BERTH_BGP_PEERS" .root.Values.bgp.peers }}
{{- /* "$$" keeps Kubernetes from expanding $(NAME) in the value. */}}
{{- if kindIs "slice" $value }}{{ $env = append $env (dict "name" $name "value" (toJson $value | replace "$" "$$")) }}{{ end }}
{{- end }}
{{- $_ := mustMergeOverwrite $container (dict "name" "pools" "command" (list "/usr/local/bin/node" "/app/chart-pools.js") "env" $env) }}
{{- $_ := mustMergeOverwrite $pod (dict "serviceAccountName" "berth-pools" "restartPolicy" "Never" "containers" (list $container)) }}
{{- /* A rule that keeps the controllers apart could leave no node for the Job. */}}
{{- $_ := unset $pod.affinity "podAntiAffinity" }}
{{- $_ := mustMergeOverwrite $template.metadata.labels $labels }}
{{- /*
With --wait, Helm runs a post-upgrade hook only once every speaker is ready, which never happens while a node is off. So
if an upgrade changes nothing but the two lists, the Job runs first. Otherwise it must run last, because it may need the
upgrade's CRDs, permissions or pull Secrets. The chart's version does not count, since Flux can change it in every commit.
*/}}
{{- $values := .root.Values }}
{{- $hasPeers := kindIs "slice" $values.bgp.peers }}
{{- $otherValues := list (omit $values "pools" "bgp" "namespaceOverride") (omit $values.bgp "peers") }}
{{- $setupHash := list $otherValues $hasPeers $container.image (.root.Files.Get "files/berth.yaml") | toJson | sha256sum }}
{{- $installedHash := dig "metadata" "annotations" "berth.dev/helm-setup-hash" "" (lookup "v1" "ServiceAccount" $namespace "berth-pools") }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: berth-pools
  namespace: {{ quote $namespace }}
  labels: {{ toJson $labels }}
  annotations:
    # Argo CD ignores hooks when it looks for changes, so an edit of the lists must also change another object.
    berth.dev/helm-lists-hash: {{ list $values.pools $values.bgp.peers | toJson | sha256sum | quote }}
    berth.dev/helm-setup-hash: {{ quote $setupHash }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: berth-pools
  labels: {{ toJson $labels }}
rules:
  - apiGroups: [berth.dev]
    resources: [ippools{{ if $hasPeers }}, bgppeers{{ end }}]
    verbs: [list, create, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: berth-pools
  labels: {{ toJson $labels }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: berth-pools }
subjects:
  - { kind: ServiceAccount, name: berth-pools, namespace: {{ quote $namespace }} }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: berth-pools
  namespace: {{ quote $namespace }}
  labels: {{ toJson $labels }}
  annotations:
    helm.sh/hook: post-install,{{ eq $installedHash $setupHash | ternary "pre" "post" }}-upgrade,post-rollback
    # Argo CD would otherwise run the Job as a PostSync hook, which also waits for every speaker.
    argocd.argoproj.io/hook: Sync
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  # The program retries by itself, except for invalid entries.
  backoffLimit: 0
  # Keep a failed Job and its log for a day.
  ttlSecondsAfterFinished: 86400
  template: {{- toYaml $template | nindent 4 }}
{{- end }}
