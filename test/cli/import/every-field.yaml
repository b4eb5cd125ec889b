# Every kind of MetalLB with every field, and Services with every annotation.
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: { name: office, namespace: metallb-system }
spec:
  addresses: [192.0.2.0/25, "2001:db8::10-2001:db8::1f"]
  autoAssign: false
  avoidBuggyIPs: true
  serviceAllocation:
    priority: 20
    namespaces: [shop]
    namespaceSelectors: [{ matchLabels: { team: sales } }]
    serviceSelectors: [{ matchExpressions: [{ key: tier, operator: In, values: [front, edge] }] }]
status: { assignedIPv4: 1, assignedIPv6: 0, availableIPv4: 126, availableIPv6: 16 }
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: { name: guests, namespace: metallb-system, labels: { by: arp } }
spec: { addresses: [198.51.100.10-198.51.100.20] }
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: { name: routed, namespace: metallb-system, labels: { by: bgp } }
spec: { addresses: [203.0.113.16/28] }
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: { name: lan, namespace: metallb-system }
spec:
  ipAddressPools: [office]
  ipAddressPoolSelectors: [{ matchLabels: { by: arp } }]
  nodeSelectors: [{ matchLabels: { role: edge } }]
  interfaces: [eth1]
  serviceSelectors: [{ matchLabels: { tier: front } }]
  preferredNodeSelectors: [{ weight: 60, preference: { matchLabels: { rack: a } } }]
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata: { name: uplink, namespace: metallb-system }
spec:
  aggregationLength: 28
  aggregationLengthV6: 124
  localPref: 150
  asPathPrepend: 2
  communities: [inside]
  ipAddressPools: [routed]
  ipAddressPoolSelectors: [{ matchLabels: { by: bgp } }]
  nodeSelectors: [{ matchLabels: { role: edge } }]
  peers: [router]
  serviceSelectors: [{ matchLabels: { tier: edge } }]
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: { name: router, namespace: metallb-system }
spec:
  myASN: 64500
  peerASN: 64501
  localASN: 64502
  peerAddress: 192.0.2.254
  sourceAddress: 192.0.2.200
  peerPort: 1179
  holdTime: 30s
  keepaliveTime: 10s
  connectTime: 5s
  routerID: 192.0.2.200
  nodeSelectors: [{ matchLabels: { role: edge } }]
  password: not-to-be-printed
  bfdProfile: quick
  enableGracefulRestart: true
  ebgpMultiHop: true
  disableMP: false
  dualStackAddressFamily: true
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: { name: unnumbered, namespace: metallb-system }
spec: { myASN: 64500, dynamicASN: external, interface: eth2, passwordSecret: { name: peer, namespace: metallb-system } }
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: { name: red, namespace: metallb-system }
spec: { myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.253, vrf: red }
---
apiVersion: metallb.io/v1beta1
kind: BFDProfile
metadata: { name: quick, namespace: metallb-system }
spec: { receiveInterval: 100, transmitInterval: 100, detectMultiplier: 3, echoInterval: 50, echoMode: true, passiveMode: true, minimumTtl: 250 }
---
apiVersion: metallb.io/v1beta1
kind: Community
metadata: { name: known, namespace: metallb-system }
spec: { communities: [{ name: inside, value: "64500:1" }, { name: wide, value: "large:64500:1:2" }] }
---
apiVersion: metallb.io/v1beta1
kind: ServiceL2Status
metadata:
  name: l2-abcde
  namespace: metallb-system
  labels: { metallb.io/node: n1, metallb.io/service-name: web, metallb.io/service-namespace: shop }
status: { node: n1, serviceName: web, serviceNamespace: shop, interfaces: [{ name: eth1 }] }
---
apiVersion: metallb.io/v1beta1
kind: ServiceBGPStatus
metadata: { name: bgp-abcde, namespace: metallb-system }
status: { node: n1, serviceName: api, serviceNamespace: shop, peers: [router] }
---
apiVersion: metallb.io/v1beta1
kind: ConfigurationState
metadata: { name: controller, namespace: metallb-system }
status: { result: Valid, errorSummary: "", conditions: [{ type: poolReconcilerValid, status: "True" }] }
---
apiVersion: frrk8s.metallb.io/v1beta1
kind: FRRConfiguration
metadata: { name: extra, namespace: frr-k8s-system }
spec: { bgp: { routers: [{ asn: 64500 }] } }
---
apiVersion: frrk8s.metallb.io/v1beta1
kind: FRRNodeState
metadata: { name: n1 }
---
apiVersion: frrk8s.metallb.io/v1beta1
kind: BGPSessionState
metadata: { name: n1-abcde, namespace: frr-k8s-system }
---
apiVersion: v1
kind: Node
metadata: { name: n2, labels: { node.kubernetes.io/exclude-from-external-load-balancers: "" } }
---
apiVersion: v1
kind: Service
metadata:
  name: web
  namespace: shop
  labels: { tier: front }
  annotations:
    metallb.io/address-pool: office
    metallb.io/loadBalancerIPs: 192.0.2.10
    metallb.io/allow-shared-ip: door
    metallb.io/ip-allocated-from-pool: office
spec: { type: LoadBalancer, ipFamilies: [IPv4], ports: [{ port: 80 }] }
status: { loadBalancer: { ingress: [{ ip: 192.0.2.10 }] } }
---
apiVersion: v1
kind: Service
metadata:
  name: mail
  namespace: shop
  labels: { tier: front }
  annotations:
    metallb.universe.tf/address-pool: office
    metallb.universe.tf/loadBalancerIPs: 192.0.2.10
    metallb.universe.tf/allow-shared-ip: door
    metallb.universe.tf/ip-allocated-from-pool: office
spec: { type: LoadBalancer, ipFamilies: [IPv4], ports: [{ port: 25 }] }
status: { loadBalancer: { ingress: [{ ip: 192.0.2.10 }] } }
