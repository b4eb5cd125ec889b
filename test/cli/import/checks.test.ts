/** Tests how the import checks its result against the controller's rules and the rest of the cluster. */
import { describe, expect, test } from "@jest/globals";
import { importFrom } from "../../../cli/import/import.ts";
import { formatImportSummary } from "../../../cli/import/summary.ts";
import { daemonSet, node, object, service } from "./objects.ts";
import { runImport } from "./run-import.ts";

const pool = (spec: object = {}) =>
  object("metallb.io/v1beta1", "IPAddressPool", "lab", { addresses: ["10.0.0.10-10.0.0.20"], ...spec });
const withStatus = (text: string, status: object) => JSON.stringify({ ...JSON.parse(text), status });
const containing = (text: string) => expect.stringContaining(text);
const GLOBAL = "range-global: 10.0.0.10-10.0.0.20";

describe("the controller's pool checks", () => {
  test("name the pool and the namespace that lose an overlap", () => {
    const { notes } = runImport(
      "kube-vip",
      "range-red: 10.0.0.30-10.0.0.59\nrange-tan: 10.0.0.40-10.0.0.49",
      service("web", {}, "10.0.0.41", { loadBalancerIP: "10.0.0.41" }, { namespace: "tan" }),
    );
    expect(notes.filter((note) => note.includes("is also in"))).toEqual([
      expect.stringMatching(/^IPPool tan: 10.0.0.40-10.0.0.49 is also in IPPool "red".* namespace tan$/),
    ]);
    expect(notes).toContainEqual(containing("Service tan/web: Requests 10.0.0.41, but IPPool red does not allow"));
  });

  test.each([
    ["a node address", node("n1", "10.0.0.12"), "Not allocatable: 10.0.0.12 (an address of node n1)"],
    ["a pod CIDR", node("n1", "10.9.0.1", { podCIDRs: ["10.0.0.0/24"] }), "overlaps the pod CIDR 10.0.0.0/24"],
    [
      "a Service CIDR",
      object("networking.k8s.io/v1", "ServiceCIDR", "main", { cidrs: ["10.0.0.0/16"] }),
      "overlaps the Service CIDR 10.0.0.0/16",
    ],
    [
      "an external IP",
      service("old", {}, "", { type: "ClusterIP", externalIPs: ["10.0.0.11"] }),
      "10.0.0.11 (in spec.externalIPs of Service x/old)",
    ],
  ])("find %s in a pool", (_, other, note) => {
    expect(runImport("metallb", pool(), other).notes).toContainEqual(containing(note));
  });

  test("fail the import for a pool that the controller would reject", () => {
    const content = pool({ addresses: ["10.0.0.0/7"], avoidBuggyIPs: true });
    expect(importFrom("metallb", [{ name: "a.yaml", content }]).problems).toMatchObject([
      { text: containing("Berth would reject IPPool lab: spec.avoidBuggyIPs") },
    ]);
  });
});

