# Two replicas elect a leader through a Lease. Assigned addresses are still announced while no replica is running.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: berth-controller
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
spec:
  replicas: 2
  # With four or more replicas, the default would remove healthy pods before a new one is Ready.
  strategy:
    type: RollingUpdate
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
  template:
    metadata:
      labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
    spec:
      serviceAccountName: berth-controller
      automountServiceAccountToken: true
      enableServiceLinks: false
      priorityClassName: system-cluster-critical
      terminationGracePeriodSeconds: 30
      # Keeps the controller from being PID 1, which would ignore a SIGTERM that arrives while Node.js is still loading.
      shareProcessNamespace: true
      nodeSelector: { kubernetes.io/os: linux }
      # Some clusters have only control plane nodes.
      tolerations:
        - { key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule }
      # Spread the replicas across nodes, but allow both on a single-node cluster.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: controller
          image: localhost/berth:dev
          imagePullPolicy: IfNotPresent
          # V8 sizes its heap from the node's memory. These flags limit it, at a cost of 10-20% more CPU time.
          command:
            - /usr/local/bin/node
            - --optimize-for-size
            - --max-semi-space-size=2
            - --max-old-space-size=192
            # Node.js can deadlock on exit if V8's baseline compiler, Sparkplug, runs in a background thread.
            - --no-concurrent-sparkplug
            - /app/controller.js
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_UID, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: BERTH_STARTUP_SOCKET, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
          # Lets `kubectl berth doctor` show why the container exited.
          terminationMessagePolicy: FallbackToLogsOnError
          # Succeeds once this pod is able to take over, like the speaker's startup probe.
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
          readinessProbe:
            httpGet: { path: /readyz, port: 7472 }
            periodSeconds: 5
          livenessProbe:
            httpGet: { path: /healthz, port: 7472 }
            initialDelaySeconds: 15
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: { cpu: 20m, memory: 96Mi }
            limits: { memory: 320Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
