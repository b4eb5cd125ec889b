apiVersion: v1
kind: ServiceAccount
metadata:
  name: berth-controller
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: berth-speaker
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: berth-controller
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
rules:
  # Services: address and condition are written together, through the status; the spec is the user's alone.
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [services/status]
    verbs: [patch]
  - apiGroups: [berth.dev]
    resources: [ippools]
    verbs: [get, list, watch]
  # Status: counts and conditions. The objects themselves: finalizers of earlier versions are taken off.
  - apiGroups: [berth.dev]
    resources: [ippools]
    verbs: [patch]
  - apiGroups: [berth.dev]
    resources: [ippools/status]
    verbs: [patch]
  # VirtualIPs: created when an address is given, changed when its Services do, deleted when it is taken back.
  - apiGroups: [berth.dev]
    resources: [virtualips]
    verbs: [get, list, watch, create, patch, delete]
  # One condition of its own on them: that the pool does not have the address any more.
  - apiGroups: [berth.dev]
    resources: [virtualips/status]
    verbs: [patch]
  # Nodes: their addresses are never given out, and an address whose holder's Node is gone needs nobody's silence any more.
  # Namespaces: pools select them by their labels.
  - apiGroups: [""]
    resources: [nodes, namespaces]
    verbs: [get, list, watch]
  # ServiceCIDRs: their addresses are never allocated. Optional: without it only ClusterIPs are avoided.
  - apiGroups: [networking.k8s.io]
    resources: [servicecidrs]
    verbs: [list, watch]
  # EndpointSlices: not for the controller, but for `kubectl-berth explain`, which people run in its pod. They say where pods are, no more.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  # get and patch: what lasts is told in one event that goes on.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: berth-controller
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: berth-controller }
subjects:
  - { kind: ServiceAccount, name: berth-controller, namespace: berth-system }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: berth-speaker
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
rules:
  # VirtualIPs: speakers write the outcome of the election, which is status, and no verb on the spec.
  - apiGroups: [berth.dev]
    resources: [virtualips]
    verbs: [get, list, watch]
  - apiGroups: [berth.dev]
    resources: [virtualips/status]
    verbs: [patch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: berth-speaker
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: berth-speaker }
subjects:
  - { kind: ServiceAccount, name: berth-speaker, namespace: berth-system }
---
# Leases live in this namespace only: the controllers' own, and one per speaker, which the controller reads to learn
# that a holder is gone, and which subnets there are. Both programs write them by JSON patch.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: berth-controller
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: berth-controller
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: berth-controller }
subjects:
  - { kind: ServiceAccount, name: berth-controller, namespace: berth-system }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: berth-speaker
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: berth-speaker
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: berth-speaker }
subjects:
  - { kind: ServiceAccount, name: berth-speaker, namespace: berth-system }
