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
  # The controller writes a Service's address and condition in one status patch. It never modifies the spec.
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [services/status]
    verbs: [patch]
  - apiGroups: [berth.dev]
    resources: [ippools]
    verbs: [get, list, watch]
  # Patch IPPools to remove finalizers left by earlier versions, and their status to report counts and conditions.
  - apiGroups: [berth.dev]
    resources: [ippools]
    verbs: [patch]
  - apiGroups: [berth.dev]
    resources: [ippools/status]
    verbs: [patch]
  # A VirtualIP is created on allocation, patched when its Services change, and deleted on release.
  - apiGroups: [berth.dev]
    resources: [virtualips]
    verbs: [get, list, watch, create, patch, delete]
  # For the InPool condition, which reports that the pool no longer contains the address, and for the BGP status.
  - apiGroups: [berth.dev]
    resources: [virtualips/status]
    verbs: [patch]
  # The controller reports the speakers' BGP sessions in the status of each BGPPeer.
  - apiGroups: [berth.dev]
    resources: [bgppeers]
    verbs: [list, watch]
  - apiGroups: [berth.dev]
    resources: [bgppeers/status]
    verbs: [patch]
  # Nodes: their addresses are never allocated, and once a holder's Node is deleted, the controller need not wait for it
  # to stop announcing.
  # Namespaces: pools select them by label.
  - apiGroups: [""]
    resources: [nodes, namespaces]
    verbs: [get, list, watch]
  # Addresses in ServiceCIDRs are never allocated. This rule is optional: without it, only ClusterIPs are avoided.
  - apiGroups: [networking.k8s.io]
    resources: [servicecidrs]
    verbs: [list, watch]
  # To find the endpoints on a dead node, and for `kubectl-berth explain`, which users can run in the controller's pod.
  # EndpointSlices reveal only where pods run.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  # get and patch let the controller update one Event for an ongoing problem.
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
  # Speakers write the election result to the VirtualIP's status. They cannot modify the spec.
  - apiGroups: [berth.dev]
    resources: [virtualips]
    verbs: [get, list, watch]
  - apiGroups: [berth.dev]
    resources: [virtualips/status]
    verbs: [patch]
  - apiGroups: [berth.dev]
    resources: [bgppeers]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  # A kubelet's Lease shows whether only the node's speaker has lost the API server, as when kube-proxy's rules are
  # deleted. This rule is optional: without it, such a node keeps its addresses.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get]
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
# Adds Berth's own resources to the built-in view, edit and admin roles. All are cluster-scoped, so a RoleBinding in a
# namespace grants nothing. Do not add Nodes or Leases here: every holder of those roles would get them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: berth-view
  labels: { app.kubernetes.io/name: berth, rbac.authorization.k8s.io/aggregate-to-view: "true" }
rules:
  - apiGroups: [berth.dev]
    resources: [bgppeers, ippools, virtualips]
    verbs: [get, list, watch]
---
# What kubectl berth status, explain, doctor and watch need. Bind it to users with a ClusterRoleBinding.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: berth-diagnose
  labels: { app.kubernetes.io/name: berth }
rules:
  - apiGroups: [berth.dev]
    resources: [bgppeers, ippools, virtualips]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [services, nodes, namespaces]
    verbs: [list]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  - apiGroups: [networking.k8s.io]
    resources: [servicecidrs]
    verbs: [list]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [list]
  # This binding names the namespace in which Berth is installed.
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterrolebindings]
    resourceNames: [berth-controller]
    verbs: [get]
---
# Lease access is limited to this namespace. There is one Lease for controller leader election and one per speaker. The
# controller reads the speakers' Leases to detect failed holders and to learn the nodes' subnets. Both components write
# Leases with JSON patch.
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
  # This ConfigMap turns on deploy/optional/mark-pods-not-ready.yaml. Without this rule, that feature stays off.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [berth-mark-pods-not-ready]
    verbs: [list, watch]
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
