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
