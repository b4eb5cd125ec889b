# A pool whose IPv6 addresses follow the prefix that the router advertises, and a Service that keeps the suffix ::1:53
# in every prefix. Use unused IPv4 addresses from the nodes' subnet. The cluster must be dual stack. Apply shop.yaml
# first, for the pods.
apiVersion: berth.dev/v1alpha1
kind: IPPool
metadata:
  name: lan
spec:
  addresses:
    - 192.168.1.200-192.168.1.220
  dynamicIPv6:
    suffixes: ["::1:0-::1:ff"]
---
apiVersion: v1
kind: Service
metadata:
  name: shop-public
  namespace: default
  annotations:
    berth.dev/ips: 192.168.1.200,::1:53
spec:
  type: LoadBalancer
  ipFamilyPolicy: RequireDualStack
  selector: { app: shop }
  ports:
    - { name: http, port: 80, targetPort: 8080, protocol: TCP }
