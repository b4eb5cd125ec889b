# Optional: what a speaker writes must be about its own node, by the node that its token is bound to. Without this the token of
# one speaker could write any holder and any Lease. Apply it beside deploy/berth.yaml; names and namespace must be those of that file.
#
# What it cannot stop: whoever has the token of a node can pull addresses to that node, which is what speakers are for.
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
      message: the token of this speaker is not bound to a node
    # The new holder, the old one (which hands over, or gives up), or the one whose hand-over was not answered and goes on to another.
    - expression: >-
        variables.node == '' || variables.after == variables.before
        || variables.after.exists(holder, holder.node == variables.node)
        || variables.before.exists(holder, holder.node == variables.node || (has(holder.from) && holder.from == variables.node))
      messageExpression: >-
        'the speaker of node ' + variables.node + ' may write itself as the holder, or hand over what it holds'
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
      message: the token of this speaker is not bound to a node
    # A speaker may write all of its own Lease. On another Lease it may only set fenced-by, in its own name: older
    # speakers still do that during an update or after a rollback.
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
        'the speaker of node ' + variables.node + ' may write its own Lease, and the annotation ' + variables.mark + ' of others'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: berth-speaker-leases
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  policyName: berth-speaker-leases
  validationActions: [Deny]
