# Berth: everything it takes to run, except an IPPool (examples/first-pool.yaml).
# Made by `make manifest` from crds/ and deploy/parts/; change those. The image is the one `make image` builds.
---
# Only the speaker needs the "privileged" Pod Security level. It uses the host network and opens packet sockets, and
# "baseline" forbids both hostNetwork and NET_RAW. The controller meets "restricted".
apiVersion: v1
kind: Namespace
metadata:
  name: berth-system
  labels:
    app.kubernetes.io/name: berth
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/enforce-version: latest
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: bgppeers.berth.dev
spec:
  group: berth.dev
  scope: Cluster
  names:
    kind: BGPPeer
    listKind: BGPPeerList
    plural: bgppeers
    singular: bgppeer
    # Calico and MetalLB also have a resource named bgppeers.
    shortNames: [bgpp]
    categories: [berth]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - { name: ASN, type: integer, jsonPath: .spec.asn }
        - { name: ADDRESSES, type: string, jsonPath: .status.addresses }
        - { name: SESSIONS, type: string, jsonPath: .status.sessions, description: Established and total sessions }
        - { name: BFD, type: string, priority: 1, jsonPath: .status.bfd, description: BFD sessions that are up }
        - { name: READY, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status' }
        - { name: REASON, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason' }
        - { name: AGE, type: date, jsonPath: .metadata.creationTimestamp }
        - { name: LOCAL ASN, type: integer, priority: 1, jsonPath: .spec.localASN }
        - { name: MESSAGE, type: string, priority: 1, jsonPath: '.status.conditions[?(@.type=="Ready")].message' }
      schema:
        openAPIV3Schema:
          type: object
          description: BGPPeer is a router to which the nodes announce the addresses of IPPools that have a bgp block.
          required: [spec]
          properties:
            apiVersion:
              type: string
              description: Versioned schema of this representation of the object.
            kind:
              type: string
              description: REST resource that this object represents.
            metadata: { type: object }
            spec:
              type: object
              description: >-
                Defines the router, and which nodes open BGP sessions to it. If an edit requires new sessions, the nodes
                reset theirs one at a time.
              required: [asn]
              x-kubernetes-validations:
                - rule: "!has(self.interface) || !has(self.addresses) || self.addresses.size() == 0"
                  fieldPath: .interface
                  message: "cannot be combined with addresses: remove one of them, or use sourceInterface"
                - rule: "!has(self.interface) || !has(self.sourceInterface)"
                  fieldPath: .sourceInterface
                  message: "cannot be combined with interface, which is already the source: remove it"
              properties:
                asn:
                  type: integer
                  description: AS number of the router. If it equals localASN, the sessions are iBGP.
                  format: int64
                  minimum: 1
                  maximum: 4294967294
                  x-kubernetes-validations:
                    - rule: "self != 23456"
                      message: "23456 is reserved as a placeholder for four-byte AS numbers (AS_TRANS): use the real AS number"
                localASN:
                  type: integer
                  description: AS number of the nodes.
                  format: int64
                  default: 64512
                  minimum: 1
                  maximum: 4294967294
                  x-kubernetes-validations:
                    - rule: "self != 23456"
                      message: "23456 is reserved as a placeholder for four-byte AS numbers (AS_TRANS): use the real AS number"
                addresses:
                  type: array
                  description: >-
                    IPv4 or IPv6 addresses of the router. Each node opens one session to each. Defaults to the node's
                    default gateways.
                  maxItems: 8
                  x-kubernetes-list-type: set
                  items:
                    type: string
                    maxLength: 64
                    x-kubernetes-validations:
                      - rule: "isIP(self)"
                        message: "must be an IP address such as 10.0.0.1 or fd00::1"
                        messageExpression: >-
                          "'" + self + "' is not an IP address such as 10.0.0.1 or fd00::1"
                          + (self.contains('/') ? ": remove the prefix length" : "")
                          + (self.contains('%') ? ": zones are not allowed" : "")
                          + (self.startsWith('::ffff:') ? ": use dotted decimal for IPv4" : "")
                      # An IPv6 link-local address is unusable without a zone. An IPv4 one needs none, and some hosting
                      # providers' routers have one.
                      - rule: "!isIP(self) || ip(self).isGlobalUnicast() || ip(self).isLoopback() || (ip(self).family() == 4 && ip(self).isLinkLocalUnicast())"
                        message: "must not be a multicast, broadcast, unspecified or IPv6 link-local address"
                        messageExpression: >-
                          "'" + self + "' is a multicast, broadcast, unspecified or IPv6 link-local address:
                          use another address of the router, or omit addresses to peer with the default gateways"
                interface:
                  type: string
                  description: >-
                    For an unnumbered peer, instead of addresses: the node's interface to the router. The node finds the
                    router's IPv6 link-local address there.
                  minLength: 1
                  maxLength: 15
                  x-kubernetes-validations:
                    - rule: "!self.matches('[/:%*?[:space:]]')"
                      message: "must be an interface name such as eth1"
                      messageExpression: "\"'\" + self + \"' is not an interface name such as eth1\""
                sourceInterface:
                  type: string
                  description: >-
                    Interface, such as lo, whose address is the source of the sessions and the next hop of the routes.
                    Defaults to the interface that leads to the router.
                  minLength: 1
                  maxLength: 15
                  x-kubernetes-validations:
                    - rule: "!self.matches('[/:%*?[:space:]]')"
                      message: "must be an interface name such as eth1"
                      messageExpression: "\"'\" + self + \"' is not an interface name such as eth1\""
                passwordSecret:
                  type: string
                  description: >-
                    Name of a Secret in Berth's namespace whose key "password" is the TCP MD5 password. The speakers need
                    permission to read it.
                  maxLength: 253
                  x-kubernetes-validations:
                    - rule: "self.matches('^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$')"
                      message: "must be the name of a Secret in Berth's namespace, not the password itself"
                bfd:
                  type: object
                  # Otherwise, server-side apply turns a change to {} into null, which the API server rejects.
                  x-kubernetes-map-type: atomic
                  description: >-
                    If set, even to {}, the nodes run BFD with the router, which then detects a dead node after intervalMs
                    times multiplier.
                  properties:
                    intervalMs:
                      type: integer
                      description: Time between BFD packets. A session uses the higher of this and the router's value.
                      format: int32
                      default: 300
                      minimum: 50
                      maximum: 60000
                    multiplier:
                      type: integer
                      description: Number of consecutive packets that must be lost before the session is down.
                      format: int32
                      default: 3
                      minimum: 2
                      maximum: 255
                port:
                  type: integer
                  description: TCP port on which the router accepts BGP sessions.
                  format: int32
                  default: 179
                  minimum: 1
                  maximum: 65535
                nodeSelector:
                  type: object
                  description: Selects the nodes that peer with the router. Defaults to all nodes.
                  x-kubernetes-map-type: atomic
                  properties:
                    matchLabels:
                      type: object
                      description: Labels that an object must have. All of matchLabels and matchExpressions must match.
                      maxProperties: 128
                      additionalProperties: { type: string, maxLength: 63 }
                    matchExpressions:
                      type: array
                      description: Label selector requirements. All of them must match.
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [key, operator]
                        properties:
                          key:
                            type: string
                            description: Label key that the requirement applies to.
                            minLength: 1
                            maxLength: 317
                          operator:
                            type: string
                            description: Relationship of the key to the values. One of In, NotIn, Exists or DoesNotExist.
                            enum: [In, NotIn, Exists, DoesNotExist]
                          values:
                            type: array
                            description: Label values. Must be non-empty for In and NotIn, and empty for Exists and DoesNotExist.
                            maxItems: 256
                            x-kubernetes-list-type: atomic
                            items: { type: string, maxLength: 63 }
                        x-kubernetes-validations:
                          - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                            message: values must be non-empty for In and NotIn, and empty for Exists and DoesNotExist
                holdSeconds:
                  type: integer
                  description: >-
                    Hold time that the nodes propose. A session uses the lower of this and the router's value. The
                    router detects a dead node after this time. A change applies to each session when it next connects.
                  format: int32
                  default: 9
                  minimum: 3
                  maximum: 65535
                restartSeconds:
                  type: integer
                  description: >-
                    How long a router that supports graceful restart keeps a node's routes while its speaker restarts. 0
                    disables graceful restart. A change applies to each session when it next connects.
                  format: int32
                  default: 15
                  minimum: 0
                  maximum: 4095
            status:
              type: object
              description: Observed state of the sessions, written by the controller. The only condition type is Ready.
              # Without this default, tools that wait for readiness, such as Flux, treat a peer with no status as ready.
              default: { observedGeneration: -1 }
              properties:
                observedGeneration:
                  type: integer
                  description: The metadata.generation that this status is based on, or -1 until the controller has processed the peer.
                  format: int64
                addresses:
                  type: string
                  description: The router's addresses as one string, for display by kubectl get.
                  maxLength: 1024
                sessions:
                  type: string
                  description: Number of established sessions and of all sessions, such as 2/3.
                  maxLength: 32
                bfd:
                  type: string
                  description: Number of BFD sessions that are up and of all sessions, such as 2/3. Empty without spec.bfd.
                  maxLength: 32
                connectedNodes:
                  type: array
                  description: Nodes that have an established session and can announce addresses, sorted by name.
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    required: [name, rank]
                    properties:
                      name:
                        type: string
                        description: Name of the node.
                        maxLength: 253
                      rank:
                        type: integer
                        description: >-
                          0 for a healthy node, and higher for one that is unhealthy, excluded from load balancers or
                          drained. A node withdraws an address while a node with a lower rank can announce it.
                      selectors:
                        type: array
                        description: Hashes of the node selectors in the IPPools' bgp.routes that match the node.
                        x-kubernetes-list-type: atomic
                        items: { type: string, maxLength: 16 }
                reset:
                  type: object
                  description: >-
                    The node whose sessions are being reset or are reconnecting. Other nodes wait for it before they apply
                    an edit or update their speaker.
                  required: [node]
                  properties:
                    node:
                      type: string
                      description: Name of the node.
                      maxLength: 253
                    request:
                      type: integer
                      description: Number of the node's request to reset its sessions. Absent once it is reconnecting.
                      format: int64
                downSessions:
                  type: array
                  description: The first 32 sessions that are not established, sorted by node.
                  maxItems: 32
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    required: [node, address, reason, message]
                    properties:
                      node:
                        type: string
                        description: Name of the node.
                        maxLength: 253
                      address:
                        type: string
                        description: Address of the router. Empty if the node has no default gateway to peer with.
                        maxLength: 64
                      reason:
                        type: string
                        description: Machine-readable reason why the session is down, in CamelCase.
                        maxLength: 64
                      message:
                        type: string
                        description: Human-readable details, with a remedy.
                        maxLength: 1024
                conditions:
                  type: array
                  description: Latest observations of the object's state, one per condition type.
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, reason, message, lastTransitionTime]
                    properties:
                      type:
                        type: string
                        description: Type of the condition, in CamelCase.
                        maxLength: 316
                      status:
                        type: string
                        description: Status of the condition. One of True, False or Unknown.
                        enum: ["True", "False", "Unknown"]
                      reason:
                        type: string
                        description: Machine-readable reason for the current status, in CamelCase.
                        maxLength: 1024
                      message:
                        type: string
                        description: Human-readable details about the current status.
                        maxLength: 32768
                      lastTransitionTime:
                        type: string
                        description: Time at which the condition last changed from one status to another.
                        format: date-time
                      observedGeneration:
                        type: integer
                        description: The metadata.generation that the condition is based on.
                        format: int64
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: ippools.berth.dev
spec:
  group: berth.dev
  scope: Cluster
  names:
    kind: IPPool
    listKind: IPPoolList
    plural: ippools
    singular: ippool
    shortNames: [ipp]
    categories: [berth]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - { name: MODE, type: string, jsonPath: '.status.conditions[?(@.type=="Mode")].reason' }
        - { name: ADDRESSES, type: string, jsonPath: .status.addresses, description: Address ranges of the pool }
        - { name: IPV4 ASSIGNED, type: integer, jsonPath: .status.assignedIPv4 }
        - { name: IPV4 AVAILABLE, type: integer, jsonPath: .status.availableIPv4 }
        - { name: IPV6 ASSIGNED, type: integer, jsonPath: .status.assignedIPv6 }
        - { name: IPV6 AVAILABLE, type: integer, jsonPath: .status.availableIPv6 }
        - { name: READY, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status' }
        - { name: REASON, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason' }
        - { name: AGE, type: date, jsonPath: .metadata.creationTimestamp }
        - { name: AUTO ASSIGN, type: boolean, priority: 1, jsonPath: .spec.autoAssign }
        - { name: PRIORITY, type: integer, priority: 1, jsonPath: .spec.priority }
        - { name: MESSAGE, type: string, priority: 1, jsonPath: '.status.conditions[?(@.type=="Ready")].message' }
      schema:
        openAPIV3Schema:
          type: object
          description: >-
            IPPool is a set of IP addresses that Berth assigns to Services of type LoadBalancer and announces on the
            local network by ARP or NDP, or to routers by BGP.
          required: [spec]
          properties:
            apiVersion:
              type: string
              description: Versioned schema of this representation of the object.
            kind:
              type: string
              description: REST resource that this object represents.
            metadata: { type: object }
            spec:
              type: object
              description: Defines the pool's addresses, which Services may use them, and which nodes announce them.
              x-kubernetes-validations:
                - rule: has(self.addresses) || has(self.dhcp) || has(self.dynamicIPv6)
                  message: "set addresses, dhcp or dynamicIPv6. For DHCP with its defaults, write 'dhcp: {}' with the braces"
                  reason: FieldValueRequired
                  fieldPath: .addresses
                - rule: "!has(self.dynamicIPv6) || !has(self.bgp)"
                  message: "must not be combined with bgp: use a separate pool for BGP"
                  fieldPath: .dynamicIPv6
                - rule: "!has(self.dhcp) || !has(self.bgp)"
                  message: "must not be combined with bgp: use a separate pool for BGP"
                  fieldPath: .dhcp
                - rule: "!has(self.dhcp) || !has(self.addresses) || self.addresses.all(text, text.contains(':'))"
                  message: "must not be combined with IPv4 addresses: remove them, or use a separate pool for them"
                  fieldPath: .dhcp
              properties:
                addresses:
                  type: array
                  description: >-
                    CIDRs (10.0.0.16/28) or ranges (10.0.0.200-10.0.0.220) to allocate from, lowest address first. IPv4
                    and IPv6 can be mixed. The first address of an IPv6 /64 is skipped, because it is the subnet-router
                    anycast address. Required unless dhcp or dynamicIPv6 is set.
                  minItems: 1
                  maxItems: 1024
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    maxLength: 90
                    x-kubernetes-validations:
                      # Entries with several ranges, quotes or similar pass this rule. The controller parses them and
                      # reports errors in the Ready condition.
                      - rule: >-
                          self.trim().matches('[^0-9a-zA-Z:.%/ -]|[0-9a-fA-F] +[0-9a-fA-F]') || (self.contains('-')
                          ? (self.indexOf('-') == self.lastIndexOf('-') && isIP(self.split('-')[0].trim())
                          && (isIP(self.split('-')[1].trim()) || self.split('-')[1].trim().matches('^[0-9a-fA-F]{1,4}$')))
                          : (isCIDR(self.trim()) || isIP(self.trim())))
                        message: "must be a CIDR such as 10.0.0.16/28 or a range such as 10.0.0.200-10.0.0.220"
                        messageExpression: >-
                          "'" + self.trim() + "' is neither a CIDR such as 10.0.0.16/28 nor a range such as 10.0.0.200-10.0.0.220"
                          + (self.contains('%') ? ": zones are not allowed" : "")
                          + (self.startsWith('::ffff:') ? ": use dotted decimal for IPv4" : "")
                      # `in [x]` means `== x`. Kubernetes 1.31 cannot bound the cost of comparing two addresses with ==,
                      # and would reject the CRD.
                      - rule: "!isCIDR(self) || cidr(self) in [cidr(self).masked()]"
                        message: "must not have host bits set: use the network address before the '/'"
                        messageExpression: >-
                          "'" + self + "' has host bits set: use the network address before the '/', or /"
                          + (self.contains(':') ? "128" : "32") + " for a single address"
                      - rule: >-
                          !self.contains('-') || !isIP(self.split('-')[0].trim()) || !isIP(self.split('-')[1].trim())
                          || ip(self.split('-')[0].trim()).family() == ip(self.split('-')[1].trim()).family()
                        message: "must not mix IPv4 and IPv6: use a separate range for each"
                        messageExpression: "\"'\" + self + \"' mixes IPv4 and IPv6: use one range per family\""
                      # CEL cannot order IPv6 addresses. The controller reports a reversed IPv6 range in the Ready
                      # condition.
                      - rule: >-
                          !self.contains('-') || self.contains(':') || !isIP(self.split('-')[0].trim()) || !isIP(self.split('-')[1].trim())
                          || int(self.split('-')[0].trim().split('.')[0]) * 16777216 + int(self.split('-')[0].trim().split('.')[1]) * 65536 + int(self.split('-')[0].trim().split('.')[2]) * 256 + int(self.split('-')[0].trim().split('.')[3]) * 1
                          <= int(self.split('-')[1].trim().split('.')[0]) * 16777216 + int(self.split('-')[1].trim().split('.')[1]) * 65536 + int(self.split('-')[1].trim().split('.')[2]) * 256 + int(self.split('-')[1].trim().split('.')[3]) * 1
                        message: "must not end before it begins: swap the two addresses"
                        messageExpression: "\"'\" + self + \"' ends before it begins: swap the two addresses\""
                      - rule: >-
                          self.contains('-')
                          ? (!isIP(self.split('-')[0].trim()) || !isIP(self.split('-')[1].trim())
                          || (ip(self.split('-')[0].trim()).isGlobalUnicast() && ip(self.split('-')[1].trim()).isGlobalUnicast()))
                          : (!isCIDR(self) || cidr(self).ip().isGlobalUnicast())
                        message: "must not contain link-local, multicast, loopback or unspecified addresses"
                        messageExpression: "\"'\" + self + \"' must not contain link-local, multicast, loopback or unspecified addresses\""
                dhcp:
                  type: object
                  # Otherwise, server-side apply turns a change to {} into null, which the API server rejects.
                  x-kubernetes-map-type: atomic
                  description: >-
                    If set, even to {}, the pool leases its IPv4 addresses from the network's DHCP server, each under a
                    MAC of its own. Cannot be combined with bgp or with IPv4 addresses.
                  properties:
                    maxLeases:
                      type: integer
                      description: >-
                        Maximum number of leases, so that Services cannot exhaust the server's range. Lowering it takes
                        no address away.
                      format: int32
                      default: 16
                      minimum: 1
                      maximum: 256
                    clusterName:
                      type: string
                      description: >-
                        Text from which the MACs are derived. Defaults to the UID of the namespace kube-system. Set it
                        so that the server's reservations survive a rebuilt cluster. Changing it changes every MAC, and
                        so every address.
                      minLength: 1
                      maxLength: 253
                dynamicIPv6:
                  type: object
                  description: >-
                    IPv6 addresses in the /64 that the router advertises to the nodes. When that prefix changes, each
                    Service moves to the same suffix in the new one. Cannot be combined with bgp.
                  required: [suffixes]
                  properties:
                    suffixes:
                      type: array
                      description: >-
                        The last 64 bits of the addresses, as ranges (::1:0-::1:ff) or CIDRs (::1:0/120). A Service can
                        request one with the annotation berth.dev/ips.
                      minItems: 1
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        maxLength: 90
                        x-kubernetes-validations:
                          # The controller reports other errors in the Ready condition.
                          - rule: "self.contains(':') && !self.trim().matches('^[1-9a-fA-F]')"
                            message: "must be a range of IPv6 suffixes such as ::1:0-::1:ff, without the prefix"
                            messageExpression: >-
                              "'" + self.trim() + "' is not a range of IPv6 suffixes: leave out the prefix, as in ::1:0-::1:ff"
                    within:
                      type: string
                      description: >-
                        The pool uses only prefixes inside this CIDR. The default excludes unique local addresses. Narrow
                        it to your provider's block to limit what a forged router advertisement can do.
                      default: "2000::/3"
                      maxLength: 64
                      x-kubernetes-validations:
                        - rule: "isCIDR(self.trim()) && self.contains(':') && cidr(self.trim()).prefixLength() <= 64"
                          message: "must be an IPv6 CIDR of length 64 or less, such as 2001:db8::/32"
                          messageExpression: >-
                            "'" + self.trim() + "' is not an IPv6 CIDR of length 64 or less, such as 2001:db8::/32"
                excluded:
                  type: array
                  description: >-
                    Addresses in the pool that are never allocated. Same syntax as addresses. With dynamicIPv6, it can
                    also list suffixes. With dhcp, a lease for such an address is declined.
                  maxItems: 1024
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    maxLength: 90
                    x-kubernetes-validations:
                      # Entries with several ranges, quotes or similar pass this rule. The controller parses them and
                      # reports errors in the Ready condition.
                      - rule: >-
                          self.trim().matches('[^0-9a-zA-Z:.%/ -]|[0-9a-fA-F] +[0-9a-fA-F]') || (self.contains('-')
                          ? (self.indexOf('-') == self.lastIndexOf('-') && isIP(self.split('-')[0].trim())
                          && (isIP(self.split('-')[1].trim()) || self.split('-')[1].trim().matches('^[0-9a-fA-F]{1,4}$')))
                          : (isCIDR(self.trim()) || isIP(self.trim())))
                        message: "must be a CIDR such as 10.0.0.16/28 or a range such as 10.0.0.200-10.0.0.220"
                        messageExpression: >-
                          "'" + self.trim() + "' is neither a CIDR such as 10.0.0.16/28 nor a range such as 10.0.0.200-10.0.0.220"
                          + (self.contains('%') ? ": zones are not allowed" : "")
                          + (self.startsWith('::ffff:') ? ": use dotted decimal for IPv4" : "")
                      # `in [x]` means `== x`. Kubernetes 1.31 cannot bound the cost of comparing two addresses with ==,
                      # and would reject the CRD.
                      - rule: "!isCIDR(self) || cidr(self) in [cidr(self).masked()]"
                        message: "must not have host bits set: use the network address before the '/'"
                        messageExpression: >-
                          "'" + self + "' has host bits set: use the network address before the '/', or /"
                          + (self.contains(':') ? "128" : "32") + " for a single address"
                      - rule: >-
                          !self.contains('-') || !isIP(self.split('-')[0].trim()) || !isIP(self.split('-')[1].trim())
                          || ip(self.split('-')[0].trim()).family() == ip(self.split('-')[1].trim()).family()
                        message: "must not mix IPv4 and IPv6: use a separate range for each"
                        messageExpression: "\"'\" + self + \"' mixes IPv4 and IPv6: use one range per family\""
                      # CEL cannot order IPv6 addresses. The controller reports a reversed IPv6 range in the Ready
                      # condition.
                      - rule: >-
                          !self.contains('-') || self.contains(':') || !isIP(self.split('-')[0].trim()) || !isIP(self.split('-')[1].trim())
                          || int(self.split('-')[0].trim().split('.')[0]) * 16777216 + int(self.split('-')[0].trim().split('.')[1]) * 65536 + int(self.split('-')[0].trim().split('.')[2]) * 256 + int(self.split('-')[0].trim().split('.')[3]) * 1
                          <= int(self.split('-')[1].trim().split('.')[0]) * 16777216 + int(self.split('-')[1].trim().split('.')[1]) * 65536 + int(self.split('-')[1].trim().split('.')[2]) * 256 + int(self.split('-')[1].trim().split('.')[3]) * 1
                        message: "must not end before it begins: swap the two addresses"
                        messageExpression: "\"'\" + self + \"' ends before it begins: swap the two addresses\""
                autoAssign:
                  type: boolean
                  description: >-
                    If false, only Services that request this pool (annotation berth.dev/pool) or one of its addresses
                    (berth.dev/ips) are assigned an address from it.
                  default: true
                avoidBuggyIPs:
                  type: boolean
                  description: If true, skips IPv4 addresses ending in .0 or .255, which some old equipment rejects.
                  default: false
                priority:
                  type: integer
                  description: >-
                    Order in which pools are tried: lowest value first, unset last. If several pools contain an address,
                    only the first can assign it. Ties are broken by three rules, in order. A pool with autoAssign false
                    comes before a larger pool that contains it. A pool restricted to certain namespaces or Services
                    comes before an unrestricted pool. The rest are sorted by name.
                  format: int32
                  minimum: 1
                namespaces:
                  type: array
                  description: >-
                    Namespaces whose Services may use the pool, in addition to those matching namespaceSelector. If
                    neither is set, all namespaces may use it.
                  maxItems: 1024
                  x-kubernetes-list-type: atomic
                  items: { type: string, minLength: 1, maxLength: 63 }
                namespaceSelector:
                  type: object
                  description: Selects the namespaces whose Services may use the pool, in addition to those listed in namespaces.
                  x-kubernetes-map-type: atomic
                  properties:
                    matchLabels:
                      type: object
                      description: Labels that an object must have. All of matchLabels and matchExpressions must match.
                      maxProperties: 128
                      additionalProperties: { type: string, maxLength: 63 }
                    matchExpressions:
                      type: array
                      description: Label selector requirements. All of them must match.
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [key, operator]
                        properties:
                          key:
                            type: string
                            description: Label key that the requirement applies to.
                            minLength: 1
                            maxLength: 317
                          operator:
                            type: string
                            description: Relationship of the key to the values. One of In, NotIn, Exists or DoesNotExist.
                            enum: [In, NotIn, Exists, DoesNotExist]
                          values:
                            type: array
                            description: Label values. Must be non-empty for In and NotIn, and empty for Exists and DoesNotExist.
                            maxItems: 256
                            x-kubernetes-list-type: atomic
                            items: { type: string, maxLength: 63 }
                        x-kubernetes-validations:
                          - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                            message: values must be non-empty for In and NotIn, and empty for Exists and DoesNotExist
                serviceSelector:
                  type: object
                  description: Selects the Services that may use the pool. Their namespace must also be allowed.
                  x-kubernetes-map-type: atomic
                  properties:
                    matchLabels:
                      type: object
                      description: Labels that an object must have. All of matchLabels and matchExpressions must match.
                      maxProperties: 128
                      additionalProperties: { type: string, maxLength: 63 }
                    matchExpressions:
                      type: array
                      description: Label selector requirements. All of them must match.
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [key, operator]
                        properties:
                          key:
                            type: string
                            description: Label key that the requirement applies to.
                            minLength: 1
                            maxLength: 317
                          operator:
                            type: string
                            description: Relationship of the key to the values. One of In, NotIn, Exists or DoesNotExist.
                            enum: [In, NotIn, Exists, DoesNotExist]
                          values:
                            type: array
                            description: Label values. Must be non-empty for In and NotIn, and empty for Exists and DoesNotExist.
                            maxItems: 256
                            x-kubernetes-list-type: atomic
                            items: { type: string, maxLength: 63 }
                        x-kubernetes-validations:
                          - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                            message: values must be non-empty for In and NotIn, and empty for Exists and DoesNotExist
                quota:
                  type: integer
                  description: Maximum addresses from this pool per namespace. An address shared by Services counts once.
                  format: int32
                  minimum: 1
                sharing:
                  type: string
                  description: >-
                    Whether Services that share an address (annotation berth.dev/sharing-key) must be in one namespace
                    (SameNamespace) or not (AcrossNamespaces).
                  enum: [SameNamespace, AcrossNamespaces]
                  default: SameNamespace
                l2:
                  type: object
                  description: >-
                    Controls which nodes and interfaces announce the addresses. By default, any node with an interface
                    in the address's subnet may announce it.
                  properties:
                    interfaces:
                      type: array
                      description: >-
                        Names or globs of the interfaces to announce on (eth0, en*). Defaults to the interface whose
                        connected subnet contains the address.
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        minLength: 1
                        maxLength: 32
                        x-kubernetes-validations:
                          - rule: "!self.contains('/') && !self.trim().contains(' ')"
                            message: "must be an interface name or glob such as eth0 or en*"
                            messageExpression: "\"'\" + self + \"' is not an interface name or glob such as eth0 or en*\""
                    nodeSelector:
                      type: object
                      description: Selects the nodes that may announce. Defaults to all nodes.
                      x-kubernetes-map-type: atomic
                      properties:
                        matchLabels:
                          type: object
                          description: Labels that an object must have. All of matchLabels and matchExpressions must match.
                          maxProperties: 128
                          additionalProperties: { type: string, maxLength: 63 }
                        matchExpressions:
                          type: array
                          description: Label selector requirements. All of them must match.
                          maxItems: 64
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            required: [key, operator]
                            properties:
                              key:
                                type: string
                                description: Label key that the requirement applies to.
                                minLength: 1
                                maxLength: 317
                              operator:
                                type: string
                                description: Relationship of the key to the values. One of In, NotIn, Exists or DoesNotExist.
                                enum: [In, NotIn, Exists, DoesNotExist]
                              values:
                                type: array
                                description: Label values. Must be non-empty for In and NotIn, and empty for Exists and DoesNotExist.
                                maxItems: 256
                                x-kubernetes-list-type: atomic
                                items: { type: string, maxLength: 63 }
                            x-kubernetes-validations:
                              - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                                message: values must be non-empty for In and NotIn, and empty for Exists and DoesNotExist
                    preferred:
                      type: array
                      description: >-
                        Node selectors, each with a weight. A node scores the sum of the weights whose selectors match
                        it. An address moves to the highest-scoring node once that node has been able to announce it for
                        30 seconds without interruption. Each such move doubles this delay for that address, up to one
                        hour. The delay returns to 30 seconds after two hours without such a move.
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [weight, selector]
                        properties:
                          weight:
                            type: integer
                            description: Weight added to each node that matches the selector, from 1 to 100.
                            minimum: 1
                            maximum: 100
                          selector:
                            type: object
                            description: Selects the nodes that the weight applies to. Must not be empty.
                            x-kubernetes-map-type: atomic
                            properties:
                              matchLabels:
                                type: object
                                description: Labels that an object must have. All of matchLabels and matchExpressions must match.
                                maxProperties: 128
                                additionalProperties: { type: string, maxLength: 63 }
                              matchExpressions:
                                type: array
                                description: Label selector requirements. All of them must match.
                                maxItems: 64
                                x-kubernetes-list-type: atomic
                                items:
                                  type: object
                                  required: [key, operator]
                                  properties:
                                    key:
                                      type: string
                                      description: Label key that the requirement applies to.
                                      minLength: 1
                                      maxLength: 317
                                    operator:
                                      type: string
                                      description: Relationship of the key to the values. One of In, NotIn, Exists or DoesNotExist.
                                      enum: [In, NotIn, Exists, DoesNotExist]
                                    values:
                                      type: array
                                      description: >-
                                        Label values. Must be non-empty for In and NotIn, and empty for Exists and
                                        DoesNotExist.
                                      maxItems: 256
                                      x-kubernetes-list-type: atomic
                                      items: { type: string, maxLength: 63 }
                                  x-kubernetes-validations:
                                    - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                                      message: values must be non-empty for In and NotIn, and empty for Exists and DoesNotExist
                            x-kubernetes-validations:
                              - rule: "(has(self.matchLabels) && self.matchLabels.size() > 0) || (has(self.matchExpressions) && self.matchExpressions.size() > 0)"
                                message: "must specify matchLabels or matchExpressions: an empty selector matches all nodes, so it prefers none"
                bgp:
                  type: object
                  # Otherwise, server-side apply turns a change to {} into null, which the API server rejects.
                  x-kubernetes-map-type: atomic
                  description: >-
                    If set, even to {}, the nodes announce the addresses by BGP instead of ARP and NDP. To use both, set
                    l2 too.
                  properties:
                    peers:
                      type: array
                      description: >-
                        Names of the BGPPeers that get the routes. Defaults to all BGPPeers. With an empty list, Berth
                        announces no routes, so that another program such as Calico can.
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items: { type: string, minLength: 1, maxLength: 253 }
                    routes:
                      type: array
                      description: >-
                        The routes to announce for each address. Defaults to one host route from all nodes. If several entries
                        give the same prefix, it gets all their communities and the highest of each other value.
                      maxItems: 16
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        properties:
                          peers:
                            type: array
                            description: Names of the BGPPeers that get this route. Defaults to all of bgp.peers.
                            minItems: 1
                            maxItems: 64
                            x-kubernetes-list-type: atomic
                            items: { type: string, minLength: 1, maxLength: 253 }
                          nodeSelector:
                            type: object
                            description: Selects the nodes that announce this route. Defaults to all nodes.
                            x-kubernetes-map-type: atomic
                            properties:
                              matchLabels:
                                type: object
                                description: Labels that an object must have. All of matchLabels and matchExpressions must match.
                                maxProperties: 128
                                additionalProperties: { type: string, maxLength: 63 }
                              matchExpressions:
                                type: array
                                description: Label selector requirements. All of them must match.
                                maxItems: 64
                                x-kubernetes-list-type: atomic
                                items:
                                  type: object
                                  required: [key, operator]
                                  properties:
                                    key:
                                      type: string
                                      description: Label key that the requirement applies to.
                                      minLength: 1
                                      maxLength: 317
                                    operator:
                                      type: string
                                      description: Relationship of the key to the values. One of In, NotIn, Exists or DoesNotExist.
                                      enum: [In, NotIn, Exists, DoesNotExist]
                                    values:
                                      type: array
                                      description: Label values. Must be non-empty for In and NotIn, and empty for Exists and DoesNotExist.
                                      maxItems: 256
                                      x-kubernetes-list-type: atomic
                                      items: { type: string, maxLength: 63 }
                                  x-kubernetes-validations:
                                    - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                                      message: values must be non-empty for In and NotIn, and empty for Exists and DoesNotExist
                          prefixLength:
                            type: object
                            description: >-
                              Announces an aggregate of this length instead of a host route, except for Services with
                              externalTrafficPolicy Local. The pool must consist of whole prefixes of this length.
                            properties:
                              ipv4: { type: integer, format: int32, minimum: 1, maximum: 32, description: Defaults to 32. }
                              ipv6: { type: integer, format: int32, minimum: 1, maximum: 128, description: Defaults to 128. }
                          communities:
                            type: array
                            description: >-
                              Standard (64512:100), large (64512:1:2) or well-known communities (no-export, no-advertise,
                              no-export-subconfed, no-peer, blackhole, graceful-shutdown).
                            maxItems: 16
                            x-kubernetes-list-type: atomic
                            items:
                              type: string
                              maxLength: 64
                              x-kubernetes-validations:
                                - rule: >-
                                    self.trim().lowerAscii().replace('_', '-') in ['no-export', 'no-advertise', 'no-export-subconfed',
                                    'local-as', 'no-peer', 'blackhole', 'graceful-shutdown']
                                    || self.trim().matches('^([0-5]?[0-9]{1,4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]):([0-5]?[0-9]{1,4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])$')
                                    || self.trim().matches('^(large:)?[0-9]{1,10}:[0-9]{1,10}:[0-9]{1,10}$')
                                  message: "must be a community such as 64512:100, 64512:1:2 or no-export"
                                  messageExpression: >-
                                    "'" + self + "' is not a community: use two numbers up to 65535 (64512:100), three numbers
                                    (64512:1:2), or a name such as no-export"
                          localPreference:
                            type: integer
                            description: LOCAL_PREF, which is sent only on iBGP sessions. Defaults to 100.
                            format: int64
                            minimum: 0
                            maximum: 4294967295
                          med:
                            type: integer
                            description: MULTI_EXIT_DISC. Routers prefer the route with the lowest value.
                            format: int64
                            minimum: 0
                            maximum: 4294967295
                          prepend:
                            type: integer
                            description: Additional copies of localASN in the AS path, on eBGP sessions. Routers prefer shorter paths.
                            format: int32
                            minimum: 0
                            maximum: 32
            status:
              type: object
              description: >-
                Observed state of the pool, written by the controller. The condition types are Ready, Mode, IPv6Prefix,
                Retained and Quarantined. The reason of Mode is Layer2, BGP, Layer2AndBGP or AllocateOnly.
              # Without this default, tools that wait for readiness, such as Flux, treat a pool with no status as ready.
              default: { observedGeneration: -1 }
              properties:
                observedGeneration:
                  type: integer
                  description: The metadata.generation that this status is based on, or -1 until the controller has processed the pool.
                  format: int64
                addresses:
                  type: string
                  description: >-
                    The pool's addresses as one normalised string, for display by kubectl get. With spec.dhcp, it lists
                    the leased addresses.
                  maxLength: 96000
                ipv6Prefix:
                  type: string
                  description: >-
                    The /64 that spec.dynamicIPv6 currently uses. It stays when the router stops advertising it, until
                    there is a successor.
                  maxLength: 64
                totalIPv4:
                  type: integer
                  description: >-
                    Number of allocatable IPv4 addresses, or spec.dhcp.maxLeases. Does not count excluded addresses,
                    reserved ones such as Node addresses, or those that belong to another pool. All counts are capped at
                    9007199254740991 (2^53 - 1).
                  format: int64
                totalIPv6:
                  type: integer
                  description: >-
                    Number of allocatable IPv6 addresses. Does not count excluded addresses, reserved ones such as Node
                    addresses, or those that belong to another pool. All counts are capped at 9007199254740991 (2^53 -
                    1).
                  format: int64
                assignedIPv4:
                  type: integer
                  description: Number of IPv4 VirtualIPs from this pool, including those still being released.
                  format: int64
                assignedIPv6:
                  type: integer
                  description: Number of IPv6 VirtualIPs from this pool, including those still being released.
                  format: int64
                availableIPv4:
                  type: integer
                  description: Number of IPv4 addresses currently available for allocation.
                  format: int64
                availableIPv6:
                  type: integer
                  description: Number of IPv6 addresses currently available for allocation.
                  format: int64
                lastValidSpec:
                  type: object
                  description: Last valid spec, which stays in effect while the current spec is invalid. Only set during that time.
                  x-kubernetes-preserve-unknown-fields: true
                  x-kubernetes-map-type: atomic
                conditions:
                  type: array
                  description: Latest observations of the object's state, one per condition type.
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, reason, message, lastTransitionTime]
                    properties:
                      type:
                        type: string
                        description: Type of the condition, in CamelCase.
                        maxLength: 316
                      status:
                        type: string
                        description: Status of the condition. One of True, False or Unknown.
                        enum: ["True", "False", "Unknown"]
                      reason:
                        type: string
                        description: Machine-readable reason for the current status, in CamelCase.
                        maxLength: 1024
                      message:
                        type: string
                        description: Human-readable details about the current status.
                        maxLength: 32768
                      lastTransitionTime:
                        type: string
                        description: Time at which the condition last changed from one status to another.
                        format: date-time
                      observedGeneration:
                        type: integer
                        description: The metadata.generation that the condition is based on.
                        format: int64
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: virtualips.berth.dev
spec:
  group: berth.dev
  scope: Cluster
  names:
    kind: VirtualIP
    listKind: VirtualIPList
    plural: virtualips
    singular: virtualip
    shortNames: [vip]
    categories: [berth]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      # Columns with priority 1 appear only with -o wide. NAME is the address, for IPv6 in its expanded form.
      additionalPrinterColumns:
        - { name: POOL, type: string, jsonPath: .spec.pool }
        - { name: SERVICES, type: string, jsonPath: .spec.usedBy }
        - { name: ANNOUNCED, type: string, jsonPath: '.status.conditions[?(@.type=="Announced")].status' }
        - { name: NODE, type: string, jsonPath: .status.holder.node }
        - { name: SINCE, type: date, jsonPath: .status.holder.since }
        - { name: REASON, type: string, jsonPath: '.status.conditions[?(@.type=="Announced")].reason' }
        - { name: ADDRESS, type: string, priority: 1, jsonPath: .spec.address }
        - { name: INTERFACE, type: string, priority: 1, jsonPath: .status.holder.interface }
        - { name: MAC, type: string, priority: 1, jsonPath: .status.holder.mac }
        - { name: EPOCH, type: integer, priority: 1, jsonPath: .status.holder.epoch }
        - { name: LAST MOVE, type: string, priority: 1, jsonPath: .status.holder.reason }
        - { name: BGP NODES, type: string, priority: 1, jsonPath: .status.bgp.nodes }
        - { name: DHCP MAC, type: string, priority: 1, jsonPath: .spec.dhcp.mac }
        - { name: DHCP SERVER, type: string, priority: 1, jsonPath: .spec.dhcp.server }
        # A column of type date shows an age, and <invalid> for a time in the future.
        - { name: LEASE END, type: string, priority: 1, jsonPath: .status.dhcp.leaseEnd }
      schema:
        openAPIV3Schema:
          type: object
          description: >-
            VirtualIP is one allocated IP address. The controller creates it, and the speaker on one node (the holder)
            announces it. It is named after the address, so the API server prevents duplicate allocations. You do not
            need to create VirtualIPs yourself.
          required: [spec]
          x-kubernetes-validations:
            # `in [x]` means `== x`. Kubernetes 1.31 cannot bound the cost of comparing two addresses with ==, and would
            # reject the CRD.
            - rule: >-
                !isIP(self.spec.address) || (self.spec.address.contains(':')
                ? (self.metadata.name.matches('^([0-9a-f]{4}-){7}[0-9a-f]{4}$') && ip(self.metadata.name.replace('-', ':')) in [ip(self.spec.address)])
                : self.metadata.name == self.spec.address)
              message: "metadata.name must match spec.address"
              messageExpression: >-
                "metadata.name '" + self.metadata.name + "' must match spec.address " + self.spec.address
                + ": for IPv6, use the fully expanded address with '-' for ':' (fd99-0000-0000-0000-0000-0000-0000-0001)"
            # The API server enforces these two election rules. They are at the root because `status: null` would bypass
            # rules placed under status.
            - rule: "!has(oldSelf.status) || !has(oldSelf.status.holder) || (has(self.status) && has(self.status.holder))"
              message: "status.holder cannot be removed once set: to release the address, set node to \"\" with a higher epoch"
            - rule: >-
                !has(oldSelf.status) || !has(oldSelf.status.holder) || !has(self.status) || !has(self.status.holder)
                || self.status.holder.epoch > oldSelf.status.holder.epoch
                || (self.status.holder.epoch == oldSelf.status.holder.epoch && self.status.holder.node == oldSelf.status.holder.node)
              message: "status.holder can only change with a higher epoch: the object has been modified, read it again and retry"
          properties:
            apiVersion:
              type: string
              description: Versioned schema of this representation of the object.
            kind:
              type: string
              description: REST resource that this object represents.
            metadata: { type: object }
            spec:
              type: object
              description: Describes the address, the Services that use it, and which nodes may announce it. Written by the controller.
              required: [address, pool, services]
              x-kubernetes-validations:
                # The controller has no other source for inUseBefore, so it could not undo another client's change.
                # Removal is allowed because an older controller that does not know the field writes the spec without
                # it.
                - rule: "!has(self.inUseBefore) || (has(oldSelf.inUseBefore) && self.inUseBefore == oldSelf.inUseBefore)"
                  message: "inUseBefore cannot be added or changed after creation"
              properties:
                address:
                  type: string
                  description: IP address in canonical form (RFC 5952 for IPv6). Immutable.
                  maxLength: 45
                  x-kubernetes-validations:
                    - rule: isIP(self)
                      message: "must be a valid IP address"
                      messageExpression: >-
                        "'" + self + "' is not an IP address" + (self.contains('%') ? ": zones are not allowed" : "")
                        + (self.startsWith('::ffff:') ? ": use dotted decimal for IPv4" : "")
                    - rule: "!isIP(self) || ip.isCanonical(self)"
                      message: "must be in canonical form (RFC 5952)"
                      messageExpression: "\"'\" + self + \"' is not canonical: use lower case, no leading zeroes, and '::' for the longest run of zero groups (RFC 5952)\""
                    - rule: "!isIP(self) || (ip(self).isGlobalUnicast() && !(self in ['255.255.255.255']))"
                      message: "must not be a link-local, multicast, loopback or unspecified address"
                      messageExpression: "\"'\" + self + \"' must not be a link-local, multicast, loopback or unspecified address\""
                    - rule: self == oldSelf
                      message: "field is immutable"
                      messageExpression: "\"field is immutable (was \" + oldSelf + \"): delete the VirtualIP and let the controller create a new one\""
                pool:
                  type: string
                  description: Name of the IPPool that the address was allocated from.
                  maxLength: 253
                usedBy:
                  type: string
                  description: spec.services as a comma-separated list of namespace/name, for display by kubectl get.
                  maxLength: 32768
                services:
                  type: array
                  description: Services that the address is assigned to. Empty while the address is being released or is quarantined.
                  maxItems: 256
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    required: [namespace, name, uid, externalTrafficPolicy, ports]
                    properties:
                      namespace:
                        type: string
                        description: Namespace of the Service.
                        minLength: 1
                        maxLength: 63
                      name:
                        type: string
                        description: Name of the Service.
                        minLength: 1
                        maxLength: 63
                      uid:
                        type: string
                        description: UID of the Service.
                        minLength: 1
                        maxLength: 128
                      externalTrafficPolicy:
                        type: string
                        description: The Service's spec.externalTrafficPolicy, either Cluster or Local.
                        enum: [Cluster, Local]
                      ports:
                        type: array
                        description: Ports that the Service exposes on this address.
                        x-kubernetes-list-type: atomic
                        items:
                          type: object
                          required: [protocol, port]
                          properties:
                            name:
                              type: string
                              description: Name of the port in the Service. Omitted for an unnamed port.
                              maxLength: 63
                            protocol:
                              type: string
                              description: Protocol of the port. One of TCP, UDP or SCTP.
                              enum: [TCP, UDP, SCTP]
                            port:
                              type: integer
                              description: Port number.
                              minimum: 1
                              maximum: 65535
                      renumber:
                        type: string
                        description: Value of the Service's berth.dev/renumber annotation when it was assigned this address.
                        maxLength: 63
                      sourceRanges:
                        type: array
                        description: The first 256 of the Service's spec.loadBalancerSourceRanges, which also restrict replies to ping.
                        maxItems: 256
                        x-kubernetes-list-type: atomic
                        items: { type: string }
                sharingKey:
                  type: string
                  description: >-
                    Value of the berth.dev/sharing-key annotation that the Services have in common. If unset, the
                    address cannot be shared.
                  maxLength: 253
                quarantine:
                  type: object
                  description: >-
                    Set while the address is withheld from allocation because a host outside the cluster uses it. A
                    quarantined address has no Services.
                  required: [until]
                  properties:
                    until:
                      type: string
                      description: Time at which the quarantine expires.
                      format: date-time
                    times:
                      type: integer
                      description: Number of consecutive times that the address has been quarantined.
                      minimum: 1
                    mac:
                      type: string
                      description: MAC address of the host that uses the address.
                      maxLength: 17
                inUseBefore:
                  type: boolean
                  description: >-
                    True if the address was already in use when this object was created: either its previous VirtualIP
                    was deleted while assigned to a Service, or another load balancer assigned it. If a host outside the
                    cluster replies for the address, the conflict is reported and the Service keeps the address. Can
                    only be set at creation.
                dhcp:
                  type: object
                  description: Set if the address is leased from a DHCP server.
                  required: [mac]
                  properties:
                    mac:
                      type: string
                      description: >-
                        MAC address under which the address is leased. Use it for a reservation on the server. ARP
                        replies carry the holder's MAC instead.
                      pattern: "^[0-9a-f]{2}(:[0-9a-f]{2}){5}$"
                      maxLength: 17
                    server:
                      type: string
                      description: IP address of the DHCP server.
                      maxLength: 15
                l2:
                  type: object
                  description: >-
                    Controls which nodes and interfaces announce the address. Copied from the IPPool. By default, any
                    node with an interface in the address's subnet may announce it.
                  properties:
                    interfaces:
                      type: array
                      description: >-
                        Names or globs of the interfaces to announce on (eth0, en*). Defaults to the interface whose
                        connected subnet contains the address.
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        minLength: 1
                        maxLength: 32
                        x-kubernetes-validations:
                          - rule: "!self.contains('/') && !self.trim().contains(' ')"
                            message: "must be an interface name or glob such as eth0 or en*"
                            messageExpression: "\"'\" + self + \"' is not an interface name or glob such as eth0 or en*\""
                    nodeSelector:
                      type: object
                      description: Selects the nodes that may announce. Defaults to all nodes.
                      x-kubernetes-map-type: atomic
                      properties:
                        matchLabels:
                          type: object
                          description: Labels that an object must have. All of matchLabels and matchExpressions must match.
                          maxProperties: 128
                          additionalProperties: { type: string, maxLength: 63 }
                        matchExpressions:
                          type: array
                          description: Label selector requirements. All of them must match.
                          maxItems: 64
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            required: [key, operator]
                            properties:
                              key:
                                type: string
                                description: Label key that the requirement applies to.
                                minLength: 1
                                maxLength: 317
                              operator:
                                type: string
                                description: Relationship of the key to the values. One of In, NotIn, Exists or DoesNotExist.
                                enum: [In, NotIn, Exists, DoesNotExist]
                              values:
                                type: array
                                description: Label values. Must be non-empty for In and NotIn, and empty for Exists and DoesNotExist.
                                maxItems: 256
                                x-kubernetes-list-type: atomic
                                items: { type: string, maxLength: 63 }
                            x-kubernetes-validations:
                              - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                                message: values must be non-empty for In and NotIn, and empty for Exists and DoesNotExist
                    preferred:
                      type: array
                      description: >-
                        Node selectors, each with a weight. A node scores the sum of the weights whose selectors match
                        it. An address moves to the highest-scoring node once that node has been able to announce it for
                        30 seconds without interruption. Each such move doubles this delay for that address, up to one
                        hour. The delay returns to 30 seconds after two hours without such a move.
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [weight, selector]
                        properties:
                          weight:
                            type: integer
                            description: Weight added to each node that matches the selector, from 1 to 100.
                            minimum: 1
                            maximum: 100
                          selector:
                            type: object
                            description: Selects the nodes that the weight applies to. Must not be empty.
                            x-kubernetes-map-type: atomic
                            properties:
                              matchLabels:
                                type: object
                                description: Labels that an object must have. All of matchLabels and matchExpressions must match.
                                maxProperties: 128
                                additionalProperties: { type: string, maxLength: 63 }
                              matchExpressions:
                                type: array
                                description: Label selector requirements. All of them must match.
                                maxItems: 64
                                x-kubernetes-list-type: atomic
                                items:
                                  type: object
                                  required: [key, operator]
                                  properties:
                                    key:
                                      type: string
                                      description: Label key that the requirement applies to.
                                      minLength: 1
                                      maxLength: 317
                                    operator:
                                      type: string
                                      description: Relationship of the key to the values. One of In, NotIn, Exists or DoesNotExist.
                                      enum: [In, NotIn, Exists, DoesNotExist]
                                    values:
                                      type: array
                                      description: >-
                                        Label values. Must be non-empty for In and NotIn, and empty for Exists and
                                        DoesNotExist.
                                      maxItems: 256
                                      x-kubernetes-list-type: atomic
                                      items: { type: string, maxLength: 63 }
                                  x-kubernetes-validations:
                                    - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                                      message: values must be non-empty for In and NotIn, and empty for Exists and DoesNotExist
                            x-kubernetes-validations:
                              - rule: "(has(self.matchLabels) && self.matchLabels.size() > 0) || (has(self.matchExpressions) && self.matchExpressions.size() > 0)"
                                message: "must specify matchLabels or matchExpressions: an empty selector matches all nodes, so it prefers none"
                bgp:
                  type: object
                  description: >-
                    Set if the address is announced by BGP. Copied from the IPPool. If the pool uses only BGP,
                    l2.nodeSelector matches no node.
                  properties:
                    peers:
                      type: array
                      description: >-
                        Names of the BGPPeers that get the routes. Defaults to all BGPPeers. With an empty list, Berth
                        announces no routes, so that another program such as Calico can.
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items: { type: string, minLength: 1, maxLength: 253 }
                    routes:
                      type: array
                      description: >-
                        The routes to announce for each address. Defaults to one host route from all nodes. If several entries
                        give the same prefix, it gets all their communities and the highest of each other value.
                      maxItems: 16
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        properties:
                          peers:
                            type: array
                            description: Names of the BGPPeers that get this route. Defaults to all of bgp.peers.
                            minItems: 1
                            maxItems: 64
                            x-kubernetes-list-type: atomic
                            items: { type: string, minLength: 1, maxLength: 253 }
                          nodeSelector:
                            type: object
                            description: Selects the nodes that announce this route. Defaults to all nodes.
                            x-kubernetes-map-type: atomic
                            properties:
                              matchLabels:
                                type: object
                                description: Labels that an object must have. All of matchLabels and matchExpressions must match.
                                maxProperties: 128
                                additionalProperties: { type: string, maxLength: 63 }
                              matchExpressions:
                                type: array
                                description: Label selector requirements. All of them must match.
                                maxItems: 64
                                x-kubernetes-list-type: atomic
                                items:
                                  type: object
                                  required: [key, operator]
                                  properties:
                                    key:
                                      type: string
                                      description: Label key that the requirement applies to.
                                      minLength: 1
                                      maxLength: 317
                                    operator:
                                      type: string
                                      description: Relationship of the key to the values. One of In, NotIn, Exists or DoesNotExist.
                                      enum: [In, NotIn, Exists, DoesNotExist]
                                    values:
                                      type: array
                                      description: Label values. Must be non-empty for In and NotIn, and empty for Exists and DoesNotExist.
                                      maxItems: 256
                                      x-kubernetes-list-type: atomic
                                      items: { type: string, maxLength: 63 }
                                  x-kubernetes-validations:
                                    - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                                      message: values must be non-empty for In and NotIn, and empty for Exists and DoesNotExist
                          prefixLength:
                            type: object
                            description: >-
                              Announces an aggregate of this length instead of a host route, except for Services with
                              externalTrafficPolicy Local. The pool must consist of whole prefixes of this length.
                            properties:
                              ipv4: { type: integer, format: int32, minimum: 1, maximum: 32, description: Defaults to 32. }
                              ipv6: { type: integer, format: int32, minimum: 1, maximum: 128, description: Defaults to 128. }
                          communities:
                            type: array
                            description: >-
                              Standard (64512:100), large (64512:1:2) or well-known communities (no-export, no-advertise,
                              no-export-subconfed, no-peer, blackhole, graceful-shutdown).
                            maxItems: 16
                            x-kubernetes-list-type: atomic
                            items:
                              type: string
                              maxLength: 64
                          localPreference:
                            type: integer
                            description: LOCAL_PREF, which is sent only on iBGP sessions. Defaults to 100.
                            format: int64
                            minimum: 0
                            maximum: 4294967295
                          med:
                            type: integer
                            description: MULTI_EXIT_DISC. Routers prefer the route with the lowest value.
                            format: int64
                            minimum: 0
                            maximum: 4294967295
                          prepend:
                            type: integer
                            description: Additional copies of localASN in the AS path, on eBGP sessions. Routers prefer shorter paths.
                            format: int32
                            minimum: 0
                            maximum: 32
            status:
              type: object
              description: >-
                Observed state of the address. The speakers write the holder and the Announced, Conflict and Unreachable
                conditions. The controller writes bgp, dhcp, the InPool and Leased conditions, and Announced if the address
                uses only BGP or its holder has died.
              properties:
                dhcp:
                  type: object
                  description: State of the DHCP lease. Absent unless spec.dhcp is set.
                  properties:
                    leaseEnd:
                      type: string
                      description: Time at which the lease ends unless it is renewed, by the clock of the node that renewed it.
                      maxLength: 64
                    leaseSeconds:
                      type: integer
                      description: Length of the lease.
                      format: int64
                    node:
                      type: string
                      description: Name of the node that renews the lease. It need not be the holder.
                      maxLength: 253
                    interface:
                      type: string
                      description: Network interface on which that node renews the lease.
                      maxLength: 32
                bgp:
                  type: object
                  description: State of the address in BGP. Absent unless a node announces a route to it.
                  properties:
                    nodes:
                      type: string
                      description: >-
                        Nodes that announce a route to the address, as one string for display by kubectl get. With
                        more than 8 nodes, it names none.
                      maxLength: 4096
                holder:
                  type: object
                  description: The node elected to announce the address. Speakers update it by compare-and-set on the epoch.
                  required: [node, epoch]
                  properties:
                    node:
                      type: string
                      description: Name of the node that announces the address. Empty if the address was released.
                      maxLength: 253
                    instance:
                      type: string
                      description: >-
                        ID of the speaker process that won the election. After a rolling update, a newer process on the
                        same node announces the address, and the node's Lease identifies it.
                      maxLength: 253
                    epoch:
                      type: integer
                      description: >-
                        Counter that increases with every change of holder. The API server accepts a different node only
                        with a higher epoch, so only one speaker can win each election.
                      format: int64
                      minimum: 1
                    since:
                      type: string
                      description: Time at which the node became the holder. Informational only.
                      format: date-time
                    interface:
                      type: string
                      description: Network interface on which the holder announces the address.
                      maxLength: 32
                    mac:
                      type: string
                      description: MAC address of the holder's interface, sent in ARP and NDP replies.
                      maxLength: 17
                    from:
                      type: string
                      description: Name of the node that is handing the address over. Only set for a hand-over.
                      maxLength: 253
                    reason:
                      type: string
                      description: Reason for the last change of holder, such as first-holder or holder-unreachable.
                      maxLength: 64
                    previous:
                      type: array
                      description: >-
                        Earlier holders, to which packets of their open connections are forwarded. Only set with the
                        speakers' keepConnections setting.
                      maxItems: 14
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [node, until]
                        properties:
                          node:
                            type: string
                            description: Name of the node.
                            maxLength: 253
                          until:
                            type: string
                            description: Time at which forwarding to the node ends, by that node's clock.
                            format: date-time
                conditions:
                  type: array
                  description: Latest observations of the object's state, one per condition type.
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, reason, message, lastTransitionTime]
                    properties:
                      type:
                        type: string
                        description: Type of the condition, in CamelCase.
                        maxLength: 316
                      status:
                        type: string
                        description: Status of the condition. One of True, False or Unknown.
                        enum: ["True", "False", "Unknown"]
                      reason:
                        type: string
                        description: Machine-readable reason for the current status, in CamelCase.
                        maxLength: 1024
                      message:
                        type: string
                        description: Human-readable details about the current status.
                        maxLength: 32768
                      lastTransitionTime:
                        type: string
                        description: Time at which the condition last changed from one status to another.
                        format: date-time
                      observedGeneration:
                        type: integer
                        description: The metadata.generation that the condition is based on.
                        format: int64
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: berth-controller
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
automountServiceAccountToken: false
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: berth-speaker
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: berth-controller
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
rules:
  # The controller writes a Service's address and condition in one status patch. It never modifies the spec.
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [services/status]
    verbs: [patch]
  - apiGroups: [berth.dev]
    resources: [ippools]
    verbs: [get, list, watch]
  # Patch IPPools to remove finalizers left by earlier versions, and their status to report counts and conditions.
  - apiGroups: [berth.dev]
    resources: [ippools]
    verbs: [patch]
  - apiGroups: [berth.dev]
    resources: [ippools/status]
    verbs: [patch]
  # A VirtualIP is created on allocation, patched when its Services change, and deleted on release.
  - apiGroups: [berth.dev]
    resources: [virtualips]
    verbs: [get, list, watch, create, patch, delete]
  # For the InPool condition, which reports that the pool no longer contains the address, and for the BGP status.
  - apiGroups: [berth.dev]
    resources: [virtualips/status]
    verbs: [patch]
  # The controller reports the speakers' BGP sessions in the status of each BGPPeer.
  - apiGroups: [berth.dev]
    resources: [bgppeers]
    verbs: [list, watch]
  - apiGroups: [berth.dev]
    resources: [bgppeers/status]
    verbs: [patch]
  # Nodes: their addresses are never allocated, and once a holder's Node is deleted, the controller need not wait for it
  # to stop announcing.
  # Namespaces: pools select them by label.
  - apiGroups: [""]
    resources: [nodes, namespaces]
    verbs: [get, list, watch]
  # Addresses in ServiceCIDRs are never allocated. This rule is optional: without it, only ClusterIPs are avoided.
  - apiGroups: [networking.k8s.io]
    resources: [servicecidrs]
    verbs: [list, watch]
  # To find the endpoints on a dead node, and for `kubectl-berth explain`, which users can run in the controller's pod.
  # EndpointSlices reveal only where pods run.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  # get and patch let the controller update one Event for an ongoing problem.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: berth-controller
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: berth-controller }
subjects:
  - { kind: ServiceAccount, name: berth-controller, namespace: berth-system }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: berth-speaker
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
rules:
  # Speakers write the election result to the VirtualIP's status. They cannot modify the spec.
  - apiGroups: [berth.dev]
    resources: [virtualips]
    verbs: [get, list, watch]
  - apiGroups: [berth.dev]
    resources: [virtualips/status]
    verbs: [patch]
  - apiGroups: [berth.dev]
    resources: [bgppeers]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
  # A kubelet's Lease shows whether only the node's speaker has lost the API server, as when kube-proxy's rules are
  # deleted. This rule is optional: without it, such a node keeps its addresses.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: berth-speaker
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: berth-speaker }
subjects:
  - { kind: ServiceAccount, name: berth-speaker, namespace: berth-system }
