/** Feeds the imported objects to the real controller and checks that every Service keeps its address. */

import { expect, test } from "@jest/globals";
import { importFrom, type Product } from "../../../cli/import/import.ts";
import { fields, type Json, texts } from "../../../lib/model/decode.ts";
import { TestCluster } from "../../controller/scenarios/test-cluster.ts";
import type { ServiceBodyOptions } from "../../objects.ts";

interface Migration {
  readonly product: Product;
  readonly pools: string;
  /** By `namespace/name`: the Service, its current addresses and, if they differ, its addresses after the import. */
  readonly services: Readonly<
    Record<string, ServiceBodyOptions & { readonly has: readonly string[]; readonly gets?: readonly string[] }>
  >;
}

const DUAL = { families: ["IPv4", "IPv6"] as const };

const MIGRATIONS: readonly Migration[] = [
  {
    product: "metallb",
    pools: `
apiVersion: v1
kind: ConfigMap
metadata: { name: config, namespace: metallb-system }
data:
  config: |
    address-pools:
    - { name: Main_Hall, protocol: layer2, addresses: [10.0.0.1-10.0.0.20, "fd00:a::/120"] }
    - { name: side, protocol: layer2, auto-assign: false, addresses: [10.0.1.0/28] }`,
    services: {
      "shop/web": { annotations: { "metallb.universe.tf/address-pool": "Main_Hall" }, has: ["10.0.0.7"] },
      "shop/old": {
        annotations: { "metallb.universe.tf/address-pool": "gone", "metallb.io/address-pool": "side" },
        has: ["10.0.1.3"],
      },
      "dns/tcp": { annotations: { "metallb.io/allow-shared-ip": "dns" }, ports: ["53/TCP"], has: ["10.0.0.9"] },
      "log/udp": {
        annotations: { "metallb.universe.tf/allow-shared-ip": "dns" },
        ports: ["514/UDP"],
        has: ["10.0.0.9"],
      },
      "mail/both": { ...DUAL, has: ["10.0.0.3", "fd00:a::3"] },
      "mail/first": { ...DUAL, has: ["10.0.0.4", "fd00:a::"], gets: ["10.0.0.4", "fd00:a::1"] },
    },
  },
  {
    product: "openelb",
    pools: `
apiVersion: network.kubesphere.io/v1alpha2
kind: Eip
metadata: { name: depot, annotations: { eip.openelb.kubesphere.io/is-default-eip: "true" } }
spec: { address: 10.0.0.1-10.0.0.20, protocol: layer2 }
---
apiVersion: network.kubesphere.io/v1alpha2
kind: Eip
metadata: { name: yard }
spec: { address: 10.0.1.0/28, protocol: layer2 }`,
    services: {
      "a/http": {
        annotations: { "lb.kubesphere.io/v1alpha1": "openelb", "eip.openelb.kubesphere.io/v1alpha1": "10.0.0.8" },
        has: ["10.0.0.8"],
      },
      "b/https": {
        annotations: { "lb.kubesphere.io/v1alpha1": "openelb" },
        loadBalancerIP: "10.0.0.8",
        ports: [443],
        has: ["10.0.0.8"],
      },
      "c/http": {
        annotations: { "lb.kubesphere.io/v1alpha1": "openelb" },
        loadBalancerIP: "10.0.0.8",
        has: ["10.0.0.8"],
        gets: ["10.0.0.1"],
      },
      "d/named": { annotations: { "eip.openelb.kubesphere.io/v1alpha2": "yard" }, has: ["10.0.1.5"] },
    },
  },
  {
    product: "purelb",
    pools: `
apiVersion: purelb.io/v2
kind: ServiceGroup
metadata: { name: default, namespace: purelb-system }
spec: { local: { v4pools: [{ subnet: 10.0.0.0/24, pool: 10.0.0.1/27 }], v6pools: [{ subnet: "fd00:b::/64", pool: "fd00:b::10-fd00:b::1f" }] } }`,
    services: {
      "a/ftp": { annotations: { "purelb.io/allow-shared-ip": "files" }, ports: [21], has: ["10.0.0.6"] },
      "a/sftp": { annotations: { "purelb.io/allow-shared-ip": "files" }, ports: [22], has: ["10.0.0.6"] },
      "a/web": {
        ...DUAL,
        annotations: { "purelb.io/addresses": "10.0.0.9,fd00:b::19" },
        has: ["10.0.0.9", "fd00:b::19"],
      },
      // The range was changed after this address was allocated.
      "a/moved": { annotations: { "purelb.io/allocated-by": "PureLB" }, has: ["10.0.0.200"] },
    },
  },
  {
    product: "kube-vip",
    pools: `
apiVersion: v1
kind: ConfigMap
metadata: { name: kubevip, namespace: kube-system }
data: { range-global: 10.0.0.1-10.0.0.20, allow-share-global: "true", cidr-media: 10.0.2.0/28 }`,
    services: {
      "a/web": {
        annotations: { "kube-vip.io/loadbalancerIPs": "10.0.0.5" },
        loadBalancerIP: "10.0.0.5",
        has: ["10.0.0.5"],
      },
      "b/mail": {
        annotations: { "kube-vip.io/loadbalancerIPs": "10.0.0.5" },
        loadBalancerIP: "10.0.0.5",
        ports: [25],
        has: ["10.0.0.5"],
      },
      "c/tv": {
        annotations: { "kube-vip.io/loadbalancerIPs": "0.0.0.0", "berth.dev/ips": "10.0.9.77" },
        loadBalancerIP: "0.0.0.0",
        has: ["10.0.9.77"],
      },
      "c/late": { loadBalancerIP: "10.0.0.15", has: ["10.0.0.16"] },
      "media/cast": {
        annotations: { "kube-vip.io/loadbalancerIPs": "10.0.2.4" },
        loadBalancerIP: "10.0.2.4",
        has: ["10.0.2.4"],
      },
      "c/game": {
        annotations: { "kube-vip.io/loadbalancerIPs": "10.0.0.11,10.0.0.12" },
        has: ["10.0.0.11", "10.0.0.12"],
        gets: ["10.0.0.11"],
      },
    },
  },
  {
    product: "cilium",
    pools: `
apiVersion: cilium.io/v2
kind: CiliumLoadBalancerIPPool
metadata: { name: main }
spec: { blocks: [{ start: 10.0.0.1, stop: 10.0.0.20 }, { cidr: "fd00:c::/120" }] }
---
apiVersion: cilium.io/v2
kind: CiliumLoadBalancerIPPool
metadata: { name: gate }
spec:
  blocks: [{ cidr: 10.0.1.0/28 }]
  disabled: true
  serviceSelector: { matchLabels: { io.kubernetes.service.namespace: edge, io.kubernetes.service.name: gate } }`,
    services: {
      "a/plain": { ...DUAL, has: ["10.0.0.7", "fd00:c::7"] },
      "a/fixed": { annotations: { "io.cilium/lb-ipam-ips": "10.0.0.9" }, has: ["10.0.0.9"] },
      "a/field": { loadBalancerIP: "10.0.0.10", has: ["10.0.0.10"] },
      "a/dns": { annotations: { "lbipam.cilium.io/sharing-key": "k" }, ports: [53], has: ["10.0.0.12"] },
      "b/ntp": { annotations: { "lbipam.cilium.io/sharing-key": "k" }, ports: [123], has: ["10.0.0.12"] },
      "c/apart": { annotations: { "lbipam.cilium.io/sharing-key": "k" }, has: ["10.0.0.14"] },
      "edge/gate": { has: ["10.0.1.5"] },
    },
  },
];

