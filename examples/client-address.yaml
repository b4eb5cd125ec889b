# Preserves the client's source IP, for access lists or logs. The IP is announced by a node with a ready pod and moves with the
# pods. With the default policy, Cluster, any node can announce it and the pods see that node's address instead.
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
