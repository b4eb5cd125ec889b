# A cluster whose kube-vip uses DHCP for the namespace media, and for one Service that requests it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kubevip
  namespace: kube-system
data:
  cidr-global: 10.0.0.16/28,fd00::10/124
  cidr-media: 0.0.0.0/32
---
apiVersion: v1
kind: Service
metadata:
  name: tv
  namespace: media
  labels:
    implementation: kube-vip
  annotations:
    kube-vip.io/loadbalancerIPs: 0.0.0.0
    kube-vip.io/hwaddr: 00:00:6C:12:34:56
    kube-vip.io/requestedIP: 10.0.0.101
    kube-vip.io/loadbalancerHostname: Television
    kube-vip.io/vipHost: n1
spec:
  type: LoadBalancer
  loadBalancerIP: 0.0.0.0
  ipFamilies: [IPv4]
  ports:
    - port: 80
status:
  loadBalancer:
    ingress:
      - ip: 10.0.0.101
---
apiVersion: v1
kind: Service
metadata:
  name: dns
  namespace: infra
  annotations:
    kube-vip.io/loadbalancerIPs: 0.0.0.0,fd00::15
    kube-vip.io/hwaddr: 00:00:6c:ab:cd:ef
    kube-vip.io/requestedIP: 10.0.0.102
spec:
  type: LoadBalancer
  ipFamilies: [IPv4, IPv6]
  ports:
    - port: 53
status:
  loadBalancer:
    ingress:
      - ip: 10.0.0.102
      - ip: fd00::15
---
apiVersion: v1
kind: Service
metadata:
  name: fixed
  namespace: media
spec:
  type: LoadBalancer
  loadBalancerIP: 10.0.0.5
  ipFamilies: [IPv4]
  ports:
    - port: 80
status:
  loadBalancer:
    ingress:
      - ip: 10.0.0.5
---
apiVersion: v1
kind: Service
metadata:
  name: web
  namespace: shop
  labels:
    implementation: kube-vip
  annotations:
    kube-vip.io/loadbalancerIPs: 10.0.0.20
spec:
  type: LoadBalancer
  loadBalancerIP: 10.0.0.20
  ipFamilies: [IPv4]
  ports:
    - port: 80
status:
  loadBalancer:
    ingress:
      - ip: 10.0.0.20
