/** Puts unexpected values into every input field. The import must never throw, and its output must be valid. */
import { expect, test } from "@jest/globals";
import type { Product } from "../../../cli/import/import.ts";
import { fields, type Json } from "../../../lib/model/decode.ts";
import { IS_FULL } from "../../scale.ts";
import { object, service } from "./objects.ts";
import { runImport } from "./run-import.ts";

/** Only every STEP-th variation is tried. STEP is coprime with the number of unexpected values. */
const STEP = IS_FULL ? 1 : 17;

const ODD: readonly Json[] = [
  null,
  "",
  " ",
  "x y\n",
  "0",
  -1,
  1.5,
  1e20,
  true,
  [],
  [null],
  [[]],
  {},
  { a: null },
  "2001:db8::/32",
  "$(X)",
];

const metallb = (kind: string, spec: object) =>
  object("metallb.io/v1beta1", kind, "a", spec, { namespace: "m", labels: { a: "b" } });
const range = { pool: "10.0.0.1/28" };
const samples: readonly { readonly product: Product; readonly texts: readonly string[] }[] = [
  {
    product: "metallb",
    texts: [
      metallb("IPAddressPool", {
        addresses: ["10.0.0.0/28"],
        autoAssign: true,
        avoidBuggyIPs: true,
        serviceAllocation: {
          priority: 1,
          namespaces: ["a"],
          namespaceSelectors: [{ matchLabels: { a: "b" } }],
          serviceSelectors: [{ matchExpressions: [{ key: "a", operator: "In", values: ["b"] }] }],
        },
      }),
      metallb("L2Advertisement", {
        ipAddressPools: ["a"],
        ipAddressPoolSelectors: [{ matchLabels: { a: "b" } }],
        nodeSelectors: [{ matchLabels: { a: "b" } }],
        interfaces: ["eth0"],
        serviceSelectors: [{ matchLabels: { a: "b" } }],
        preferredNodeSelectors: [{ weight: 1, preference: { matchLabels: { a: "b" } } }],
      }),
      JSON.stringify({
        peers: [{}],
        "address-pools": [{ name: "b", protocol: "layer2", addresses: ["10.1.0.0/28"], "auto-assign": false }],
      }),
      service("s", { "metallb.io/address-pool": "a", "metallb.universe.tf/loadBalancerIPs": "10.0.0.3" }, "10.0.0.3"),
    ],
  },
  {
    product: "openelb",
    texts: [
      object("network.kubesphere.io/v1alpha2", "Eip", "a", {
        ...{ address: "10.0.0.0/28", protocol: "layer2", interface: "eth0", disable: false, priority: 1 },
        ...{ namespaces: ["a"], namespaceSelector: { a: "b" } },
      }),
      service(
        "s",
        { "eip.openelb.kubesphere.io/v1alpha1": "10.0.0.3", "eip.openelb.kubesphere.io/v1alpha2": "a" },
        "10.0.0.3",
      ),
    ],
  },
  {
    product: "purelb",
    texts: [
      object("purelb.io/v2", "ServiceGroup", "a", {
        ...{ namespaces: ["a"], enforceNamespaces: true, namespaceDefault: true },
        local: { ...range, v4pool: range, v6pool: { pool: "fd00::1-fd00::9" }, v4pools: [range], multiPool: true },
      }),
      object("purelb.io/v1", "LBNodeAgent", "a", { local: { localint: "eth0" } }),
      service(
        "s",
        { "purelb.io/addresses": "10.0.0.3", "purelb.io/service-group": "a", "purelb.io/allow-shared-ip": "k" },
        "10.0.0.3",
      ),
    ],
  },
  {
    product: "kube-vip",
    texts: [
      object("apps/v1", "DaemonSet", "a", {
        template: { spec: { containers: [{ image: "kube-vip", env: [{ name: "address", value: "10.0.0.1" }] }] } },
      }),
      JSON.stringify({
        "cidr-global": "10.0.0.0/28",
        "interface-global": "eth0",
        "skip-end-ips-in-cidr": "true",
        "allow-share-global": "true",
      }),
      service("s", { "kube-vip.io/loadbalancerIPs": "10.0.0.3" }, "10.0.0.3"),
      JSON.stringify({
        nodeSelector: { a: "b" },
        env: { bgp_enable: "true", bgp_as: 1, bgp_peers: "10.1.0.1:2", bgp_hold_time: 9 },
      }),
    ],
  },
  {
    product: "cilium",
    texts: [
      object("cilium.io/v2", "CiliumLoadBalancerIPPool", "a", {
        ...{
          blocks: [{ cidr: "10.0.0.0/28" }, { start: "10.0.1.1", stop: "10.0.1.9" }],
          allowFirstLastIPs: "No",
          disabled: false,
        },
        serviceSelector: { matchLabels: { "io.kubernetes.service.namespace": "x", a: "b" } },
      }),
      object("cilium.io/v2alpha1", "CiliumL2AnnouncementPolicy", "a", {
        ...{ loadBalancerIPs: true, interfaces: ["^eth[0-9]+"], nodeSelector: { matchLabels: { a: "b" } } },
        serviceSelector: { matchExpressions: [{ key: "a", operator: "In", values: ["b"] }] },
      }),
      service("s", { "lbipam.cilium.io/ips": "10.0.0.3", "lbipam.cilium.io/sharing-key": "k" }, "10.0.0.3"),
      object("cilium.io/v2", "CiliumBGPAdvertisement", "a", {
        advertisements: [{ advertisementType: "Service", service: { addresses: ["LoadBalancerIP"] }, selector: {} }],
      }),
    ],
  },
];

/** Yields copies of `value` with `odd` substituted at each position in turn. */
function* changed(value: Json, odd: Json): Generator<Json> {
  yield odd;
  if (Array.isArray(value)) {
    for (const [index, item] of value.entries()) for (const next of changed(item, odd)) yield value.with(index, next);
  } else if (typeof value === "object" && value !== null) {
    for (const [key, item] of Object.entries(fields(value)))
      for (const next of changed(item ?? null, odd)) yield { ...fields(value), [key]: next };
  }
}

test.each(samples)("$product: handles an unexpected value in any field", ({ product, texts }) => {
  const seen = new Set<string>();
  let tried = 0;
  for (const [index, text] of texts.entries()) {
    for (const odd of ODD) {
      for (const value of changed(JSON.parse(text), odd)) {
        tried += 1;
        if (tried % STEP !== 0) continue;
        const { problems } = runImport(product, ...texts.with(index, JSON.stringify(value)));
        for (const problem of problems) seen.add(problem);
      }
    }
  }
  // Each problem gives its location and ends with a remedy.
  expect([...seen].filter((problem) => !/^[1-4]\.yaml, .*document 1.*: /.test(problem))).toEqual([]);
  expect(seen.size).toBeGreaterThan(2);
});
