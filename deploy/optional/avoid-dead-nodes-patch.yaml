# Keeps new connections away from a dead node's pods (docs/announcing.md#pods-on-a-dead-node). deploy/recommended/berth.yaml
# already includes it, and Helm users set speaker.avoidDeadNodes instead. This is a patch, not a manifest:
#
#   kubectl apply -f deploy/optional/avoid-dead-nodes.yaml
#   kubectl -n berth-system patch daemonset berth-speaker --patch-file deploy/optional/avoid-dead-nodes-patch.yaml
#
# Applying deploy/berth.yaml removes the capability, so patch again after each upgrade, or use it with Kustomize.
# To turn the setting off:
#
#   kubectl -n berth-system set env daemonset/berth-speaker BERTH_AVOID_DEAD_NODES-
#
# That leaves the permissions. To revoke them, delete avoid-dead-nodes.yaml's objects and, unless you also use
# nftables-patch.yaml, apply deploy/berth.yaml.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: berth-speaker
  namespace: berth-system
spec:
  template:
    spec:
      containers:
        - name: speaker
          env:
            - { name: BERTH_AVOID_DEAD_NODES, value: "true" }
          securityContext:
            # A patch replaces this list, so it must be the same as in nftables-patch.yaml.
            capabilities: { add: [NET_RAW, NET_ADMIN] }
