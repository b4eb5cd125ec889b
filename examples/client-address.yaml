# Preserves the client's address, for access lists or logs. The holder must then run a ready pod. With the default
# policy, Cluster, any node can be the holder, and the pods see that node's address instead.
# `kubectl logs deployment/mail` shows the source of each request.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mail
  namespace: default
spec:
  selector:
    matchLabels: { app: mail }
  template:
    metadata:
      labels: { app: mail }
    spec:
      containers:
        - name: mail
          image: registry.k8s.io/e2e-test-images/agnhost:2.53
          args: [serve-hostname, --port=8080]
---
apiVersion: v1
kind: Service
metadata:
  name: mail
  namespace: default
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  selector: { app: mail }
  ports:
    - { name: http, port: 80, targetPort: 8080, protocol: TCP }