---
# Adds Berth's own resources to the built-in view, edit and admin roles. All are cluster-scoped, so a RoleBinding in a
# namespace grants nothing. Do not add Nodes or Leases here: every holder of those roles would get them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: berth-view
  labels: { app.kubernetes.io/name: berth, rbac.authorization.k8s.io/aggregate-to-view: "true" }
rules:
  - apiGroups: [berth.dev]
    resources: [bgppeers, ippools, virtualips]
    verbs: [get, list, watch]
---
# What kubectl berth status, explain, doctor and watch need. Bind it to users with a ClusterRoleBinding.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: berth-diagnose
  labels: { app.kubernetes.io/name: berth }
rules:
  - apiGroups: [berth.dev]
    resources: [bgppeers, ippools, virtualips]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [services, nodes, namespaces]
    verbs: [list]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  - apiGroups: [networking.k8s.io]
    resources: [servicecidrs]
    verbs: [list]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [list]
  # This binding names the namespace in which Berth is installed.
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterrolebindings]
    resourceNames: [berth-controller]
    verbs: [get]
---
# Lease access is limited to this namespace. There is one Lease for controller leader election and one per speaker. The
# controller reads the speakers' Leases to detect failed holders and to learn the nodes' subnets. Both components write
# Leases with JSON patch.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: berth-controller
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch, create, patch]
  # This ConfigMap turns on deploy/optional/mark-pods-not-ready.yaml. Without this rule, that feature stays off.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [berth-mark-pods-not-ready]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: berth-controller
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: berth-controller }
subjects:
  - { kind: ServiceAccount, name: berth-controller, namespace: berth-system }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: berth-speaker
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, list, watch, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: berth-speaker
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: berth-speaker }
subjects:
  - { kind: ServiceAccount, name: berth-speaker, namespace: berth-system }
