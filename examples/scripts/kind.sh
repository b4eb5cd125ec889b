#!/bin/sh
# Starts a kind cluster with Berth and a pool. Run it from the repository's root on a Linux host, and then create the
# Service from the README. These steps are untested.
set -e
make image
kind create cluster --config - <<'END'
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes: [{ role: control-plane }, { role: worker }, { role: worker }]
END
kind load image-archive build/image/berth.tar
kubectl apply -f deploy/recommended/berth.yaml
kubectl -n berth-system rollout status daemonset/berth-speaker
# Docker allocates from the start of its subnet, so the pool uses higher addresses.
node=$(docker inspect -f '{{.NetworkSettings.Networks.kind.IPAddress}}' kind-control-plane)
kubectl apply -f - <<END
apiVersion: berth.dev/v1alpha1
kind: IPPool
metadata: { name: kind }
spec: { addresses: ["${node%.*}.200-${node%.*}.220"] }
END
