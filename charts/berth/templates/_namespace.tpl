{{- /* The namespace that Berth runs in. It does not follow `helm -n`, because that would move existing releases. */ -}}
{{- define "berth.namespace" }}
{{- .Values.namespaceOverride | default "berth-system" }}
{{- end }}

{{- /*
Prints "true" if the release includes the Namespace object. A release that owns the namespace must keep rendering it, or
an upgrade would delete it with everything in it. A namespace that someone else created is left alone.
*/ -}}
{{- define "berth.ownsNamespace" }}
{{- $name := include "berth.namespace" . }}
{{- $existing := lookup "v1" "Namespace" "" $name }}
{{- if $existing }}
  {{- $annotations := $existing.metadata.annotations | default dict }}
  {{- and (eq (get $annotations "meta.helm.sh/release-name") .Release.Name) (eq (get $annotations "meta.helm.sh/release-namespace") .Release.Namespace) }}
{{- else if not (lookup "v1" "Namespace" "" "default") }}
  {{- /* There is no cluster to look at, as with `helm template` and Argo CD. */ -}}
  true
{{- else }}
  {{- /* With --create-namespace, Helm 3 creates the namespace and would then fail on the chart's. Helm 4 merges the two. */ -}}
  {{- not (and (eq $name .Release.Namespace) (hasPrefix "v3" .Capabilities.HelmVersion.Version)) }}
{{- end }}
{{- end }}

{{- /*
Refuses to move an installation to another namespace. Speakers in different namespaces do not see each other's Leases,
so two nodes would announce the same address.
*/ -}}
{{- define "berth.checkNamespace" }}
{{- $name := include "berth.namespace" . }}
{{- range (lookup "rbac.authorization.k8s.io/v1" "ClusterRoleBinding" "" "berth-speaker").subjects }}
{{- if and (eq .name "berth-speaker") (ne .namespace $name) }}
{{- fail (printf "namespaceOverride: Berth runs in namespace %q and cannot be moved to %q. Add --set namespaceOverride=%s, or uninstall Berth first" .namespace $name .namespace) }}
{{- end }}
{{- end }}
{{- end }}

{{- /*
Prints a file from files/ with its namespace replaced. The namespace is quoted, since it may look like a number, except
within a service account's user name. Arguments: the root context and the file name.
*/ -}}
{{- define "berth.file" }}
{{- $root := first . }}
{{- $name := include "berth.namespace" $root }}
{{- $text := $root.Files.Get (print "files/" (last .)) | replace "berth-system" (quote $name) }}
{{- $text | replace (print "serviceaccount:" (quote $name)) (print "serviceaccount:" $name) }}
{{- end }}
