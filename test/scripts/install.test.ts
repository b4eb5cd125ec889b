import { describe, expect, test } from "@jest/globals";
import { readCluster } from "../../cli/cluster/read.ts";
import { parseUsableIps } from "../../lib/address/ip.ts";
import type { JsonObject } from "../../lib/model/decode.ts";
import { parseIPPool } from "../../lib/model/ip-pool.ts";
import { checkCluster, checkPool, checkServiceLb, type LinuxNode, parsePool } from "../../scripts/install/checks.ts";
import {
  buildImage,
  chooseImageSource,
  IMPORTED,
  parseRegistry,
  requireImportable,
} from "../../scripts/install/image.ts";
import { planPools, readRelease } from "../../scripts/install/release.ts";
import { checkTrialPool, chooseTrial } from "../../scripts/install/trial.ts";
import { fakeApiFor, HEALTHY_CLUSTER } from "../cli/fixtures.ts";
import { pool, service } from "../objects.ts";

const node = (addresses: readonly string[], info: LinuxNode["info"] = {}): LinuxNode => ({
  name: "pi",
  isReady: true,
  addresses: parseUsableIps(addresses),
  labels: {},
  info,
});
const nodes = [node(["192.168.0.210", "fd00::10"])];
const problemsOf = (text: string, subnets: readonly string[] = []) => checkPool(parsePool(text, nodes), nodes, subnets);

describe("POOL", () => {
  test.each(["192.168.0.50-70", "192.168.0.50 – 192.168.0.70", "192.168.0.16/28, fd00::1:0/112", "DHCP"])(
    "accepts %s",
    (text) => expect(problemsOf(text)).toEqual([]),
  );

  test.each([
    ["192.168.1.200-192.168.1.220", "outside the nodes' subnet (assuming a /24)"],
    ["192.168.0.250-192.168.1.5", "outside the nodes' subnet"],
    ["fd01::1-fd01::9", "outside the nodes' subnet (assuming a /64)"],
    ["192.168.0.200-220", "contains the address of pi"],
  ])("refuses %s, and suggests a range without a node", (text, problem) => {
    const [message] = problemsOf(text);
    expect(message).toContain(problem);
    expect(message).toMatch(/pi 192\.168\.0\.210 fd00::10.*POOL=192\.168\.0\.150-192\.168\.0\.170/);
  });

  test("uses the speakers' subnets once they are known", () => {
    expect(problemsOf("192.168.1.200-220", ["192.168.0.0/23"])).toEqual([]);
    expect(problemsOf("192.168.0.50-70", ["192.168.0.128/25"])).toHaveLength(1);
  });

  test.each([
    ["", "POOL is required"],
    ["192.168.0.200/24", "has host bits set"],
    ["127.0.0.1", "loopback"],
  ])("rejects %j", (text, message) => expect(() => parsePool(text, nodes)).toThrow(message));
});

test("finds ServiceLB on a k3s server before it has a DaemonSet", () => {
  const check = (...args: readonly string[]) =>
    checkServiceLb([{ name: "pi", annotations: { "k3s.io/node-args": JSON.stringify(args) } }]);
  expect(check("server", "--disable", "traefik")).toEqual([expect.stringMatching(/on pi.*--disable=servicelb/)]);
  expect(check("server", "--servicelb-namespace=lb")).toHaveLength(1);
  expect(check("server", "--disable", "traefik,servicelb")).toEqual([]);
  expect(check("server", "--disable=servicelb")).toEqual([]);
  expect(check("agent")).toEqual([]);
});

test("the addresses that a disabled ServiceLB left in a Service's status are no competitor", async () => {
  const check = async (writer: string, ...names: readonly string[]) => {
    const services = [service("traefik", { ip: "10.0.0.1", writer })];
    const cluster = await readCluster(fakeApiFor({ ...HEALTHY_CLUSTER, services, virtualips: [] }), true);
    const daemonSets = names.map((name) => ({ name, images: [], env: [] }));
    return checkCluster(cluster, { version: "v1.33.1+k3s1", proxy: undefined, daemonSets, isInstalled: false });
  };
  expect(await check("k3s")).toEqual([]);
  expect(await check("k3s", "kube-system/svclb-traefik-1")).toEqual([expect.stringContaining("ServiceLB is running")]);
  expect(await check("cilium-operator-lb-ipam")).toHaveLength(1);
});

