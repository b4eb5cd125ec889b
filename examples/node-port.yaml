# No load balancer address: port 30080 on every node forwards to the pods of first-service.yaml. Omit nodePort to get a
# free port between 30000 and 32767. This is enough if clients can use a node's address and tolerate that node being
# down.
apiVersion: v1
kind: Service
metadata:
  name: hello-node-port
  namespace: default
spec:
  type: NodePort
  selector: { app: hello }
  ports:
    - { name: http, port: 80, targetPort: 8080, nodePort: 30080, protocol: TCP }
