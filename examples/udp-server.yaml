# A DNS or game server with UDP and TCP on the same port. It requests a fixed address, because clients or routers are
# configured with it. Choose an address from your pool. The pod is a placeholder that replies with its name:
# `echo | nc -u -w 1 192.168.1.210 53`.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: dns
  namespace: default
spec:
  selector:
    matchLabels: { app: dns }
  template:
    metadata:
      labels: { app: dns }
    spec:
      containers:
        - name: dns
          image: registry.k8s.io/e2e-test-images/agnhost:2.53
          args: [serve-hostname, --http=false, --tcp, --udp, --port=9000]
---
apiVersion: v1
kind: Service
metadata:
  name: dns
  namespace: default
  annotations:
    berth.dev/ips: 192.168.1.210
spec:
  type: LoadBalancer
  selector: { app: dns }
  ports:
    - { name: udp, port: 53, targetPort: 9000, protocol: UDP }
    - { name: tcp, port: 53, targetPort: 9000, protocol: TCP }
