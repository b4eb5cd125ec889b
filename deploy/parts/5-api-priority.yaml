# These objects keep Lease renewals from queueing behind other requests when the API server is overloaded. A speaker
# that renews too late is considered failed. Berth's other requests use other levels, so they cannot delay a renewal.
#
# The speakers have their own priority level, so that they and the kubelets' heartbeats cannot delay each other.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: berth-speaker
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  type: Limited
  limited:
    # 46 of a default API server's 600 seats. Other levels may borrow half of them while they are unused, and this
    # level may borrow theirs.
    nominalConcurrencyShares: 20
    lendablePercent: 50
    limitResponse:
      type: Queue
      # All speakers are one user, and so one flow: more queues would add no fairness. Each has one request in flight.
      queuing: { queues: 1, handSize: 1, queueLengthLimit: 1000 }
---
# After the API server restarts, every speaker lists and watches up to six resources at once. The built-in level
# workload-low queues 300 requests per user, and tells the rest to wait for up to 32 s.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: berth-speaker-watches
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  type: Limited
  limited:
    nominalConcurrencyShares: 20
    lendablePercent: 50
    limitResponse:
      type: Queue
      queuing: { queues: 1, handSize: 1, queueLengthLimit: 5000 }
---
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
  priorityLevelConfiguration: { name: berth-speaker }
  matchingPrecedence: 1001
  rules:
    - subjects:
        - { kind: ServiceAccount, serviceAccount: { name: berth-speaker, namespace: berth-system } }
      resourceRules:
        - apiGroups: [coordination.k8s.io]
          resources: [leases]
          verbs: [get, create, patch]
          namespaces: [berth-system]
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: berth-speaker-watches
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  priorityLevelConfiguration: { name: berth-speaker-watches }
  matchingPrecedence: 1002
  rules:
    - subjects:
        - { kind: ServiceAccount, serviceAccount: { name: berth-speaker, namespace: berth-system } }
      resourceRules:
        - apiGroups: ["*"]
          resources: ["*"]
          verbs: [list, watch]
          namespaces: ["*"]
          clusterScope: true
