# A DNS or game server with UDP and TCP on the same port. It requests a fixed IP, because clients or routers are configured with it.
apiVersion: v1
kind: Service
metadata:
  name: dns
  namespace: default
  annotations:
    berth.dev/ips: 10.99.0.210
spec:
  type: LoadBalancer
  selector: { app: dns }
  ports:
    - { name: udp, port: 53, targetPort: 9000, protocol: UDP }
    - { name: tcp, port: 53, targetPort: 9000, protocol: TCP }
