# Optional permission for the speakers to read BGP passwords. Apply this file in addition to deploy/berth.yaml, and list
# every Secret that a BGPPeer's passwordSecret names. With Helm, set bgp.passwordSecrets instead.
#
# Keep resourceNames: the namespace can hold other Secrets, such as Helm's releases.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: berth-speaker-bgp-passwords
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [bgp-password]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: berth-speaker-bgp-passwords
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: berth-speaker-bgp-passwords }
subjects:
  - { kind: ServiceAccount, name: berth-speaker, namespace: berth-system }