test.each(MIGRATIONS)(
  "$product: every Service keeps its addresses where possible",
  async ({ product, pools, services }) => {
    const cluster = new TestCluster();
    const all = Object.entries(services).map(([key, options]) => ({
      namespace: key.split("/")[0] ?? "",
      name: key.split("/")[1] ?? "",
      options,
    }));
    for (const { namespace, name, options } of all) {
      cluster.service(name, { ...options, namespace });
      cluster.overwriteStatus(name, options.has, namespace);
    }
    const items = cluster.api.list("services").map((one) => ({ apiVersion: "v1", kind: "Service", ...one }));
    const { objects, problems } = importFrom(product, [
      { name: "pools.yaml", content: pools },
      { name: "services.json", content: JSON.stringify({ apiVersion: "v1", kind: "List", items }) },
    ]);
    expect(problems).toEqual([]);
    for (const { kind, metadata, ...rest } of objects as unknown as readonly {
      kind: string;
      metadata: Json;
      spec?: Json;
    }[]) {
      const { name, namespace, annotations = {} } = fields(metadata);
      const { addresses, ...spec } = fields(rest.spec);
      if (kind === "IPPool") cluster.pool(String(name), texts(addresses), spec);
      else cluster.edit(String(name), { metadata: { annotations }, spec }, String(namespace));
    }
    // Cilium clears the status when its pools are deleted.
    if (product === "cilium") for (const { namespace, name } of all) cluster.overwriteStatus(name, [], namespace);
    cluster.restart();
    await cluster.settle();
    const after = all.map(({ namespace, name }) => [`${namespace}/${name}`, cluster.addresses(name, namespace)]);
    const wanted = Object.entries(services).map(([key, { has, gets = has }]) => [key, gets]);
    expect(Object.fromEntries(after)).toEqual(Object.fromEntries(wanted));
    // A Service whose request cannot be met would stay pending for ever.
    const reasons = all.map(({ namespace, name }) => cluster.serviceCondition(name, namespace).split(":")[0]);
    expect([...new Set(reasons)]).toEqual(["Assigned"]);
  },
);