test("a node with a 32-bit system is named, with the remedy", async () => {
  await expect(buildImage([node([], { architecture: "arm" })])).rejects.toThrow(/pi \(arm\).*64-bit/);
});

test("a release that Helm left pending is reported with the command that clears it", async () => {
  const read = (status: string) => {
    const listed = JSON.stringify([{ name: "berth", status }]);
    const helm = async (args: readonly string[]) => (args[0] === "list" ? listed : "{}");
    return readRelease(fakeApiFor(HEALTHY_CLUSTER), { context: "home", isLab: false, kubectl: helm, helm });
  };
  await expect(read("pending-install")).rejects.toThrow("helm uninstall berth --namespace=berth-system");
  await expect(read("pending-upgrade")).rejects.toThrow("helm rollback berth --namespace=berth-system");
  await expect(read("failed")).resolves.toBeDefined();
});

test.each([
  ["example.com", "example.com/berth", false],
  ["https://example.com/team/berth/", "example.com/team/berth", false],
  ["http://nas:5000/", "nas:5000/berth", true],
])("REGISTRY=%s", (text, repository, isPlainHttp) =>
  expect(parseRegistry(text)).toEqual({ kind: "push", repository, isPlainHttp }),
);

test("a REGISTRY with a tag is rejected", () => {
  expect(() => parseRegistry("example.com/berth:1")).toThrow('REGISTRY: invalid value "example.com/berth:1"');
});

describe("INSTALL_IMAGE", () => {
  test.each([
    ["nas:5000/team/lb", "1.0"],
    ["localhost/berth", "dev"],
    ["example.com/berth", `1@sha256:${"a".repeat(64)}`],
  ])("accepts %s:%s", (repository, tag) => {
    expect(chooseImageSource(`${repository}:${tag}`, "")).toEqual({ kind: "existing", repository, tag });
  });

  test.each(["nas:5000/berth", "https://example.com/berth:1", `example.com/berth@sha256:${"a".repeat(64)}`])(
    "rejects %s",
    (text) => expect(() => chooseImageSource(text, "")).toThrow(`INSTALL_IMAGE: invalid value "${text}"`),
  );

  test("excludes REGISTRY, and remains until the user asks for a build", () => {
    expect(() => chooseImageSource("example.com/berth:1", "nas")).toThrow("only one");
    const previous = chooseImageSource("example.com/berth:1", "");
    expect(chooseImageSource("", "", previous)).toEqual(previous);
    expect(chooseImageSource("none", "", previous)).toEqual(IMPORTED);
    expect(chooseImageSource("", "nas", previous)).toMatchObject({ kind: "push", repository: "nas/berth" });
  });
});

// 4a6b0c8f wrote the first three.
test.each([
  ["true", "localhost/berth", { kind: "import" }],
  ["true", "nas/berth", { kind: "push", isPlainHttp: false }],
  ["http", "nas/berth", { kind: "push", isPlainHttp: true }],
  ["existing", "nas/berth", { kind: "existing", tag: "1" }],
])("reads a release with the label %s and the image %s", async (label, repository, source) => {
  const helm = async (args: readonly string[]) => {
    const listed = args.includes(`--selector=berth.dev/make-install=${label}`) ? [{ status: "deployed" }] : [];
    return JSON.stringify(args[0] === "list" ? listed : { image: { repository, tag: "1" } });
  };
  const release = await readRelease(fakeApiFor({}), { context: "home", isLab: false, kubectl: helm, helm });
  expect(release?.source).toEqual({ repository, ...source });
});

test("only k3s and plain containerd need no registry", () => {
  const check =
    (containerRuntimeVersion: string, kubeletVersion: string, osImage = "Debian") =>
    () =>
      requireImportable([node([], { containerRuntimeVersion, kubeletVersion, osImage })]);
  expect(check("containerd://2.0.5-k3s1", "v1.33.1+k3s1")).not.toThrow();
  expect(check("containerd://1.7.24", "v1.33.1")).not.toThrow();
  expect(check("containerd://2.0.5-k3s1", "v1.33.1+rke2r1")).toThrow("REGISTRY=");
  expect(check("containerd://2.0.5", "v1.33.1", "Talos (v1.10.3)")).toThrow("REGISTRY=");
  expect(check("cri-o://1.33.0", "v1.33.1")).toThrow("REGISTRY=");
  const microK8s = {
    ...node([], { containerRuntimeVersion: "containerd://1.6.36" }),
    labels: { "microk8s.io/cluster": "true" },
  };
  expect(() => requireImportable([microK8s])).toThrow("REGISTRY=");
});

