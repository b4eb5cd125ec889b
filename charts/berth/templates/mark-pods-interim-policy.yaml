{{- /*
Helm creates RBAC objects before admission policies, so a policy that fails would leave the permission to write pod status
unconfined. Hooks therefore create a copy of the policy before Helm changes anything, and delete it once Helm has
succeeded. After a failure the copy stays, since the permission may too.

Reordering would not suffice, because an install continues after an error. Nor can the policy itself or the permission
be a hook, because Helm would leave it behind when the feature is turned off.
*/ -}}
{{- include "berth.applyDefaults" . }}
{{- /* Without a cluster, as with `helm template`, the output goes to tools that may treat hooks as ordinary objects. */}}
{{- if and (include "berth.markPods" .) (lookup "v1" "Namespace" "" "default") }}
{{- $name := "berth-mark-pods-not-ready-interim" }}
{{- range regexSplit "(?m)^---$" (include "berth.file" (list . "mark-pods-not-ready.yaml")) -1 }}
{{- $object := fromYaml . }}
{{- if hasPrefix "ValidatingAdmissionPolicy" $object.kind }}
{{- $isBinding := hasSuffix "Binding" $object.kind }}
{{- if $isBinding }}{{ $_ := set $object.spec "policyName" $name }}{{ end }}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade,pre-rollback" }}
{{- $_ := set (set $object.metadata "name" $name) "annotations" $hook }}
{{- /* Keep a copy that remains from a failure, because Helm would delete it before it creates the new one. */}}
{{- if not (lookup $object.apiVersion $object.kind "" $name) }}
---
{{ toYaml $object }}
{{- end }}
{{- /* A hook deletes an object by replacing it. The replacement is trivial, so an invalid policy cannot fail an uninstall. */}}
{{- $_ := set $hook "helm.sh/hook" "post-install,post-upgrade,post-rollback,post-delete" }}
{{- $_ := set $hook "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- if not $isBinding }}
{{- $_ := set $object "spec" (dict "matchConstraints" $object.spec.matchConstraints "validations" (list (dict "expression" "true"))) }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
{{- end }}
