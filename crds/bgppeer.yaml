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
