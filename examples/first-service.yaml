# Two pods behind a Service that gets an IPv4 and an IPv6 address, or only one in a single-stack cluster.
# The image exists only in the demo's cluster. On your own cluster, replace it with any image that serves HTTP on port 8080,
# and remove imagePullPolicy.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: hello
  namespace: default
spec:
  replicas: 2
  selector:
    matchLabels: { app: hello }
  template:
    metadata:
      labels: { app: hello }
    spec:
      containers:
        - name: hello
          image: lab.local/backend:1
          imagePullPolicy: IfNotPresent
          ports:
            - containerPort: 8080
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
---
apiVersion: v1
kind: Service
metadata:
  name: hello
  namespace: default
spec:
  type: LoadBalancer
  ipFamilyPolicy: PreferDualStack
  selector: { app: hello }
  ports:
    - { name: http, port: 80, targetPort: 8080, protocol: TCP }
