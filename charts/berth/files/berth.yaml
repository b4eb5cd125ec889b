# Berth: everything it takes to run, except an IPPool (examples/first-pool.yaml).
# Made by `make manifest` from crds/ and deploy/parts/; change those. The image is the one `make image` builds.
---
# Pod Security: "privileged", for the speaker alone. It lives in the node's network and opens packet sockets, and the
# level "baseline" forbids both hostNetwork and NET_RAW. The controller would pass "restricted".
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
        - { name: ADDRESSES, type: string, jsonPath: .status.addresses, description: The ranges that the pool gives out }
        - { name: IPV4 ASSIGNED, type: integer, jsonPath: .status.assignedIPv4 }
        - { name: IPV4 AVAILABLE, type: integer, jsonPath: .status.availableIPv4 }
        - { name: IPV6 ASSIGNED, type: integer, jsonPath: .status.assignedIPv6 }
        - { name: IPV6 AVAILABLE, type: integer, jsonPath: .status.availableIPv6 }
        - { name: READY, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status' }
        - { name: AGE, type: date, jsonPath: .metadata.creationTimestamp }
      schema:
        openAPIV3Schema:
          type: object
          description: A set of addresses that Berth gives to Services of type LoadBalancer and announces on the local network.
          required: [spec]
          properties:
            apiVersion: { type: string }
            kind: { type: string }
            metadata: { type: object }
            spec:
              type: object
              required: [addresses]
              properties:
                addresses:
                  type: array
                  description: "What the pool gives out, lowest first: CIDRs (10.0.0.16/28) or ranges (10.0.0.200-10.0.0.220), IPv4 and IPv6 mixed. The first address of an IPv6 /64 is left out: it is its routers' own."
                  minItems: 1
                  maxItems: 1024
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    maxLength: 90
                    x-kubernetes-validations:
                      # Several ranges in one text, quotes and the like are read by the controller, which says in the condition Ready what is wrong.
                      - rule: >-
                          self.trim().matches('[^0-9a-zA-Z:.%/ -]|[0-9a-fA-F] +[0-9a-fA-F]') || (self.contains('-')
                          ? (self.indexOf('-') == self.lastIndexOf('-') && isIP(self.split('-')[0].trim())
                          && (isIP(self.split('-')[1].trim()) || self.split('-')[1].trim().matches('^[0-9a-fA-F]{1,4}$')))
                          : (isCIDR(self.trim()) || isIP(self.trim())))
                        message: "write a CIDR such as 10.0.0.16/28 or a range such as 10.0.0.200-10.0.0.220"
                        messageExpression: >-
                          "'" + self.trim() + "' is neither a CIDR such as 10.0.0.16/28 nor a range such as 10.0.0.200-10.0.0.220"
                          + (self.contains('%') ? ": write the addresses without a zone" : "")
                          + (self.startsWith('::ffff:') ? ": write IPv4 addresses in dotted form" : "")
                      # `in [x]` says `== x`: Kubernetes 1.31 has no bound for the cost of comparing two addresses, and refuses the CRD.
                      - rule: "!isCIDR(self) || cidr(self) in [cidr(self).masked()]"
                        message: "the network has host bits set: write its first address before the '/'"
                        messageExpression: >-
                          "'" + self + "' has host bits set: write the first address of the network before the '/', or /"
                          + (self.contains(':') ? "128" : "32") + " after it for one address"
                      - rule: >-
                          !self.contains('-') || !isIP(self.split('-')[0].trim()) || !isIP(self.split('-')[1].trim())
                          || ip(self.split('-')[0].trim()).family() == ip(self.split('-')[1].trim()).family()
                        message: "a range mixes IPv4 and IPv6: write one for each"
                        messageExpression: "\"'\" + self + \"' mixes IPv4 and IPv6: write one range for each\""
                      # The order of two IPv6 addresses is beyond CEL; the controller says it in the condition Ready.
                      - rule: >-
                          !self.contains('-') || self.contains(':') || !isIP(self.split('-')[0].trim()) || !isIP(self.split('-')[1].trim())
                          || int(self.split('-')[0].trim().split('.')[0]) * 16777216 + int(self.split('-')[0].trim().split('.')[1]) * 65536 + int(self.split('-')[0].trim().split('.')[2]) * 256 + int(self.split('-')[0].trim().split('.')[3]) * 1
                          <= int(self.split('-')[1].trim().split('.')[0]) * 16777216 + int(self.split('-')[1].trim().split('.')[1]) * 65536 + int(self.split('-')[1].trim().split('.')[2]) * 256 + int(self.split('-')[1].trim().split('.')[3]) * 1
                        message: "a range ends before it begins: swap the two addresses"
                        messageExpression: "\"'\" + self + \"' ends before it begins: swap the two addresses\""
                      - rule: >-
                          self.contains('-')
                          ? (!isIP(self.split('-')[0].trim()) || !isIP(self.split('-')[1].trim())
                          || (ip(self.split('-')[0].trim()).isGlobalUnicast() && ip(self.split('-')[1].trim()).isGlobalUnicast()))
                          : (!isCIDR(self) || cidr(self).ip().isGlobalUnicast())
                        message: "these are link-local, multicast, loopback or unspecified addresses, which no Service can have"
                        messageExpression: "\"'\" + self + \"' holds link-local, multicast, loopback or unspecified addresses, which no Service can have\""
                excluded:
                  type: array
                  description: "Addresses inside the pool that are never given out: same syntax."
                  maxItems: 1024
                  x-kubernetes-list-type: atomic
                  items:
                    type: string
                    maxLength: 90
                    x-kubernetes-validations:
                      # Several ranges in one text, quotes and the like are read by the controller, which says in the condition Ready what is wrong.
                      - rule: >-
                          self.trim().matches('[^0-9a-zA-Z:.%/ -]|[0-9a-fA-F] +[0-9a-fA-F]') || (self.contains('-')
                          ? (self.indexOf('-') == self.lastIndexOf('-') && isIP(self.split('-')[0].trim())
                          && (isIP(self.split('-')[1].trim()) || self.split('-')[1].trim().matches('^[0-9a-fA-F]{1,4}$')))
                          : (isCIDR(self.trim()) || isIP(self.trim())))
                        message: "write a CIDR such as 10.0.0.16/28 or a range such as 10.0.0.200-10.0.0.220"
                        messageExpression: >-
                          "'" + self.trim() + "' is neither a CIDR such as 10.0.0.16/28 nor a range such as 10.0.0.200-10.0.0.220"
                          + (self.contains('%') ? ": write the addresses without a zone" : "")
                          + (self.startsWith('::ffff:') ? ": write IPv4 addresses in dotted form" : "")
                      # `in [x]` says `== x`: Kubernetes 1.31 has no bound for the cost of comparing two addresses, and refuses the CRD.
                      - rule: "!isCIDR(self) || cidr(self) in [cidr(self).masked()]"
                        message: "the network has host bits set: write its first address before the '/'"
                        messageExpression: >-
                          "'" + self + "' has host bits set: write the first address of the network before the '/', or /"
                          + (self.contains(':') ? "128" : "32") + " after it for one address"
                      - rule: >-
                          !self.contains('-') || !isIP(self.split('-')[0].trim()) || !isIP(self.split('-')[1].trim())
                          || ip(self.split('-')[0].trim()).family() == ip(self.split('-')[1].trim()).family()
                        message: "a range mixes IPv4 and IPv6: write one for each"
                        messageExpression: "\"'\" + self + \"' mixes IPv4 and IPv6: write one range for each\""
                      # The order of two IPv6 addresses is beyond CEL; the controller says it in the condition Ready.
                      - rule: >-
                          !self.contains('-') || self.contains(':') || !isIP(self.split('-')[0].trim()) || !isIP(self.split('-')[1].trim())
                          || int(self.split('-')[0].trim().split('.')[0]) * 16777216 + int(self.split('-')[0].trim().split('.')[1]) * 65536 + int(self.split('-')[0].trim().split('.')[2]) * 256 + int(self.split('-')[0].trim().split('.')[3]) * 1
                          <= int(self.split('-')[1].trim().split('.')[0]) * 16777216 + int(self.split('-')[1].trim().split('.')[1]) * 65536 + int(self.split('-')[1].trim().split('.')[2]) * 256 + int(self.split('-')[1].trim().split('.')[3]) * 1
                        message: "a range ends before it begins: swap the two addresses"
                        messageExpression: "\"'\" + self + \"' ends before it begins: swap the two addresses\""
                autoAssign:
                  type: boolean
                  default: true
                  description: "false: only Services that ask for this pool (annotation berth.dev/pool) or for one of its addresses (berth.dev/ips) get one."
                avoidBuggyIPs:
                  type: boolean
                  default: false
                  description: Skips IPv4 addresses that end in .0 or .255, which some old equipment refuses.
                priority:
                  type: integer
                  format: int32
                  minimum: 1
                  description: "Which pool comes first: 1 before 2, pools without a priority last. At the same priority a pool without autoAssign inside a larger one comes first, then pools that only some may draw from, then the name decides."
                namespaces:
                  type: array
                  description: "Namespaces whose Services may draw from the pool. With namespaceSelector one of the two is enough; with neither every namespace may."
                  maxItems: 1024
                  x-kubernetes-list-type: atomic
                  items: { type: string, minLength: 1, maxLength: 63 }
                namespaceSelector:
                  type: object
                  description: "Namespaces whose Services may draw from the pool, by their labels."
                  x-kubernetes-map-type: atomic
                  properties:
                    matchLabels:
                      type: object
                      maxProperties: 128
                      additionalProperties: { type: string, maxLength: 63 }
                    matchExpressions:
                      type: array
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [key, operator]
                        properties:
                          key: { type: string, minLength: 1, maxLength: 317 }
                          operator: { type: string, enum: [In, NotIn, Exists, DoesNotExist] }
                          values:
                            type: array
                            maxItems: 256
                            x-kubernetes-list-type: atomic
                            items: { type: string, maxLength: 63 }
                        x-kubernetes-validations:
                          - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                            message: operators In and NotIn need values; Exists and DoesNotExist take none
                serviceSelector:
                  type: object
                  description: "Services that may draw from the pool, by their labels; the namespace must be allowed as well."
                  x-kubernetes-map-type: atomic
                  properties:
                    matchLabels:
                      type: object
                      maxProperties: 128
                      additionalProperties: { type: string, maxLength: 63 }
                    matchExpressions:
                      type: array
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [key, operator]
                        properties:
                          key: { type: string, minLength: 1, maxLength: 317 }
                          operator: { type: string, enum: [In, NotIn, Exists, DoesNotExist] }
                          values:
                            type: array
                            maxItems: 256
                            x-kubernetes-list-type: atomic
                            items: { type: string, maxLength: 63 }
                        x-kubernetes-validations:
                          - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                            message: operators In and NotIn need values; Exists and DoesNotExist take none
                quota:
                  type: integer
                  format: int32
                  minimum: 1
                  description: How many addresses of the pool the Services of one namespace may hold; one that several of them share counts once.
                sharing:
                  type: string
                  enum: [SameNamespace, AcrossNamespaces]
                  default: SameNamespace
                  description: Whether Services of several namespaces may share an address of the pool (annotation berth.dev/sharing-key), or only those of one.
                l2:
                  type: object
                  description: "Who announces the addresses, and where. Absent: every node that has an interface in the address's subnet."
                  properties:
                    interfaces:
                      type: array
                      description: "Names or globs of interfaces (eth0, en*). Absent: the interface whose connected subnet contains the address."
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        minLength: 1
                        maxLength: 32
                        x-kubernetes-validations:
                          - rule: "!self.contains('/') && !self.trim().contains(' ')"
                            message: "write an interface name or glob such as eth0 or en*"
                            messageExpression: "\"'\" + self + \"' is not an interface name or glob such as eth0 or en*\""
                    nodeSelector:
                      type: object
                      description: "Nodes that may announce, by their labels. Absent: every node."
                      x-kubernetes-map-type: atomic
                      properties:
                        matchLabels:
                          type: object
                          maxProperties: 128
                          additionalProperties: { type: string, maxLength: 63 }
                        matchExpressions:
                          type: array
                          maxItems: 64
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            required: [key, operator]
                            properties:
                              key: { type: string, minLength: 1, maxLength: 317 }
                              operator: { type: string, enum: [In, NotIn, Exists, DoesNotExist] }
                              values:
                                type: array
                                maxItems: 256
                                x-kubernetes-list-type: atomic
                                items: { type: string, maxLength: 63 }
                            x-kubernetes-validations:
                              - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                                message: operators In and NotIn need values; Exists and DoesNotExist take none
                    preferred:
                      type: array
                      description: >-
                        Nodes that should announce, where there is a choice: the weights of all entries that take a node add up, and the largest sum
                        comes first. A preferred node gets an address when it has been able to hold it for 30 s without a gap; each such move within two
                        hours doubles that time, up to an hour.
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [weight, selector]
                        properties:
                          weight: { type: integer, minimum: 1, maximum: 100 }
                          selector:
                            type: object
                            description: The nodes that the weight is for, by their labels.
                            x-kubernetes-map-type: atomic
                            properties:
                              matchLabels:
                                type: object
                                maxProperties: 128
                                additionalProperties: { type: string, maxLength: 63 }
                              matchExpressions:
                                type: array
                                maxItems: 64
                                x-kubernetes-list-type: atomic
                                items:
                                  type: object
                                  required: [key, operator]
                                  properties:
                                    key: { type: string, minLength: 1, maxLength: 317 }
                                    operator: { type: string, enum: [In, NotIn, Exists, DoesNotExist] }
                                    values:
                                      type: array
                                      maxItems: 256
                                      x-kubernetes-list-type: atomic
                                      items: { type: string, maxLength: 63 }
                                  x-kubernetes-validations:
                                    - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                                      message: operators In and NotIn need values; Exists and DoesNotExist take none
                            x-kubernetes-validations:
                              - rule: "(has(self.matchLabels) && self.matchLabels.size() > 0) || (has(self.matchExpressions) && self.matchExpressions.size() > 0)"
                                message: "a selector without matchLabels and matchExpressions prefers every node to every other: name the nodes that should announce"
            status:
              type: object
              # Who waits for a pool to be ready, such as Flux, takes one without a status for ready.
              default: { observedGeneration: -1 }
              properties:
                observedGeneration: { type: integer, format: int64 }
                addresses:
                  type: string
                  maxLength: 96000
                  description: spec.addresses in one text and normal form, for the column of kubectl.
                totalIPv4: { type: integer, format: int64, description: "Addresses that the pool gives out: without the excluded ones, those of Nodes and those that another pool has. All counts stop at 9007199254740991 (2^53 - 1)." }
                totalIPv6: { type: integer, format: int64 }
                assignedIPv4: { type: integer, format: int64, description: "VirtualIPs of this pool, those still being released included." }
                assignedIPv6: { type: integer, format: int64 }
                availableIPv4: { type: integer, format: int64, description: Addresses that the pool could give out now. }
                availableIPv6: { type: integer, format: int64 }
                lastValidSpec:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                  x-kubernetes-map-type: atomic
                  description: "The spec that stays in force while the present one cannot be followed; only then is it here."
                conditions:
                  type: array
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, reason, message, lastTransitionTime]
                    properties:
                      type: { type: string, maxLength: 316 }
                      status: { type: string, enum: ["True", "False", "Unknown"] }
                      reason: { type: string, maxLength: 1024 }
                      message: { type: string, maxLength: 32768 }
                      lastTransitionTime: { type: string, format: date-time }
                      observedGeneration: { type: integer, format: int64 }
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
      additionalPrinterColumns:
        - { name: ADDRESS, type: string, jsonPath: .spec.address }
        - { name: POOL, type: string, jsonPath: .spec.pool }
        - { name: SERVICES, type: string, jsonPath: .spec.usedBy }
        - { name: NODE, type: string, jsonPath: .status.holder.node }
        - { name: INTERFACE, type: string, jsonPath: .status.holder.interface }
        - { name: MAC, type: string, jsonPath: .status.holder.mac }
        - { name: EPOCH, type: integer, jsonPath: .status.holder.epoch }
        - { name: SINCE, type: date, jsonPath: .status.holder.since }
        - { name: ANNOUNCED, type: string, jsonPath: '.status.conditions[?(@.type=="Announced")].status' }
      schema:
        openAPIV3Schema:
          type: object
          description: >-
            One address in use, written by the controller and held by a speaker. The name is the address, so the API server refuses to
            hand one address out twice. There is no need to write one by hand.
          required: [spec]
          x-kubernetes-validations:
            # `in [x]` says `== x`: Kubernetes 1.31 has no bound for the cost of comparing two addresses, and refuses the CRD.
            - rule: >-
                !isIP(self.spec.address) || (self.spec.address.contains(':')
                ? (self.metadata.name.matches('^([0-9a-f]{4}-){7}[0-9a-f]{4}$') && ip(self.metadata.name.replace('-', ':')) in [ip(self.spec.address)])
                : self.metadata.name == self.spec.address)
              message: "the name is not that of the address"
              messageExpression: >-
                "the name '" + self.metadata.name + "' is not that of the address " + self.spec.address
                + ": the name is the address, IPv6 fully written out with '-' for ':' (fd99-0000-0000-0000-0000-0000-0000-0001)"
            # The two rules of the election that the API server itself keeps. They stand at the root because `status: null` would bypass them below.
            - rule: "!has(oldSelf.status) || !has(oldSelf.status.holder) || (has(self.status) && has(self.status.holder))"
              message: "status.holder is never removed once it was written: to release the address write node \"\" with a higher epoch"
            - rule: >-
                !has(oldSelf.status) || !has(oldSelf.status.holder) || !has(self.status) || !has(self.status.holder)
                || self.status.holder.epoch > oldSelf.status.holder.epoch
                || (self.status.holder.epoch == oldSelf.status.holder.epoch && self.status.holder.node == oldSelf.status.holder.node)
              message: "status.holder changes only with a higher epoch: somebody else was faster, read the object again"
          properties:
            apiVersion: { type: string }
            kind: { type: string }
            metadata: { type: object }
            spec:
              type: object
              required: [address, pool, services]
              x-kubernetes-validations:
                # The controller cannot know it from anything else, so what somebody else writes here it could not undo. It may go: a controller
                # of a version that does not know it writes the spec without.
                - rule: "!has(self.inUseBefore) || (has(oldSelf.inUseBefore) && self.inUseBefore == oldSelf.inUseBefore)"
                  message: "inUseBefore is never added or changed later: it says how the object came to be"
              properties:
                address:
                  type: string
                  description: The address in canonical text (RFC 5952 for IPv6).
                  maxLength: 45
                  x-kubernetes-validations:
                    - rule: isIP(self)
                      message: "write an IP address"
                      messageExpression: >-
                        "'" + self + "' is not an IP address" + (self.contains('%') ? ": write it without a zone" : "")
                        + (self.startsWith('::ffff:') ? ": write an IPv4 address in dotted form" : "")
                    - rule: "!isIP(self) || ip.isCanonical(self)"
                      message: "write the address in canonical form (RFC 5952)"
                      messageExpression: "\"'\" + self + \"' is not canonical: write IPv6 in lower case, without leading zeroes, the longest run of zero groups as '::' (RFC 5952)\""
                    - rule: "!isIP(self) || (ip(self).isGlobalUnicast() && !(self in ['255.255.255.255']))"
                      message: "link-local, multicast, loopback and unspecified addresses cannot belong to a Service"
                      messageExpression: "\"'\" + self + \"' cannot belong to a Service: link-local, multicast, loopback and unspecified addresses are refused\""
                    - rule: self == oldSelf
                      message: "the address of a VirtualIP never changes"
                      messageExpression: "\"the address of a VirtualIP never changes (was \" + oldSelf + \"): delete it and let the controller make another\""
                pool:
                  type: string
                  maxLength: 253
                  description: The IPPool that the address came from.
                usedBy:
                  type: string
                  maxLength: 32768
                  description: "`services` in one text (namespace/name), for the column of kubectl."
                services:
                  type: array
                  description: The Services that have this address.
                  maxItems: 256
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    required: [namespace, name, uid, externalTrafficPolicy, ports]
                    properties:
                      namespace: { type: string, minLength: 1, maxLength: 63 }
                      name: { type: string, minLength: 1, maxLength: 63 }
                      uid: { type: string, minLength: 1, maxLength: 128 }
                      externalTrafficPolicy: { type: string, enum: [Cluster, Local] }
                      ports:
                        type: array
                        x-kubernetes-list-type: atomic
                        items:
                          type: object
                          required: [protocol, port]
                          properties:
                            name: { type: string, maxLength: 63 }
                            protocol: { type: string, enum: [TCP, UDP, SCTP] }
                            port: { type: integer, minimum: 1, maximum: 65535 }
                      renumber: { type: string, maxLength: 63, description: "The annotation berth.dev/renumber of the Service when it got this address." }
                sharingKey:
                  type: string
                  maxLength: 253
                  description: "The annotation berth.dev/sharing-key that the Services have in common. Absent: the address is for one Service alone."
                quarantine:
                  type: object
                  description: "Present on an address that is put aside because a host outside the cluster uses it. No Service has it."
                  required: [until]
                  properties:
                    until: { type: string, format: date-time }
                    times: { type: integer, minimum: 1, description: How often it was put aside in a row. }
                    mac: { type: string, maxLength: 17, description: Of the host that uses it. }
                inUseBefore:
                  type: boolean
                  description: >-
                    True on an object that was made in the place of one that somebody deleted while a Service had the address, or for an address that
                    another load balancer had given: a host outside the cluster that answers for it is reported, and the Service keeps the address.
                l2:
                  type: object
                  description: "Copied from the pool. Who announces the address, and where. Absent: every node that has an interface in the address's subnet."
                  properties:
                    interfaces:
                      type: array
                      description: "Names or globs of interfaces (eth0, en*). Absent: the interface whose connected subnet contains the address."
                      maxItems: 64
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        minLength: 1
                        maxLength: 32
                        x-kubernetes-validations:
                          - rule: "!self.contains('/') && !self.trim().contains(' ')"
                            message: "write an interface name or glob such as eth0 or en*"
                            messageExpression: "\"'\" + self + \"' is not an interface name or glob such as eth0 or en*\""
                    nodeSelector:
                      type: object
                      description: "Nodes that may announce, by their labels. Absent: every node."
                      x-kubernetes-map-type: atomic
                      properties:
                        matchLabels:
                          type: object
                          maxProperties: 128
                          additionalProperties: { type: string, maxLength: 63 }
                        matchExpressions:
                          type: array
                          maxItems: 64
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            required: [key, operator]
                            properties:
                              key: { type: string, minLength: 1, maxLength: 317 }
                              operator: { type: string, enum: [In, NotIn, Exists, DoesNotExist] }
                              values:
                                type: array
                                maxItems: 256
                                x-kubernetes-list-type: atomic
                                items: { type: string, maxLength: 63 }
                            x-kubernetes-validations:
                              - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                                message: operators In and NotIn need values; Exists and DoesNotExist take none
                    preferred:
                      type: array
                      description: >-
                        Nodes that should announce, where there is a choice: the weights of all entries that take a node add up, and the largest sum
                        comes first. A preferred node gets an address when it has been able to hold it for 30 s without a gap; each such move within two
                        hours doubles that time, up to an hour.
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        required: [weight, selector]
                        properties:
                          weight: { type: integer, minimum: 1, maximum: 100 }
                          selector:
                            type: object
                            description: The nodes that the weight is for, by their labels.
                            x-kubernetes-map-type: atomic
                            properties:
                              matchLabels:
                                type: object
                                maxProperties: 128
                                additionalProperties: { type: string, maxLength: 63 }
                              matchExpressions:
                                type: array
                                maxItems: 64
                                x-kubernetes-list-type: atomic
                                items:
                                  type: object
                                  required: [key, operator]
                                  properties:
                                    key: { type: string, minLength: 1, maxLength: 317 }
                                    operator: { type: string, enum: [In, NotIn, Exists, DoesNotExist] }
                                    values:
                                      type: array
                                      maxItems: 256
                                      x-kubernetes-list-type: atomic
                                      items: { type: string, maxLength: 63 }
                                  x-kubernetes-validations:
                                    - rule: "self.operator in ['In', 'NotIn'] == (has(self.values) && self.values.size() > 0)"
                                      message: operators In and NotIn need values; Exists and DoesNotExist take none
                            x-kubernetes-validations:
                              - rule: "(has(self.matchLabels) && self.matchLabels.size() > 0) || (has(self.matchExpressions) && self.matchExpressions.size() > 0)"
                                message: "a selector without matchLabels and matchExpressions prefers every node to every other: name the nodes that should announce"
            status:
              type: object
              properties:
                holder:
                  type: object
                  description: The outcome of the election. Written by the speakers, by compare-and-set on the epoch.
                  required: [node, epoch]
                  properties:
                    node: { type: string, maxLength: 253, description: "The node that answers for the address; empty when it was released." }
                    instance: { type: string, maxLength: 253 }
                    epoch: { type: integer, format: int64, minimum: 1 }
                    since: { type: string, format: date-time }
                    interface: { type: string, maxLength: 32 }
                    mac: { type: string, maxLength: 17 }
                    from: { type: string, maxLength: 253, description: "During a hand-over: the node that hands over." }
                    reason: { type: string, maxLength: 64, description: Why the last change happened. }
                conditions:
                  type: array
                  maxItems: 16
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status, reason, message, lastTransitionTime]
                    properties:
                      type: { type: string, maxLength: 316 }
                      status: { type: string, enum: ["True", "False", "Unknown"] }
                      reason: { type: string, maxLength: 1024 }
                      message: { type: string, maxLength: 32768 }
                      lastTransitionTime: { type: string, format: date-time }
                      observedGeneration: { type: integer, format: int64 }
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
  # Services: address and condition are written together, through the status; the spec is the user's alone.
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [services/status]
    verbs: [patch]
  - apiGroups: [berth.dev]
    resources: [ippools]
    verbs: [get, list, watch]
  # Status: counts and conditions. The objects themselves: finalizers of earlier versions are taken off.
  - apiGroups: [berth.dev]
    resources: [ippools]
    verbs: [patch]
  - apiGroups: [berth.dev]
    resources: [ippools/status]
    verbs: [patch]
  # VirtualIPs: created when an address is given, changed when its Services do, deleted when it is taken back.
  - apiGroups: [berth.dev]
    resources: [virtualips]
    verbs: [get, list, watch, create, patch, delete]
  # One condition of its own on them: that the pool does not have the address any more.
  - apiGroups: [berth.dev]
    resources: [virtualips/status]
    verbs: [patch]
  # Nodes: their addresses are never given out, and an address whose holder's Node is gone needs nobody's silence any more.
  # Namespaces: pools select them by their labels.
  - apiGroups: [""]
    resources: [nodes, namespaces]
    verbs: [get, list, watch]
  # ServiceCIDRs: their addresses are never allocated. Optional: without it only ClusterIPs are avoided.
  - apiGroups: [networking.k8s.io]
    resources: [servicecidrs]
    verbs: [list, watch]
  # EndpointSlices: not for the controller, but for `kubectl-berth explain`, which people run in its pod. They say where pods are, no more.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
  # get and patch: what lasts is told in one event that goes on.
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
  # VirtualIPs: speakers write the outcome of the election, which is status, and no verb on the spec.
  - apiGroups: [berth.dev]
    resources: [virtualips]
    verbs: [get, list, watch]
  - apiGroups: [berth.dev]
    resources: [virtualips/status]
    verbs: [patch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch]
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
# Leases live in this namespace only: the controllers' own, and one per speaker, which the controller reads to learn
# that a holder is gone, and which subnets there are. Both programs write them by JSON patch.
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
# The controller gives addresses. Two replicas, of which a Lease makes one active; while neither runs, every address
# that was given goes on being answered.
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
      nodeSelector: { kubernetes.io/os: linux }
      # A cluster may be its control plane and nothing else.
      tolerations:
        - { key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule }
      # Apart where there are two nodes, together where there is one.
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
          # V8 sizes its heap by the node's memory. These hold it down (docs/operations.md), for a tenth to a fifth more processor time.
          command:
            - /usr/local/bin/node
            - --optimize-for-size
            - --max-semi-space-size=2
            - --max-old-space-size=192
            - /app/controller.js
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_UID, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: BERTH_STARTUP_SOCKET, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
          # Lets `kubectl berth doctor` show why the container exited.
          terminationMessagePolicy: FallbackToLogsOnError
          # Passes once this pod could take over, like the speaker's.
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
# The speaker answers for addresses. One on every node that clients could reach, control plane included; pools say
# which of them may announce what (spec.l2.nodeSelector).
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: berth-speaker
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
spec:
  selector:
    matchLabels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: speaker }
  # An update moves no address: the new speaker of a node runs beside the old one and takes over from it. That needs
  # maxSurge, and maxSurge needs a pod without declared ports, since both share the node's.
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
      # The node's own resolver: a speaker must not depend on the cluster's DNS, which may be down when it is needed.
      dnsPolicy: Default
      # Time to hand every address over.
      terminationGracePeriodSeconds: 30
      nodeSelector: { kubernetes.io/os: linux }
      # A node that is not ready, or drained, may still be the one that answers.
      tolerations:
        - { operator: Exists }
      securityContext:
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: speaker
          image: localhost/berth:dev
          imagePullPolicy: IfNotPresent
          # As the controller's. Compacting gives back the pages that a burst has left half empty. Small semi-spaces also keep each collection short.
          command:
            - /usr/local/bin/node
            - --optimize-for-size
            - --compact-on-every-full-gc
            - --max-semi-space-size=1
            - --max-old-space-size=192
            - /app/speaker.js
          env:
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: POD_UID, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
            - { name: POD_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: BERTH_STARTUP_SOCKET, valueFrom: { fieldRef: { fieldPath: metadata.uid } } }
          # Lets `kubectl berth doctor` show why the container exited.
          terminationMessagePolicy: FallbackToLogsOnError
          # Passes once this pod itself could take over, so a broken update stalls while the old speakers keep serving.
          # Each attempt waits up to 20 s. Restarts are thus 20 minutes apart, and an API outage builds up no back-off.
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
          # No limit on the processor: a speaker that is throttled falls silent.
          resources:
            requests: { cpu: 50m, memory: 96Mi }
            limits: { memory: 320Mi }
          securityContext:
            # Kubernetes gives capabilities to root only (no ambient ones), so this is root with everything taken away
            # except NET_RAW: packet sockets, and nothing of the node's configuration.
            runAsUser: 0
            runAsGroup: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [NET_RAW] }
---
# When the API server has more to do than it can, renewals do not wait behind the requests of other service accounts: a speaker whose renewals
# come too late is taken for dead. Both priority levels are Kubernetes' own; the kubelets' renewals are in node-high as well.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: berth-controller
  labels: { app.kubernetes.io/name: berth, app.kubernetes.io/component: controller }
spec:
  priorityLevelConfiguration: { name: leader-election }
  # Before Kubernetes' schema service-accounts, 9000, which takes all that is left.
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
  priorityLevelConfiguration: { name: node-high }
  matchingPrecedence: 1001
  rules:
    - subjects:
        - { kind: ServiceAccount, serviceAccount: { name: berth-speaker, namespace: berth-system } }
      resourceRules:
        - apiGroups: [coordination.k8s.io]
          resources: [leases]
          verbs: [get, create, patch]
          namespaces: [berth-system]
