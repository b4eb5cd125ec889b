# The speaker answers for addresses. One on every node that clients could reach, control plane included; pools say
# which of them may announce what (spec.l2.nodeSelector).
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: berth-speaker
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  selector:
    matchLabels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
  # An update moves no address: the new speaker of a node runs beside the old one and takes over from it. That needs
  # maxSurge, and maxSurge needs a pod without declared ports, since both share the node's.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  template:
    metadata:
      labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
    spec:
      serviceAccountName: berth-speaker
      automountServiceAccountToken: true
      enableServiceLinks: false
      priorityClassName: system-node-critical
      hostNetwork: true
      # The node's own resolver: a speaker must not depend on the cluster's DNS, which may be down when it is needed.
      dnsPolicy: Default
      # Time to hand every address over.
      terminationGracePeriodSeconds: 30
      nodeSelector: { kubernetes.io/os: linux }
      # A node that is not ready, or drained, may still be the one that answers.
      tolerations:
        - { operator: Exists }
      securityContext:
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: speaker
          image: localhost/berth:dev
          imagePullPolicy: IfNotPresent
          # As the controller's. Compacting gives back the pages that a burst has left half empty. Small semi-spaces also keep each collection short.
          command:
            - /usr/local/bin/node
            - --optimize-for-size
            - --compact-on-every-full-gc
            - --max-semi-space-size=1
            - --max-old-space-size=192
            - /app/speaker.js
          env:
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_UID, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: BERTH_STARTUP_SOCKET, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
          # Lets `kubectl berth doctor` show why the container exited.
          terminationMessagePolicy: FallbackToLogsOnError
          # Passes once this pod itself could take over, so a broken update stalls while the old speakers keep serving.
          # Each attempt waits up to 20 s. Restarts are thus 20 minutes apart, and an API outage builds up no back-off.
          startupProbe:
            exec:
              command:
                - /usr/local/bin/node
                - --eval
                # Older images lack the script, and must still start when only the image is rolled back.
                - if (fs.existsSync("/app/startup-probe.js")) require("/app/startup-probe.js")
            periodSeconds: 2
            timeoutSeconds: 30
            failureThreshold: 60
          # The old and the new speaker share this port during an update. It is separate from the metrics port, 7473,
          # which another program on the node may be using.
          readinessProbe:
            httpGet: { path: /readyz, host: 127.0.0.1, port: 17473 }
            initialDelaySeconds: 5
            periodSeconds: 5
          livenessProbe:
            httpGet: { path: /healthz, host: 127.0.0.1, port: 17473 }
            initialDelaySeconds: 15
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # No limit on the processor: a speaker that is throttled falls silent.
          resources:
            requests: { cpu: 50m, memory: 96Mi }
            limits: { memory: 320Mi }
          securityContext:
            # Kubernetes gives capabilities to root only (no ambient ones), so this is root with everything taken away
            # except NET_RAW: packet sockets, and nothing of the node's configuration.
            runAsUser: 0
            runAsGroup: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [NET_RAW] }
