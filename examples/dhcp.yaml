# A pool that leases its addresses from your DHCP server, and a Service that asks for its lease under the name "shop".
# Apply shop.yaml first, for the pods. docs/lan.md lists the networks on which this does not work.
apiVersion: berth.dev/v1alpha1
kind: IPPool
metadata:
  name: dhcp
spec:
  dhcp:
    # Optional. With the same name, a rebuilt cluster has the same MACs, so the router's reservations still apply.
    clusterName: home
---
apiVersion: v1
kind: Service
metadata:
  name: shop-lan
  namespace: default
  annotations:
    berth.dev/pool: dhcp
    berth.dev/hostname: shop
spec:
  type: LoadBalancer
  selector: { app: shop }
  ports:
    - { name: http, port: 80, targetPort: 8080, protocol: TCP }
