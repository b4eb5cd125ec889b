# What is empty here is as in the plain manifest, files/berth.yaml. What is not is laid over it: maps key by key, lists as a whole.

image:
  repository: localhost/berth
  # Empty: the chart's appVersion. A digest may follow: "1.0@sha256:…".
  tag: ""
  pullPolicy: ""
# Secrets in the namespace berth-system: [{ name: … }]
imagePullSecrets: []

# berth.dev/l2: only Services of this class get an address. Empty: those without a class as well.
loadBalancerClass: ""

# Gives addresses.
controller:
  replicas: 2
  # debug, info, warn, error, silent
  logLevel: info
  # A page to look at, for `kubectl berth ui`. Nobody reaches it but who may forward a port to the pods.
  ui: false
  # Speakers probe the pools' free addresses for other hosts. Turn it off where that counts as a network scan.
  probeFreeAddresses: true
  resources: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  runtimeClassName: ""
  podAnnotations: {}
  # Further labels of the pods.
  labels: {}
  # Off, since `kubectl drain` hangs with it where both replicas are on one node and no other has room. Addresses are answered without a controller.
  podDisruptionBudget:
    enabled: false

# Answers for addresses, on every node.
speaker:
  logLevel: info
  # A node whose default gateway stops answering hands its addresses to one whose gateway answers.
  uplinkCheck: false
  # Seconds after which each held address is announced once more, for switches that forget it. 0: only when it moves.
  announceEvery: 0
  # Nodes with the label node.kubernetes.io/exclude-from-external-load-balancers never answer, even where no other node can.
  strictExcludeLabel: false
  # The port of /metrics on each node. Choose another one where a program there has this one.
  metricsPort: 7473
  resources: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  runtimeClassName: ""
  podAnnotations: {}
  labels: {}

prometheus:
  # For the Prometheus Operator, which must have been installed before.
  podMonitor:
    enabled: false
    # What your Prometheus selects PodMonitors by, such as { release: kube-prometheus-stack }.
    additionalLabels: {}
    annotations: {}
    jobLabel: app.kubernetes.io/name
    # Such as 30s. Empty: as Prometheus does with all.
    interval: ""
    metricRelabelings: []
    relabelings: []

# The controller may speak to the API server and nobody else, and is asked for its health and metrics. Speakers live in the network of their
# nodes, where no NetworkPolicy applies.
networkpolicies:
  enabled: false
  # Where the API server listens on its own machine.
  apiPort: 6443

crds:
  # false: you install them yourself, before the chart. To switch it off later deletes them as an uninstall does.
  enabled: true
  # true: an uninstall leaves them, and with them every IPPool and every address that was given.
  keep: false