---
# Two replicas elect a leader through a Lease. Assigned addresses are still announced while no replica is running.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: berth-controller
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
spec:
  replicas: 2
  # With four or more replicas, the default would remove healthy pods before a new one is Ready.
  strategy:
    type: RollingUpdate
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
  template:
    metadata:
      labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
    spec:
      serviceAccountName: berth-controller
      automountServiceAccountToken: true
      enableServiceLinks: false
      priorityClassName: system-cluster-critical
      terminationGracePeriodSeconds: 30
      # Keeps the controller from being PID 1, which would ignore a SIGTERM that arrives while Node.js is still loading.
      shareProcessNamespace: true
      nodeSelector: { kubernetes.io/os: linux }
      # Some clusters have only control plane nodes.
      tolerations:
        - { key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule }
      # Spread the replicas across nodes, but allow both on a single-node cluster.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: controller
          image: localhost/berth:dev
          imagePullPolicy: IfNotPresent
          # V8 sizes its heap from the node's memory. These flags limit it, at a cost of 10-20% more CPU time.
          command:
            - /usr/local/bin/node
            - --optimize-for-size
            - --max-semi-space-size=2
            - --max-old-space-size=192
            # Node.js can deadlock on exit if V8's baseline compiler, Sparkplug, runs in a background thread.
            - --no-concurrent-sparkplug
            - /app/controller.js
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_UID, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: BERTH_STARTUP_SOCKET, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
          # Lets `kubectl berth doctor` show why the container exited.
          terminationMessagePolicy: FallbackToLogsOnError
          # Succeeds once this pod is able to take over, like the speaker's startup probe.
          startupProbe:
            exec:
              command:
                - /usr/local/bin/node
                - --eval
                # Older images lack the script, and must still start when only the image is rolled back.
                - if (fs.existsSync("/app/startup-probe.js")) require("/app/startup-probe.js")
            periodSeconds: 2
            timeoutSeconds: 30
            failureThreshold: 60
          readinessProbe:
            httpGet: { path: /readyz, port: 7472 }
            periodSeconds: 5
          livenessProbe:
            httpGet: { path: /healthz, port: 7472 }
            initialDelaySeconds: 15
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: { cpu: 20m, memory: 96Mi }
            limits: { memory: 320Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
---
# The speakers tolerate every taint, because clients might reach any node, including control plane nodes. Each IPPool's
# spec.l2.nodeSelector controls which nodes may announce its addresses.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: berth-speaker
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  selector:
    matchLabels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
  # A rolling update does not move addresses: the new speaker starts next to the old one and takes over from it. This
  # requires maxSurge, so the pod must not declare ports: both pods share the host network.
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  template:
    metadata:
      labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
    spec:
      serviceAccountName: berth-speaker
      automountServiceAccountToken: true
      enableServiceLinks: false
      priorityClassName: system-node-critical
      hostNetwork: true
      # Use the node's resolver. Cluster DNS may be down just when the speaker is needed.
      dnsPolicy: Default
      # Allows time to hand over all addresses.
      terminationGracePeriodSeconds: 30
      # Keeps the speaker from being PID 1, which would ignore a SIGTERM that arrives while Node.js is still loading.
      shareProcessNamespace: true
      nodeSelector: { kubernetes.io/os: linux }
      # A node that is NotReady or drained may still have to announce addresses.
      tolerations:
        - { operator: Exists }
      securityContext:
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: speaker
          image: localhost/berth:dev
          imagePullPolicy: IfNotPresent
          # Limit the V8 heap, as for the controller. Compaction frees pages left half empty by a load spike. Small
          # semi-spaces also keep garbage collection pauses short. Without V8's baseline compiler, Sparkplug, only hot
          # functions are compiled to machine code.
          command:
            - /usr/local/bin/node
            - --optimize-for-size
            - --compact-on-every-full-gc
            - --no-sparkplug
            - --max-semi-space-size=1
            - --max-old-space-size=192
            - /app/speaker.js
          env:
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_UID, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            # Names the Unix socket where the startupProbe reads the result of the startup checks. Keep both.
            - { name: BERTH_STARTUP_SOCKET, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
          # Lets `kubectl berth doctor` show why the container exited.
          terminationMessagePolicy: FallbackToLogsOnError
          # Succeeds once this pod is able to take over, so a broken rollout stalls while the old speakers keep
          # announcing. Each attempt waits up to 20 s, so restarts are 20 minutes apart and an API server outage builds
          # up no restart back-off.
          startupProbe:
            exec:
              command:
                - /usr/local/bin/node
                - --eval
                # Older images lack the script, and must still start when only the image is rolled back.
                - if (fs.existsSync("/app/startup-probe.js")) require("/app/startup-probe.js")
            periodSeconds: 2
            timeoutSeconds: 30
            failureThreshold: 60
          # The old and the new speaker share this port during an update. It is separate from the metrics port, 7473,
          # which another program on the node may be using.
          readinessProbe:
            httpGet: { path: /readyz, host: 127.0.0.1, port: 17473 }
            initialDelaySeconds: 5
            periodSeconds: 5
          livenessProbe:
            httpGet: { path: /healthz, host: 127.0.0.1, port: 17473 }
            initialDelaySeconds: 15
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # No CPU limit, because a throttled speaker stops replying.
          resources:
            requests: { cpu: 50m, memory: 96Mi }
            limits: { memory: 320Mi }
          securityContext:
            # Kubernetes does not support ambient capabilities, so the speaker must run as root to get NET_RAW. All
            # other capabilities are dropped: it can open packet sockets but cannot change the node's configuration.
            runAsUser: 0
            runAsGroup: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [NET_RAW] }
---
# These objects keep Lease renewals from queueing behind other requests when the API server is overloaded. A speaker
# that renews too late is considered failed. Berth's other requests use other levels, so they cannot delay a renewal.
#
# The speakers have their own priority level, so that they and the kubelets' heartbeats cannot delay each other.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: berth-speaker
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  type: Limited
  limited:
    # 46 of a default API server's 600 seats. Other levels may borrow half of them while they are unused, and this
    # level may borrow theirs.
    nominalConcurrencyShares: 20
    lendablePercent: 50
    limitResponse:
      type: Queue
      # All speakers are one user, and so one flow: more queues would add no fairness. Each has one request in flight.
      queuing: { queues: 1, handSize: 1, queueLengthLimit: 1000 }
---
# After the API server restarts, every speaker lists and watches up to six resources at once. The built-in level
# workload-low queues 300 requests per user, and tells the rest to wait for up to 32 s.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata:
  name: berth-speaker-watches
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  type: Limited
  limited:
    nominalConcurrencyShares: 20
    lendablePercent: 50
    limitResponse:
      type: Queue
      queuing: { queues: 1, handSize: 1, queueLengthLimit: 5000 }
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: berth-controller
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
spec:
  priorityLevelConfiguration: { name: leader-election }
  # Must match before the built-in service-accounts FlowSchema (9000), which catches all remaining requests.
  matchingPrecedence: 1000
  rules:
    - subjects:
        - { kind: ServiceAccount, serviceAccount: { name: berth-controller, namespace: berth-system } }
      resourceRules:
        - apiGroups: [coordination.k8s.io]
          resources: [leases]
          verbs: [get, create, patch]
          namespaces: [berth-system]
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: berth-speaker
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  priorityLevelConfiguration: { name: berth-speaker }
  matchingPrecedence: 1001
  rules:
    - subjects:
        - { kind: ServiceAccount, serviceAccount: { name: berth-speaker, namespace: berth-system } }
      resourceRules:
        - apiGroups: [coordination.k8s.io]
          resources: [leases]
          verbs: [get, create, patch]
          namespaces: [berth-system]
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: berth-speaker-watches
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  priorityLevelConfiguration: { name: berth-speaker-watches }
  matchingPrecedence: 1002
  rules:
    - subjects:
        - { kind: ServiceAccount, serviceAccount: { name: berth-speaker, namespace: berth-system } }
      resourceRules:
        - apiGroups: ["*"]
          resources: ["*"]
          verbs: [list, watch]
          namespaces: ["*"]
          clusterScope: true
