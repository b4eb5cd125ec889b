# Optional alerts for clusters that run the Prometheus Operator. See docs/operations.md for the prerequisites.
# Without the operator, use the contents of `spec` as a Prometheus rules file.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: berth
  namespace: berth-system
  labels: { app.kubernetes.io/name: berth }
spec:
  groups:
    - name: berth-addresses
      rules:
        - alert: BerthServiceWaiting
          expr: berth_services_waiting > 0
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: A Service is waiting for an IP address
            description: "{{ $value }} Services have no address, or their request is only partly fulfilled. Run `kubectl describe svc NAME` for the reason."
            runbook: docs/troubleshooting.md#external-ip-stays-pending
        - alert: BerthPoolInvalid
          expr: berth_pools_invalid > 0
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: An IPPool has an invalid spec
            description: "{{ $value }} IPPools are invalid. They use their last valid spec, or allocate nothing if they have none. Run `kubectl describe ipp` for details."
            runbook: docs/troubleshooting.md#a-pool-has-a-problem
        # Ignore small pools, which are often full by design, such as a single address for one Service.
        - alert: BerthPoolNearlyFull
          expr: berth_pool_addresses_in_use / berth_pool_addresses >= 0.9 and berth_pool_addresses >= 10
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: "IPPool {{ $labels.pool }} is nearly full"
            description: "{{ $value | humanizePercentage }} of the {{ $labels.family }} addresses in IPPool {{ $labels.pool }} are in use. Once it is exhausted, new Services stay pending. Extend the pool, raise its dhcp.maxLeases, or delete Services."
            runbook: docs/pools.md
        # Wait long enough for a router to restart and reconnect.
        - alert: BerthIPv6PrefixMissing
          expr: berth_pool_ipv6_prefix_advertised == 0
          for: 10m
          labels: { severity: warning }
          annotations:
            summary: "IPPool {{ $labels.pool }} has no advertised IPv6 prefix"
            description: "IPPool {{ $labels.pool }} has no IPv6 prefix, or the router no longer advertises it. Services keep their IPv6 addresses, but those may be unreachable. Run `kubectl describe ipp {{ $labels.pool }}` for the reason."
            runbook: docs/troubleshooting.md#a-pool-has-no-ipv6-prefix
        - alert: BerthDHCPLeaseNotRenewed
          expr: sum by (pool) (berth_pool_dhcp_leases{state=~"unrenewed|unleased"}) > 0
          for: 10m
          labels: { severity: warning }
          annotations:
            summary: "DHCP leases of IPPool {{ $labels.pool }} are not being renewed"
            description: "{{ $value }} DHCP leases of IPPool {{ $labels.pool }} are not being renewed. Services keep their addresses, but once a lease has expired, the server may give its address to another host. Run `kubectl berth status` for the reason."
            runbook: docs/troubleshooting.md#a-dhcp-lease-is-not-renewed
        # With Unknown, the holder may have lost only the API server, but then it no longer follows its Service's pods.
        - alert: BerthAddressUnannounced
          expr: berth_layer2_addresses_unannounced > 0
          for: 2m
          labels: { severity: critical }
          annotations:
            summary: "A Service's IP address has Announced={{ $labels.status }}"
            description: "{{ $value }} layer 2 addresses have Announced={{ $labels.status }}. False means that no node announces them. Unknown means that their holder is down or has lost the API server. Run `kubectl get virtualips` for the reason."
            runbook: docs/troubleshooting.md#the-address-is-not-announced
        - alert: BerthAddressConflict
          expr: berth_speaker_addresses_contested > 0
          for: 1m
          labels: { severity: critical }
          annotations:
            summary: A host outside the cluster is using a Service's IP address
            description: "A host outside the cluster also replies for {{ $value }} addresses announced by {{ $labels.instance }}, so some clients reach that host instead. The VirtualIP's Conflict condition shows its MAC address. Change that host's address."
            runbook: docs/pools.md#address-conflicts
        - alert: BerthAddressQuarantined
          expr: berth_addresses_quarantined > 0
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: "A host outside the cluster is using addresses in IPPool {{ $labels.pool }}"
            description: "{{ $value }} addresses in IPPool {{ $labels.pool }} are quarantined and cannot be assigned, because a host outside the cluster uses them. Run `kubectl describe ipp {{ $labels.pool }}` to list them. Renumber that host, or add the addresses to the pool's `excluded`."
            runbook: docs/pools.md#address-conflicts
    - name: berth-programs
      rules:
        - alert: BerthControllerMissing
          expr: (sum(berth_leader) or vector(0)) != 1
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: No controller is active
            description: "Prometheus sees {{ $value }} active controllers, expected 1. Assigned addresses are still announced, but new Services stay pending. Check the controller pods, and that Prometheus reaches their port 7472."
            runbook: docs/troubleshooting.md#pods-do-not-start
        # Each speaker has a Lease, which is deleted with its Node. The active controller counts these Leases.
        - alert: BerthSpeakerMissing
          expr: >-
            max(berth_informer_objects{resource="leases"} and on (instance) berth_leader == 1)
            - (count(berth_speaker_acting == 1) or vector(0)) > 0
          for: 10m
          labels: { severity: warning }
          annotations:
            summary: A node has no working speaker
            description: "{{ $value }} nodes have no working speaker, or Prometheus cannot scrape it. A node without a speaker cannot announce addresses. Check the speaker pods, and that Prometheus reaches port 7473 on each node, which another program may be using. If a node should no longer run a speaker, delete its Lease."
            runbook: docs/troubleshooting.md#pods-do-not-start
        - alert: BerthSpeakerFenced
          expr: sum by (instance, reason) (increase(berth_speaker_fences_total[1h])) > 0
          labels: { severity: warning }
          annotations:
            summary: A speaker stalled and fenced itself
            description: "The speaker on {{ $labels.instance }} stalled ({{ $labels.reason }}) and stopped announcing until it had confirmed which addresses it holds. Look for a paused VM or an overloaded node."
            runbook: docs/architecture.md#failure-detection
        # Both components expect 404 and 409 responses in normal operation.
        - alert: BerthApiCallsFailing
          expr: >-
            sum by (instance) (rate(berth_api_requests_total{result!~"ok|404|409"}[5m]))
            / sum by (instance) (rate(berth_api_requests_total[5m])) > 0.1
          for: 10m
          labels: { severity: warning }
          annotations:
            summary: API server requests are failing
            description: "{{ $value | humanizePercentage }} of API server requests from {{ $labels.instance }} are failing. Addresses are still announced and failover still works, but new Services may stay pending. Check the API server, and the pod's log for the error."
            runbook: docs/operations.md#component-outages
    - name: berth-network
      rules:
        - alert: BerthFailover
          expr: >-
            sum by (reason) (increase(berth_speaker_moves_total{reason=~"holder-(unreachable|speaker-silent|speaker-cut-off|address-silent|lease-expired)|hand-over-(network-unavailable|agent-not-ready|uplink-lost|isolated)"}[1h])) > 0
          labels: { severity: warning }
          annotations:
            summary: Addresses failed over to another node
            description: "Addresses moved because of a node or network fault ({{ $labels.reason }}). Run `kubectl get virtualips` to see which nodes announce them now. Fix the failed node. Addresses do not move back automatically."
            runbook: docs/troubleshooting.md#the-address-moved
        - alert: BerthFailoverSlow
          expr: histogram_quantile(0.9, sum by (le) (increase(berth_speaker_failover_seconds_bucket[1h]))) > 2.5
          labels: { severity: warning }
          annotations:
            summary: Failover is slow
            description: "The slowest 10% of address failovers in the last hour took {{ $value | humanizeDuration }} or longer. Look for overloaded nodes, and check the failover limits in docs/limits.md."
            runbook: docs/limits.md#failover
        - alert: BerthPathBroken
          expr: berth_speaker_broken_paths > 0
          for: 1m
          labels: { severity: warning }
          annotations:
            summary: Two nodes cannot reach each other
            description: "{{ $labels.instance }} and {{ $value }} other nodes cannot reach each other, although the remaining nodes reach both sides. Both sides may announce the same address. Fix the path to the node named in the speaker's log."
            runbook: docs/troubleshooting.md#speaker-warnings
        - alert: BerthInterfaceIsolated
          expr: berth_speaker_isolated_interfaces > 0
          for: 1m
          labels: { severity: warning }
          annotations:
            summary: A node's interface is isolated
            description: "{{ $labels.instance }} receives nothing from other hosts on {{ $value }} interfaces. It will not take over addresses on them. Check the cable, the switch port and its VLAN."
            runbook: docs/troubleshooting.md#speaker-warnings
        - alert: BerthUplinkLost
          expr: berth_speaker_uplink_lost_interfaces > 0
          for: 1m
          labels: { severity: warning }
          annotations:
            summary: A node's default gateway is unresponsive
            description: "The default gateway does not reply to {{ $labels.instance }} on {{ $value }} interfaces. The node's addresses move to nodes whose gateway replies. Check the gateway and its links."
            runbook: docs/networks.md#detecting-a-lost-gateway
        - alert: BerthFramesDropped
          expr: increase(berth_speaker_frames_total{what="receive-dropped"}[1h]) > 0
          labels: { severity: warning }
          annotations:
            summary: A speaker is receiving frames faster than it can read them
            description: "{{ $labels.instance }} dropped ARP or NDP frames in the last hour. Some requests for its addresses may not have received a reply. Look for an ARP or NDP flood, for example from a loop."
            runbook: docs/troubleshooting.md#speaker-warnings
    - name: berth-bgp
      rules:
        - alert: BerthBGPAddressUnannounced
          expr: berth_bgp_addresses_unannounced > 0
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: No node announces a Service's IP address by BGP
            description: "No node announces a route for {{ $value }} addresses, because no session is established or the Service has no ready pod. Run `kubectl berth status` to list them. `kubectl berth explain` gives the cause."
            runbook: docs/troubleshooting.md#bgp
        # The controller also counts the sessions that a node cannot attempt, for which the speaker has no series.
        - alert: BerthBGPSessionDown
          expr: berth_bgp_sessions_established < clamp_min(berth_bgp_sessions, 1)
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: "BGP sessions to BGPPeer {{ $labels.peer }} are down"
            description: "Only {{ $value }} sessions to BGPPeer {{ $labels.peer }} are established. Run `kubectl describe bgpp {{ $labels.peer }}` for the reason."
            runbook: docs/troubleshooting.md#bgp
        - alert: BerthBGPSessionFlapping
          expr: sum by (instance, peer, address) (increase(berth_speaker_bgp_session_downs_total[1h])) > 3
          labels: { severity: warning }
          annotations:
            summary: "A BGP session to BGPPeer {{ $labels.peer }} keeps failing"
            description: "The session from {{ $labels.instance }} to {{ $labels.address }} failed repeatedly in the last hour. Each failure can reset open connections. The speaker's log has the reasons. Look for packet loss or overload."
            runbook: docs/troubleshooting.md#bgp
        - alert: BerthBFDSessionDown
          expr: berth_speaker_bfd_session_up == 0 and berth_speaker_bgp_session_up == 1
          for: 5m
          labels: { severity: warning }
          annotations:
            summary: "BFD to BGPPeer {{ $labels.peer }} is down"
            description: "BGP from {{ $labels.instance }} to {{ $labels.address }} is established, but BFD is down. The router would detect a failure of this node only after the hold time. Enable BFD on the router, and allow its UDP packets."
            runbook: docs/bgp.md#bfd