describe("a plain pool", () => {
  const advertisement = (spec: object = {}) => object("metallb.io/v1beta1", "L2Advertisement", "all", spec);
  const importFiles = (...contents: string[]) =>
    importFrom(
      "metallb",
      contents.map((content) => ({ name: "a.yaml", content })),
    );

  test("has no warning, and the summary says what the files do not show", () => {
    const result = importFiles(pool(), advertisement());
    expect(result.yaml.match(/^#.*/gm)).toEqual(["# Berth IPPools imported from MetalLB."]);
    expect(formatImportSummary(result).split("\n")).toEqual([
      "Converted 1 pool. The cluster was not changed.",
      containing("To also check the Services' current addresses and the nodes' subnets"),
    ]);
  });

  test("has a summary of one line with its Nodes and Services", () => {
    const result = importFiles(pool(), advertisement(), node("n1", "10.0.0.2"), service("web", {}, "10.0.0.10"));
    expect(formatImportSummary(result)).toBe("Converted 1 pool. The cluster was not changed.");
  });

  test("gets a warning for the ranges that are far from every Node, unless it names an interface", () => {
    const rest = [pool({ addresses: ["10.0.0.16/28", "10.5.0.16/28", "fd00::10/124"] }), node("n1", "10.0.0.2")];
    expect(runImport("metallb", advertisement(), ...rest).notes).toEqual([
      expect.stringMatching(/^IPPool lab: No Node has an address near 10.5.0.16.28, fd00::10.124\. .*l2.interfaces/),
    ]);
    expect(runImport("metallb", advertisement({ interfaces: ["eth0"] }), ...rest).notes).toEqual([]);
  });

  test("has its warnings in the summary only if the output is not on the terminal", () => {
    const result = importFiles(pool());
    expect(formatImportSummary(result, false)).toMatch(/^warning: No L2Advertisement/);
    expect(formatImportSummary(result, true)).toMatch(/^Converted 1 pool with 1 warning\./);
  });
});

test("refuses a selector that the API server would reject", () => {
  const serviceSelectors = [{ matchExpressions: [{ key: "a", operator: "In" }] }];
  expect(runImport("metallb", pool({ serviceAllocation: { serviceSelectors } })).problems).toEqual([
    containing("invalid label selector"),
  ]);
});

describe("a Service's address", () => {
  test("is not put in a pool if it belongs to a node", () => {
    const web = service("web", {}, "10.0.0.2", { loadBalancerIP: "10.0.0.2" });
    const { pools, services, notes } = runImport("kube-vip", GLOBAL, web, node("n1", "10.0.0.2"));
    expect(Object.keys(pools)).toEqual(["global"]);
    expect(services).toEqual({ "x/web": { loadBalancerIP: null } });
    expect(notes).toContainEqual(expect.stringMatching(/Cannot keep 10.0.0.2 .*: it is an address of node n1$/));
  });

  test("is not put in a pool if it is the control plane's", () => {
    const kubeVip = daemonSet({ image: "kube-vip", env: [{ name: "address", value: "10.0.0.2" }] });
    const { pools, notes } = runImport(
      "kube-vip",
      GLOBAL,
      kubeVip,
      service("web", {}, "10.0.0.2", { loadBalancerIP: "10.0.0.2" }),
    );
    expect(Object.keys(pools)).toEqual(["global"]);
    expect(notes).toContainEqual(expect.stringMatching(/Cannot keep 10.0.0.2 .*: it is the control plane address/));
  });

  test("is not suggested for a pool if it belongs to a node, or might", () => {
    const noteOn = (...nodes: string[]) =>
      runImport("metallb", pool(), service("web", {}, "10.0.0.2"), ...nodes).notes.find((note) =>
        note.startsWith("Service"),
      );
    expect(noteOn(node("n1", "10.0.0.2"))).toMatch(/an address of node n1\. Berth will assign a new address \(update/);
    expect(noteOn()).toContain("Do not add a node's own address");
  });

  test("is reported as lost if it is the first of a /64", () => {
    const { notes } = runImport("metallb", pool({ addresses: ["fd00::/120"] }), service("web", {}, "fd00::"));
    expect(notes).toContainEqual(containing("Service x/web: Cannot keep fd00::"));
  });

  test.each([
    ["10.9.0.1", "Requests 10.9.0.1, which is not in any imported pool"],
    ["10.0.0.11,10.0.0.12", "Berth will reject this Service's request: both 10.0.0.11 and 10.0.0.12"],
  ])("gets a note if the request %s cannot be met", (ips, note) => {
    const web = service("web", { "metallb.io/loadBalancerIPs": ips }, "");
    expect(runImport("metallb", pool(), web).notes).toContainEqual(containing(note));
  });
});

describe("address use that is recorded outside Services", () => {
  const eip = object("network.kubesphere.io/v1alpha2", "Eip", "lab", { address: "10.0.0.0/28", protocol: "layer2" });
  const kubeVipServices = JSON.stringify({ services: [{ vip: "10.0.0.12", serviceName: "web" }] });
  test.each([
    ["openelb", withStatus(eip, { used: { "10.0.0.12": "x/web" } }), "Eip lab: Records 10.0.0.12 (x/web) as in use"],
    ["kube-vip", `${GLOBAL}\nkubevip-services: '${kubeVipServices}'`, "Records 10.0.0.12 (web) as in use"],
    [
      "metallb",
      withStatus(pool(), { assignedIPv4: 1 }),
      "counts 1 assigned addresses, but the Services in the input use 0",
    ],
  ] as const)("%s: gets a note unless a Service has the address", (product, config, note) => {
    expect(runImport(product, config).notes).toContainEqual(containing(note));
    expect(runImport(product, config, service("web", {}, "10.0.0.12")).notes).not.toContainEqual(
      expect.stringMatching(/Records|counts/),
    );
  });
});

describe("the speakers' placement", () => {
  const SPEAKER = { image: "example.org/metallb/speaker:v1" };
  const EDGE = { nodeSelector: { "kubernetes.io/os": "linux", role: "edge" } };
  const affinity = (...nodeSelectorTerms: object[]) => ({
    affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } },
  });
  const exists = (key: string) => ({ matchExpressions: [{ key, operator: "Exists" }] });
  const group = object("purelb.io/v2", "ServiceGroup", "lab", { local: { v4pools: [{ pool: "10.0.0.0/28" }] } });
  const eip = object("network.kubesphere.io/v1alpha2", "Eip", "lab", { address: "10.0.0.0/28", protocol: "layer2" });
  const kubeVip = (env: object, pod?: object) =>
    daemonSet({ image: "kube-vip", env: Object.entries(env).map(([name, value]) => ({ name, value })) }, pod);

  test.each([
    ["metallb", "a DaemonSet", pool(), daemonSet(SPEAKER, EDGE)],
    [
      "metallb",
      "node affinity",
      pool(),
      daemonSet(SPEAKER, affinity({ matchExpressions: [{ key: "role", operator: "In", values: ["edge"] }] })),
    ],
    ["metallb", "Helm values", pool(), JSON.stringify({ speaker: EDGE })],
    ["metallb", "the operator's object", pool(), object("metallb.io/v1beta1", "MetalLB", "metallb", EDGE)],
    ["purelb", "Helm values", group, JSON.stringify({ lbnodeagent: EDGE })],
    ["openelb", "a DaemonSet", eip, daemonSet({ image: "kubesphere/openelb-speaker" }, EDGE)],
    ["kube-vip", "a DaemonSet", "range-lab: 10.0.0.1-10.0.0.9", kubeVip({ svc_enable: "true" }, EDGE)],
  ] as const)("%s: becomes l2.nodeSelector from %s", (product, _, config, speakers) => {
    expect(runImport(product, config, speakers).pools["lab"]?.["l2"]).toEqual({
      nodeSelector: { matchLabels: { role: "edge" } },
    });
  });

  test("narrows an advertisement's own selector", () => {
    const advertisement = object("metallb.io/v1beta1", "L2Advertisement", "a", {
      interfaces: ["eth1"],
      nodeSelectors: [{ matchLabels: { rack: "a" } }],
    });
    expect(runImport("metallb", pool(), advertisement, daemonSet(SPEAKER, EDGE)).pools["lab"]?.["l2"]).toEqual({
      interfaces: ["eth1"],
      nodeSelector: { matchLabels: { rack: "a", role: "edge" } },
    });
  });

  test.each([
    ["alternatives", affinity(exists("a"), exists("b"))],
    ["node names", affinity({ matchFields: [{ key: "metadata.name", operator: "In", values: ["n1"] }] })],
  ])("gets a note if it uses %s", (_, pod) => {
    const { pools, notes } = runImport("metallb", pool(), daemonSet(SPEAKER, pod));
    expect(pools["lab"]).not.toHaveProperty("l2");
    expect(notes).toContainEqual(
      expect.stringMatching(/^DaemonSet speaker: .*Berth will also announce from the other nodes/),
    );
  });

  test("is not taken from other DaemonSets", () => {
    expect(runImport("metallb", pool(), daemonSet({ image: "logger" }, EDGE)).pools["lab"]).not.toHaveProperty("l2");
    expect(runImport("kube-vip", GLOBAL, kubeVip({ cp_enable: "true" }, EDGE)).pools["global"]).not.toHaveProperty(
      "l2",
    );
  });

  test("gets a note that names the nodes whose taints the speakers do not tolerate", () => {
    const tainted = (key: string, at: number) =>
      node(`n${at}`, `10.9.0.${at + 1}`, { taints: [{ key, effect: "NoSchedule" }] });
    const nodes = ["gpu", "db", "node.kubernetes.io/unschedulable"].map(tainted);
    const speakers = daemonSet(SPEAKER, { tolerations: [{ key: "db", operator: "Exists" }] });
    expect(runImport("metallb", pool(), speakers, ...nodes).notes).toContainEqual(
      containing("the taints of node n0, but"),
    );
  });

  test("comes with kube-vip's interface and BGP mode, and MetalLB's class", () => {
    const arp = runImport("kube-vip", GLOBAL, kubeVip({ svc_enable: "true", vip_interface: "eth1" }));
    expect(arp.pools["global"]?.["l2"]).toEqual({ interfaces: ["eth1"] });
    const bgp = runImport("kube-vip", GLOBAL, kubeVip({ svc_enable: "true", vip_interface: "lo", bgp_enable: "true" }));
    expect(bgp.pools["global"]).not.toHaveProperty("l2");
    expect(bgp.pools["global"]?.["bgp"]).toEqual({});
    const withClass = runImport("metallb", pool(), daemonSet({ ...SPEAKER, args: ["--lb-class=a.example/b"] }));
    expect(withClass.notes).toContainEqual(containing('only loadBalancerClass "a.example/b"'));
  });
});
