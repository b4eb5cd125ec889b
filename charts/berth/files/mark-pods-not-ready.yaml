# Lets the controller mark a dead node's pods not ready, so that they stop getting traffic at once
# (docs/announcing.md#pods-on-a-dead-node). Apply this file in addition to deploy/berth.yaml, and delete it to turn the
# feature off. Neither needs a restart. With Helm, set controller.markPodsNotReady instead.
#
# RBAC cannot grant less than a pod's whole status, which includes its IPs and even lets the writer change its labels.
# The policy narrows that to the Ready condition, so it comes before the permission. kubectl continues after an error,
# so delete this file's objects if the policy fails.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: berth-mark-pods-not-ready
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [pods/status]
  matchConditions:
    - name: controller
      expression: request.userInfo.username == 'system:serviceaccount:berth-system:berth-controller'
  variables:
    - name: before
      expression: oldObject.status.?conditions.orValue([])
    - name: after
      expression: object.status.?conditions.orValue([])
    - name: wasReady
      expression: variables.before.exists(c, c.type == 'Ready' && c.status == 'True')
    - name: wasMarked
      expression: >-
        variables.before.exists(c, c.type == 'Ready' && c.status == 'False' && c.?reason.orValue('') == 'BerthNodeUnreachable')
  validations:
    # Fields are compared by key rather than by name, to cover those that later Kubernetes versions add. The API server
    # itself maintains managedFields, and ignores changes to the spec.
    - expression: >-
        [dyn(object.metadata), dyn(oldObject.metadata)].all(metadata, metadata.all(key, key == 'managedFields'
        || dyn(object.metadata)[?key] == dyn(oldObject.metadata)[?key]))
      message: the Berth controller may not change a pod's metadata
    - expression: >-
        [dyn(object.status), dyn(oldObject.status)].all(status, status.all(key, key == 'conditions'
        || dyn(object.status)[?key] == dyn(oldObject.status)[?key]))
        && variables.after.filter(c, c.type != 'Ready') == variables.before.filter(c, c.type != 'Ready')
        && variables.after.exists_one(c, c.type == 'Ready')
      message: the Berth controller may change only the Ready condition of a pod's status
    # Only a ready pod can be marked. Otherwise, a mark followed by its undo would make any pod ready.
    - expression: >-
        variables.after.all(c, c.type != 'Ready'
        || (c.status == 'False' && c.?reason.orValue('') == 'BerthNodeUnreachable' && (variables.wasReady || variables.wasMarked))
        || (c.status == 'True' && variables.wasMarked))
      message: the Berth controller may only mark a ready pod not ready with the reason BerthNodeUnreachable, or undo that
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: berth-mark-pods-not-ready
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
spec:
  policyName: berth-mark-pods-not-ready
  validationActions: [Deny]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: berth-mark-pods-not-ready
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [get]
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: berth-mark-pods-not-ready
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: berth-mark-pods-not-ready }
subjects:
  - { kind: ServiceAccount, name: berth-controller, namespace: berth-system }
---
# A kubelet's Lease shows whether its node is alive.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: berth-mark-pods-not-ready
  namespace: kube-node-lease
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: berth-mark-pods-not-ready
  namespace: kube-node-lease
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: berth-mark-pods-not-ready }
subjects:
  - { kind: ServiceAccount, name: berth-controller, namespace: berth-system }
---
# The feature is on while this ConfigMap exists, so it comes last. Its key `scope` is `berth`, the default, or `all`.
# This file has no data, so that applying it again keeps the scope that you have set.
apiVersion: v1
kind: ConfigMap
metadata:
  name: berth-mark-pods-not-ready
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
