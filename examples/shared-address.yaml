# Two Services on one address: port 80 goes to the shop and port 8080 to its admin pages. The key can be any string.
# Services with the same key share an address as long as no two use the same port and protocol. Apply shop.yaml first,
# for the pods.
apiVersion: v1
kind: Service
metadata:
  name: shop
  namespace: default
  annotations:
    berth.dev/sharing-key: shop
spec:
  type: LoadBalancer
  selector: { app: shop }
  ports:
    - { name: http, port: 80, targetPort: 8080, protocol: TCP }
---
apiVersion: v1
kind: Service
metadata:
  name: shop-admin
  namespace: default
  annotations:
    berth.dev/sharing-key: shop
spec:
  type: LoadBalancer
  selector: { app: shop-admin }
  ports:
    - { name: http, port: 8080, targetPort: 8080, protocol: TCP }
