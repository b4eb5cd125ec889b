# Lets the speakers read Services, which avoidDeadNodes needs for their ports and loadBalancerSourceRanges. Apply this
# file in addition to deploy/berth.yaml, and turn the setting on with avoid-dead-nodes-patch.yaml. With Helm, set
# speaker.avoidDeadNodes instead.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: berth-avoid-dead-nodes
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
rules:
  - apiGroups: [""]
    resources: [services]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: berth-avoid-dead-nodes
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: berth-avoid-dead-nodes }
subjects:
  - { kind: ServiceAccount, name: berth-speaker, namespace: berth-system }
