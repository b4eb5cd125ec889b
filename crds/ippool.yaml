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