describe("the chart's pools on a second run", () => {
  const other = { name: "other", addresses: ["192.168.0.9/32"] };
  const addresses = ["192.168.0.50-192.168.0.70", "fd00::1:0/112"];
  const release = {
    pools: [{ name: "default", addresses, priority: 5 }, other],
    isDeployed: true,
    isTrial: false,
    tag: "old",
    source: IMPORTED,
  };
  const liveOther = [parseIPPool(pool(other.name, other.addresses)) ?? []].flat();
  const plan = (text: string | undefined, spec: JsonObject = { addresses }) => {
    const live = [parseIPPool({ metadata: { name: "default" }, spec }) ?? [], liveOther].flat();
    return planPools(release, live, text === undefined ? undefined : parsePool(text, nodes));
  };

  test.each([undefined, "192.168.0.50-70"])("stay as they are with POOL=%s", (text) => {
    expect(plan(text)).toEqual({ pools: release.pools, deleted: [], isChanged: false });
  });

  test("keep an edit made with kubectl", () => {
    expect(plan(undefined, { dhcp: {} }).pools).toEqual([{ name: "default", dhcp: {}, priority: 5 }, other]);
  });

  test("POOL replaces only its IP family in the pool default", () => {
    const pools = [{ name: "default", addresses: ["fd00::1:0/112"], dhcp: {}, priority: 5 }, other];
    expect(plan("dhcp")).toEqual({ pools, deleted: [], isChanged: true });
    expect(plan("192.168.0.8", { dhcp: {} }).pools?.[0]).toEqual({
      name: "default",
      addresses: ["192.168.0.8/32"],
      priority: 5,
    });
  });

  test("lose a deleted pool, unless POOL asks for it or Helm failed before creating it", () => {
    expect(planPools(release, liveOther, undefined)).toMatchObject({ pools: [other], deleted: ["default"] });
    expect(planPools(release, liveOther, "dhcp")).toMatchObject({ pools: [other, { name: "default" }], deleted: [] });
    expect(planPools({ ...release, isDeployed: false }, [], undefined).pools).toEqual(release.pools);
  });

  test("stay unset if the user manages them outside the chart", () => {
    expect(planPools({ ...release, pools: undefined }, [], undefined).pools).toBeUndefined();
  });
});

describe("TRIAL", () => {
  test("is chosen by the first run, and never changes", () => {
    expect([undefined, false, true].map((wasTrial) => chooseTrial("", wasTrial))).toEqual([false, false, true]);
    expect([chooseTrial("1", undefined), chooseTrial("yes", true), chooseTrial("0", false)]).toEqual([
      true,
      true,
      false,
    ]);
    expect(() => chooseTrial("1", false)).toThrow("leave out TRIAL");
    expect(() => chooseTrial("0", true)).toThrow("helm uninstall");
    expect(() => chooseTrial("metallb", undefined)).toThrow('TRIAL: invalid value "metallb"');
  });

  test("accepts the other load balancer, but neither its addresses nor other problems", async () => {
    const services = [
      service("theirs", { ip: "10.0.0.50", writer: "controller" }),
      service("ours", { ip: "10.0.0.60", spec: { loadBalancerClass: "berth.dev/l2" } }),
    ];
    const api = fakeApiFor({ ...HEALTHY_CLUSTER, services, ipaddresspools: [pool("home", ["10.0.0.64/28"])] });
    const cluster = await readCluster(api);
    const daemonSets = [{ name: "metallb-system/speaker", images: [], env: [] }];
    const environment = { version: "v1.28.0", proxy: undefined, daemonSets, isInstalled: false };
    expect(checkCluster(cluster, environment, true)).toEqual([expect.stringContaining("v1.28.0 is not supported")]);
    const check = async (text: string) => (await checkTrialPool(api, cluster, parsePool(text, nodes))).join();
    expect(await check("10.0.0.50-64")).toContain("overlaps MetalLB's pool home, the Service default/theirs");
    expect(await check("10.0.0.51-63")).toBe("");
  });
});
