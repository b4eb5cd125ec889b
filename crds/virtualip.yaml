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
