# Optional admission policies that restrict each speaker to writes about its own node, identified by its node-bound
# token. Without them, any speaker's token can write any holder record and any Lease. Apply this file in addition to
# deploy/berth.yaml. The names and namespace must match that manifest.
#
# Limitation: a node's token can still move addresses to that node, because speakers need to do that.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: berth-speaker-holders
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [berth.dev]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [virtualips/status]
  matchConditions:
    - name: speakers
      expression: request.userInfo.username == 'system:serviceaccount:berth-system:berth-speaker'
  variables:
    - name: node
      expression: >-
        has(request.userInfo.extra) && 'authentication.kubernetes.io/node-name' in request.userInfo.extra
        ? request.userInfo.extra['authentication.kubernetes.io/node-name'][0] : ''
    - name: before
      expression: "has(oldObject.status) && has(oldObject.status.holder) ? [oldObject.status.holder] : []"
    - name: after
      expression: "has(object.status) && has(object.status.holder) ? [object.status.holder] : []"
  validations:
    - expression: variables.node != ''
      message: service account token of the speaker is not bound to a node
    # Allow writes by the new holder, by the current holder (handing over or releasing), or by a node that is
    # redirecting its unanswered hand-over to another node.
    - expression: >-
        variables.node == '' || variables.after == variables.before
        || variables.after.exists(holder, holder.node == variables.node)
        || variables.before.exists(holder, holder.node == variables.node || (has(holder.from) && holder.from == variables.node))
      messageExpression: >-
        'speaker on node ' + variables.node + ' may only set its own node as the holder or hand over an address that it holds'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: berth-speaker-holders
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  policyName: berth-speaker-holders
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: berth-speaker-leases
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [coordination.k8s.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [leases]
  matchConditions:
    - name: speakers
      expression: request.userInfo.username == 'system:serviceaccount:berth-system:berth-speaker'
  variables:
    - name: node
      expression: >-
        has(request.userInfo.extra) && 'authentication.kubernetes.io/node-name' in request.userInfo.extra
        ? request.userInfo.extra['authentication.kubernetes.io/node-name'][0] : ''
    - name: mark
      expression: "'berth.dev/fenced-by'"
    - name: before
      expression: "request.operation == 'UPDATE' && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {}"
    - name: after
      expression: "has(object.metadata.annotations) ? object.metadata.annotations : {}"
  validations:
    - expression: variables.node != ''
      message: service account token of the speaker is not bound to a node
    # A speaker has full write access to its own Lease. On another speaker's Lease it may only set fenced-by, in its own
    # name. Older speakers still do that during an update or after a rollback.
    - expression: >-
        variables.node == '' || object.metadata.name == 'berth-speaker-' + variables.node
        || (request.operation == 'UPDATE'
        && object.metadata.name.startsWith('berth-speaker-')
        && object.spec == oldObject.spec
        && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
        && variables.mark in variables.after && variables.after[variables.mark].startsWith(variables.node + '/')
        && variables.after.all(key, key == variables.mark || (key in variables.before && variables.before[key] == variables.after[key]))
        && variables.before.all(key, key in variables.after))
      messageExpression: >-
        'speaker on node ' + variables.node + ' may only modify its own Lease or set the ' + variables.mark + ' annotation on the Leases of other speakers'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: berth-speaker-leases
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  policyName: berth-speaker-leases
  validationActions: [Deny]
