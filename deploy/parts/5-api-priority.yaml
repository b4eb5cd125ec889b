# These FlowSchemas keep Lease renewals from queueing behind other service accounts' requests when the API server is
# overloaded. A speaker that renews too late is considered failed. Both priority levels are built into Kubernetes, and
# kubelet Lease renewals also use node-high.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: berth-controller
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
spec:
  priorityLevelConfiguration: { name: leader-election }
  # Must match before the built-in service-accounts FlowSchema (9000), which catches all remaining requests.
  matchingPrecedence: 1000
  rules:
    - subjects:
        - { kind: ServiceAccount, serviceAccount: { name: berth-controller, namespace: berth-system } }
      resourceRules:
        - apiGroups: [coordination.k8s.io]
          resources: [leases]
          verbs: [get, create, patch]
          namespaces: [berth-system]
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: berth-speaker
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  priorityLevelConfiguration: { name: node-high }
  matchingPrecedence: 1001
  rules:
    - subjects:
        - { kind: ServiceAccount, serviceAccount: { name: berth-speaker, namespace: berth-system } }
      resourceRules:
        - apiGroups: [coordination.k8s.io]
          resources: [leases]
          verbs: [get, create, patch]
          namespaces: [berth-system]
