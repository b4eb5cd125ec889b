/** Tests where `import` finds another load balancer's configuration. */

import { mkdirSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "@jest/globals";
import { importFrom } from "../../../cli/import/import.ts";
import { MAX_INPUT_BYTES } from "../../../cli/import/input/limits.ts";
import { readFiles, readProductConfig } from "../../../cli/import/read.ts";
import { formatImportSummary } from "../../../cli/import/summary.ts";
import type { KubeApi } from "../../../lib/kube/api.ts";
import { errorFromStatus } from "../../../lib/kube/errors.ts";
import type { Json } from "../../../lib/model/decode.ts";
import { service } from "../../objects.ts";
import { fakeApiFor } from "../fixtures.ts";
import { daemonSet } from "./objects.ts";

const POOL = { metadata: { name: "home", namespace: "metallb-system" }, spec: { addresses: ["10.0.0.10-10.0.0.20"] } };
const ADVERTISEMENT = { metadata: { name: "home", namespace: "metallb-system" }, spec: {} };

test("reads lists from the cluster and skips resources that it does not have", async () => {
  const lists: Readonly<Record<string, Json>> = {
    "/apis/metallb.io/v1beta1/ipaddresspools": {
      apiVersion: "metallb.io/v1beta1",
      kind: "IPAddressPoolList",
      items: [POOL],
    },
    "/apis/metallb.io/v1beta1/l2advertisements": {
      apiVersion: "metallb.io/v1beta1",
      kind: "L2AdvertisementList",
      items: [ADVERTISEMENT],
    },
    "/api/v1/services": { apiVersion: "v1", kind: "ServiceList", items: [service("web", { ip: "10.0.0.12" })] },
  };
  const none = fakeApiFor({});
  const files = await readProductConfig(
    { ...none, get: async (path) => lists[path] ?? (await none.get(path)) },
    "metallb",
  );
  const { objects, problems } = importFrom("metallb", files);
  expect(problems).toEqual([]);
  expect(objects).toEqual([
    expect.objectContaining({ kind: "IPPool", spec: expect.objectContaining({ addresses: ["10.0.0.10-10.0.0.20"] }) }),
  ]);
});

test("finds MetalLB's old ConfigMap in the speakers' namespace, and ignores other ConfigMaps", async () => {
  const config = "address-pools: [{ name: old, addresses: [10.0.0.0/28] }]";
  const api = fakeApiFor({
    daemonsets: [JSON.parse(daemonSet({ image: "metallb/speaker:v0.12.1" }))],
    configmaps: [
      { metadata: { name: "release" }, data: { config } },
      { metadata: { name: "notes" }, data: { text: "address-pools: [" } },
    ],
  });
  const get: KubeApi["get"] = (path) => api.get(path.replace(/\/namespaces\/(?!lb\/).*/, "/missing"));
  const { objects, problems } = importFrom("metallb", await readProductConfig({ ...api, get }, "metallb"));
  expect(problems).toEqual([]);
  expect(objects).toMatchObject([{ metadata: { name: "old" } }]);
});

test("reads each Cilium pool once, although the cluster serves it in two versions", async () => {
  const api = fakeApiFor({
    ciliumloadbalancerippools: [{ metadata: { name: "lab" }, spec: { blocks: [{ start: "10.0.0.5" }] } }],
    ciliuml2announcementpolicies: [
      { metadata: { name: "all" }, spec: { loadBalancerIPs: true, interfaces: ["^eth0$"] } },
    ],
    configmaps: [{ metadata: { name: "cilium-config" }, data: { "default-lb-service-ipam": "none" } }],
  });
  const { objects, problems, yaml } = importFrom("cilium", await readProductConfig(api, "cilium"));
  expect(problems).toEqual([]);
  expect(objects).toMatchObject([{ spec: { addresses: ["10.0.0.5/32"], l2: { interfaces: ["eth0"] } } }]);
  expect(yaml).toContain("BERTH_CLASS_LESS=false");
});

test.each(["v2", "v2alpha1"])("reads Cilium's BGP advertisements as %s", async (version) => {
  const advertisements = [{ advertisementType: "Service", service: { addresses: ["LoadBalancerIP"] }, selector: {} }];
  const api = fakeApiFor({
    ciliumloadbalancerippools: [{ metadata: { name: "lab" }, spec: { blocks: [{ start: "10.0.0.5" }] } }],
    ciliumbgpadvertisements: [{ metadata: { name: "all" }, spec: { advertisements } }],
  });
  const get: KubeApi["get"] = (path) =>
    api.get(path.includes("cilium.io") && !path.includes(`/${version}/`) ? "/missing" : path);
  const { objects, unchecked } = importFrom("cilium", await readProductConfig({ ...api, get }, "cilium"));
  expect(objects).toMatchObject([{ spec: { bgp: { peers: [] } } }]);
  expect(unchecked).toEqual([]);
});

test("warns if it may not list Nodes, and fails if it may not list Services", async () => {
  const api = fakeApiFor({ ipaddresspools: [POOL] });
  const without = (resource: string): KubeApi => ({
    ...api,
    get: (path) =>
      path.endsWith(resource) ? Promise.reject(errorFromStatus(403, { message: "forbidden" })) : api.get(path),
  });
  const { notes } = importFrom("metallb", await readProductConfig(without("nodes"), "metallb"));
  expect(notes).toContainEqual({ about: "/api/v1/nodes", text: expect.stringContaining("permission to list nodes") });
  await expect(readProductConfig(without("services"), "metallb")).rejects.toThrow("forbidden");
});

describe("MetalLB's BGPPeers", () => {
  const peer = (name: string) => ({ metadata: { name }, spec: { myASN: 1, peerASN: 2, peerAddress: "10.0.1.1" } });
  const api = fakeApiFor({ ipaddresspools: [POOL], bgpadvertisements: [ADVERTISEMENT] });
  const importWith = async (lists: Readonly<Record<string, () => Promise<Json>>>) => {
    const get: KubeApi["get"] = (path) => lists[path]?.() ?? api.get(path);
    return importFrom("metallb", await readProductConfig({ ...api, get }, "metallb"));
  };
  const older = {
    "/apis/metallb.io/v1beta1/bgppeers": async () => ({ items: [peer("older")] }),
    "/apis/berth.dev/v1alpha1/bgppeers": async () => ({ items: [peer("berth")] }),
  };
  const CURRENT = "/apis/metallb.io/v1beta2/bgppeers";

  test("are read as v1beta2, and as v1beta1 only if the cluster has nothing newer", async () => {
    const current = await importWith({ ...older, [CURRENT]: async () => ({ items: [peer("current")] }) });
    expect(current.objects.map(({ metadata }) => metadata.name)).toEqual(["home", "current"]);
    expect((await importWith(older)).objects.map(({ metadata }) => metadata.name)).toEqual(["home", "older"]);
    expect(formatImportSummary(current)).toMatch(/\nConverted 1 pool and 1 BGP peer with \d warnings\.[^\n]*$/);
  });

  test("give a warning if the user may not list them", async () => {
    const forbidden = () => Promise.reject(errorFromStatus(403, { message: "forbidden" }));
    const { notes, problems } = await importWith({ ...older, [CURRENT]: forbidden });
    expect(problems).toEqual([]);
    expect(notes).toContainEqual({ about: CURRENT, text: expect.stringContaining("permission to list bgppeers") });
  });
});

describe("files", () => {
  let directory: string;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "berth-import-"));
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  function write(name: string, content = ""): string {
    const path = join(directory, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
    return path;
  }
  const config = (name: string, range: string) => `address-pools: [{ name: ${name}, addresses: [${range}] }]`;

  test("reports a missing file by name", async () => {
    const file = join(directory, "pools.yaml");
    await expect(readFiles([file])).rejects.toThrow(`cannot read ${file}: `);
  });

  test("reads the manifests in a directory, and subdirectories only on request", async () => {
    write("a.yml", config("a", "10.0.0.0/28"));
    write("empty.yaml");
    write("README.md", "not: [yaml");
    write("more/b.yaml", config("b", "10.0.1.0/28"));
    const flat = importFrom("metallb", await readFiles([directory]));
    expect(flat.problems).toEqual([]);
    expect(flat.objects.map(({ metadata }) => metadata.name)).toEqual(["a"]);
    expect(flat.notes).toContainEqual({ about: join(directory, "more"), text: expect.stringContaining("add -R") });
    const recursive = importFrom("metallb", await readFiles([directory], true));
    expect(recursive.objects.map(({ metadata }) => metadata.name)).toEqual(["a", "b"]);
  });

  test("refuses a directory without manifests", async () => {
    await expect(readFiles([directory])).rejects.toThrow(`no .yaml, .yml or .json files in ${directory}`);
  });

  test("names the file with which the input becomes too large", async () => {
    const [first, second] = [write("a.yaml", "a: 1"), write("b.yaml")];
    truncateSync(second, MAX_INPUT_BYTES);
    await expect(readFiles([first, second])).rejects.toThrow(`cannot read ${second}: the input is larger than 128 MiB`);
  });

  test("stops reading endless input", async () => {
    await expect(readFiles(["/dev/zero"])).rejects.toThrow("cannot read /dev/zero: the input is larger than 128 MiB");
  });
});
