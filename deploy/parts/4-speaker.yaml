# The speakers tolerate every taint, because clients might reach any node, including control plane nodes. Each IPPool's
# spec.l2.nodeSelector controls which nodes may announce its addresses.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: berth-speaker
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  selector:
    matchLabels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
  # A rolling update does not move addresses: the new speaker starts next to the old one and takes over from it. This
  # requires maxSurge, so the pod must not declare ports: both pods share the host network.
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
      # Use the node's resolver. Cluster DNS may be down just when the speaker is needed.
      dnsPolicy: Default
      # Allows time to hand over all addresses.
      terminationGracePeriodSeconds: 30
      # Keeps the speaker from being PID 1, which would ignore a SIGTERM that arrives while Node.js is still loading.
      shareProcessNamespace: true
      nodeSelector: { kubernetes.io/os: linux }
      # A node that is NotReady or drained may still have to announce addresses.
      tolerations:
        - { operator: Exists }
      securityContext:
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: speaker
          image: localhost/berth:dev
          imagePullPolicy: IfNotPresent
          # Limit the V8 heap, as for the controller. Compaction frees pages left half empty by a load spike. Small
          # semi-spaces also keep garbage collection pauses short. Without V8's baseline compiler, Sparkplug, only hot
          # functions are compiled to machine code.
          command:
            - /usr/local/bin/node
            - --optimize-for-size
            - --compact-on-every-full-gc
            - --no-sparkplug
            - --max-semi-space-size=1
            - --max-old-space-size=192
            - /app/speaker.js
          env:
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_UID, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            # Names the Unix socket where the startupProbe reads the result of the startup checks. Keep both.
            - { name: BERTH_STARTUP_SOCKET, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
          # Lets `kubectl berth doctor` show why the container exited.
          terminationMessagePolicy: FallbackToLogsOnError
          # Succeeds once this pod is able to take over, so a broken rollout stalls while the old speakers keep
          # announcing. Each attempt waits up to 20 s, so restarts are 20 minutes apart and an API server outage builds
          # up no restart back-off.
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
          # No CPU limit, because a throttled speaker stops replying.
          resources:
            requests: { cpu: 50m, memory: 96Mi }
            limits: { memory: 320Mi }
          securityContext:
            # Kubernetes does not support ambient capabilities, so the speaker must run as root to get NET_RAW. All
            # other capabilities are dropped: it can open packet sockets but cannot change the node's configuration.
            runAsUser: 0
            runAsGroup: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [NET_RAW] }
