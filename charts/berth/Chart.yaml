apiVersion: v2
name: berth
description: Load balancer for bare-metal Kubernetes that assigns Service IPs from a pool and announces them by ARP, NDP or BGP
type: application
version: 0.1.0
# Default image tag, used when image.tag is empty.
appVersion: dev
kubeVersion: ">=1.31.0-0"
