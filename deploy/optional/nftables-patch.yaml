# Makes open TCP connections survive planned moves, and Service addresses reply to ping. Either can be "false".
# Helm users set speaker.keepConnections and speaker.answerPing instead. This is a patch, not a manifest:
#
#   kubectl -n berth-system patch daemonset berth-speaker --patch-file deploy/optional/nftables-patch.yaml
#
# Applying deploy/berth.yaml removes the capability, so patch again after each upgrade, or use it with Kustomize.
# That leaves the variables, though. To turn the settings off, see docs/connections.md.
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
            - { name: BERTH_KEEP_CONNECTIONS, value: "true" }
            - { name: BERTH_CONNECTION_DRAIN_SECONDS, value: "3600" }
            - { name: BERTH_ANSWER_PING, value: "true" }
          securityContext:
            capabilities: { add: [NET_RAW, NET_ADMIN] }
