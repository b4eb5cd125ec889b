/** Tests the warnings about input that can change or create a Service, and that the import does not evaluate. */
import { describe, expect, test } from "@jest/globals";
import type { Product } from "../../../cli/import/import.ts";
import { importTree } from "./import-tree.ts";
import { joinDocuments, object, service } from "./objects.ts";
import { runImport } from "./run-import.ts";

type Files = Readonly<Record<string, string | object>>;

const IPS = "purelb.io/addresses";
const POOL = object("purelb.io/v1", "ServiceGroup", "default", {
  local: { v4pool: { subnet: "10.0.0.0/24", pool: "10.0.0.2-10.0.0.99" } },
});
const CLASS = { "purelb.io/allocated-by": "PureLB" };
const shop = (ip = "10.0.0.5", status = "", metadata = {}) =>
  service("shop", { ...CLASS, [IPS]: ip }, status, {}, metadata);
const flux = (spec: object) =>
  object("kustomize.toolkit.fluxcd.io/v1", "Kustomization", "apps", { path: "./base", ...spec });
const argo = (source: object) => object("argoproj.io/v1alpha1", "Application", "apps", { source });
const release = (values: object, name = "dns") => object("helm.toolkit.fluxcd.io/v2", "HelmRelease", name, { values });
const overlay = (fields: object) => ({ "live/kustomization.yaml": { resources: ["../base"], ...fields } });
const EDIT = "- { op: remove, path: /metadata/annotations }";
const PATCH = { target: { kind: "Service" }, patch: EDIT };
const FRAGMENT = object("v1", "Service", "shop", {});
const containing = (text: string) => expect.stringContaining(text);

/** Imports a repository in which base/ has the Service x/shop. Leaves out the warnings that the pool alone gets. */
async function importRepository(files: Files) {
  const base = { "base/kustomization.yaml": { resources: ["shop.yaml"] }, "base/shop.yaml": shop() };
  const { names, notes, problems } = await importTree({ "pool.yaml": POOL, ...base, ...files }, ["."], true, "purelb");
  expect(problems).toEqual([]);
  const usual = runImport("purelb", POOL).notes;
  return { patched: names.slice(1), notes: notes.filter((note) => !usual.includes(note)) };
}

describe("a Service gets a warning and no patch", () => {
  test.each<[string, object, Files?]>([
    ["namespace", { namespace: "y" }],
    ["namePrefix", { namePrefix: "a-" }],
    ["nameSuffix", { nameSuffix: "-a" }],
    ["commonAnnotations", { commonAnnotations: { [IPS]: "10.0.0.6" } }],
    ["labels", { labels: [{ pairs: { a: "b" } }] }],
    ["patches", { patches: [PATCH] }],
    [
      "patches",
      {
        patches: [
          { target: { kind: "Job" }, patch: EDIT },
          { target: { name: "shop" }, patch: EDIT },
        ],
      },
    ],
    ["patches", { patches: [{ target: { kind: "Serv.*" }, patch: EDIT }] }],
    ["patches", { patches: [{ patch: FRAGMENT }] }],
    ["patches", { patches: [{ path: "edit.yaml" }] }, { "live/edit.yaml": FRAGMENT }],
    ["patches", { patches: [{ path: "edit.patch" }] }, { "live/edit.patch": FRAGMENT }],
    ["patchesStrategicMerge", { patchesStrategicMerge: ["edit.yaml"] }, { "live/edit.yaml": FRAGMENT }],
    ["patchesJson6902", { patchesJson6902: [PATCH] }],
    [
      "replacements",
      { replacements: [{ path: "r.yaml" }] },
      { "live/r.yaml": [{ source: { kind: "Job" }, targets: [{ select: {} }] }] },
    ],
    ["transformers", { transformers: ["t.yaml"] }, { "live/t.yaml": { kind: "PrefixTransformer" } }],
    ["namePrefix", { components: ["../c"] }, { "c/kustomization.yaml": { kind: "Component", namePrefix: "a-" } }],
    ["components", { components: ["https://git.example/c"] }],
  ])("given Kustomize's %s in %j", async (field, fields, files = {}) => {
    const { patched, notes } = await importRepository({ ...overlay(fields), ...files });
    expect(patched).toEqual([]);
    expect(notes.at(-1)).toBe(
      `Service x/shop (./base/shop.yaml): Not checked and gets no patch, because the import does not evaluate ${field} in ./live/kustomization.yaml. Import the pools with the output of \`kubectl kustomize ./live\` instead, or import from the cluster`,
    );
  });

  test("with the outermost directory as the one to build", async () => {
    const base = { "base/kustomization.yaml": { resources: ["shop.yaml"], namespace: "y" } };
    const { notes } = await importRepository({ ...overlay({}), ...base });
    expect(notes).toEqual([expect.stringMatching(/namespace in .\/base\/.*`kubectl kustomize .\/live`/)]);
  });

  const nested = { target: { kind: "Kustomization" }, patch: "spec: { targetNamespace: y }" };
  const template = { spec: { source: { path: "{{ .path }}", kustomize: { nameSuffix: "-a" } } } };
  test.each<[string, Files]>([
    ["targetNamespace in Kustomization apps", { "a.yaml": flux({ targetNamespace: "y" }) }],
    [
      "targetNamespace in Kustomization apps",
      { "a.yaml": flux({ path: "live", targetNamespace: "y" }), ...overlay({}) },
    ],
    ["patches in Kustomization apps", { "a.yaml": flux({ path: "./", patches: [PATCH] }) }],
    ["patches in Kustomization apps", { "a.yaml": flux({ path: "more", patches: [nested] }), "more/b.yaml": flux({}) }],
    ["spec.components in Kustomization apps", { "a.yaml": flux({ components: ["../c"] }) }],
    ["namePrefix in Application apps", { "a.yaml": argo({ path: "base", kustomize: { namePrefix: "a-" } }) }],
    ["plugin in Application apps", { "a.yaml": argo({ path: "base", plugin: {} }) }],
    [
      "nameSuffix in ApplicationSet all",
      { "a.yaml": object("argoproj.io/v1alpha1", "ApplicationSet", "all", { template }) },
    ],
    [
      "the default namespace in Application apps",
      { "a.yaml": argo({ path: "base" }), "base/shop.yaml": shop("10.0.0.5", "", { namespace: null }) },
    ],
    [`\${SHOP} in ${IPS}`, { "base/shop.yaml": shop(`\${SHOP}`) }],
    [`\${APP} in name`, { "base/shop.yaml": shop("10.0.0.5", "", { name: `\${APP}` }) }],
    [`the placeholder in ${IPS}`, { "base/shop.yaml": shop("{{ .Values.ip }}") }],
    [
      "the object or the values that contain it",
      { "base/shop.yaml": release({ extra: [JSON.parse(shop())] }, "purelb") },
    ],
  ])("given %s", async (cause, files) => {
    const { patched, notes } = await importRepository(files);
    expect(patched).toEqual([]);
    expect(notes[0]).toContain(`does not evaluate ${cause}. Import from the cluster`);
  });

  test("if it has two different definitions", async () => {
    expect(await importRepository({ "other.yaml": shop("10.0.0.6") })).toEqual({
      patched: [],
      notes: [
        containing(
          "Service x/shop (./base/shop.yaml, ./other.yaml): Not checked and gets no patch, because its definitions differ",
        ),
      ],
    });
  });

  test("if Flux applies a file that the Kustomization above it does not list", async () => {
    const files = { "base/kustomization.yaml": { resources: [] }, "base/app/shop.yaml": shop() };
    const { notes } = await importRepository({ ...files, "a.yaml": flux({ path: "base/app" }) });
    expect(notes).toEqual([expect.stringMatching(/^.\/base\/app\/shop.yaml: .*Kustomization apps applies it/)]);
  });
});

test.each<[string, Files]>([
  ["a list of resources", overlay({})],
  ["the namespace that it already has", overlay({ namespace: "x" })],
  ["images and generated ConfigMaps", overlay({ images: [{ name: "a" }], configMapGenerator: [{ name: "a" }] })],
  ["a patch of another kind", overlay({ patches: [{ target: { kind: "ServiceAccount" }, patch: EDIT }] })],
  [
    "a patch file for another kind",
    { ...overlay({ patches: [{ target: { kind: "Job" }, path: "e.yaml" }] }), "live/e.yaml": EDIT },
  ],
  [
    "a replacement that only reads it",
    overlay({ replacements: [{ source: { kind: "Service" }, targets: [{ select: { kind: "Job" } }] }] }),
  ],
  [
    "a change to a ClusterIP Service",
    { "b/kustomization.yaml": { resources: ["s.yaml"], namespace: "y" }, "b/s.yaml": FRAGMENT },
  ],
  ["a Flux Kustomization without changes", { "a.yaml": flux({ prune: true, postBuild: { substitute: { A: "b" } } }) }],
  [
    "Flux's changes to another directory",
    { "a.yaml": flux({ path: "bas", targetNamespace: "y" }), "bas/s.yaml": FRAGMENT },
  ],
  ["an identical copy", { "copy.yaml": shop() }],
  ["an unlisted copy", { "base/retired.yaml": shop("10.0.0.6"), "a.yaml": flux({}) }],
  ["a copy from the cluster", { ...overlay({ patches: [PATCH] }), "export.yaml": shop("10.0.0.6", "10.0.0.6") }],
])("a Service gets its patch and no warning, given %s", async (_, files) => {
  expect(await importRepository(files)).toEqual({ patched: ["shop"], notes: [] });
});

describe("a Service that is not in the input", () => {
  test.each<[Product, string, string]>([
    ["metallb", "metallb.io/loadBalancerIPs", ""],
    ["cilium", "io.cilium/lb-ipam-ips", ", and add berth.dev/ips here too"],
    ["kube-vip", "kube-vip.io/loadbalancerIPs", ", and add berth.dev/ips here too"],
    ["openelb", "eip.openelb.kubesphere.io/v1alpha1", ", and add berth.dev/ips here too"],
    ["purelb", IPS, ", and add berth.dev/ips here too"],
  ])("gets a warning with the annotation to add for %s", (product, name, addition) => {
    expect(runImport(product, release({ service: { annotations: { [name]: "10.0.0.7" } } })).notes).toContain(
      `HelmRelease dns: Sets ${name}: 10.0.0.7 on a Service that is not checked and gets no patch. Import from the cluster${addition}`,
    );
  });

  const gateway = (spec: object) => object("gateway.networking.k8s.io/v1", "Gateway", "edge", spec);
  const parameters = [{ name: "service.annotations.purelb\\.io/service-group", value: "default" }];
  const toLoadBalancer = { target: { kind: "Service" }, patch: "- { op: add, path: /spec/type, value: LoadBalancer }" };
  test.each<[RegExp, string | object, Files?]>([
    [/^Gateway edge: Sets spec.addresses/, gateway({ addresses: [{ value: "10.0.0.7" }] })],
    [/^Gateway edge: Sets purelb/, gateway({ infrastructure: { annotations: { [IPS]: "10.0.0.7" } } })],
    [
      /^Ingress web: Sets purelb/,
      object("networking.k8s.io/v1", "Ingress", "web", {}, { annotations: { [IPS]: "10.0.0.7" } }),
    ],
    [
      /^HelmChartConfig traefik: Sets purelb/,
      object("helm.cattle.io/v1", "HelmChartConfig", "traefik", { valuesContent: `a:\n  ${IPS}: 10.0.0.7` }),
    ],
    [/^Application apps: .*add berth.dev\/pool/, argo({ chart: "dns", helm: { parameters } })],
    [/^.\/a.yaml: Configures a LoadBalancer/, { service: { type: "LoadBalancer" } }],
    [/^Services from HelmRelease dns are not checked/, release({ service: { loadBalancerIP: "" } })],
    [/^Services from Kustomization apps are/, flux({ path: "elsewhere" })],
    [/^Services from .\/dns\/Chart.yaml are/, {}, { "dns/Chart.yaml": { name: "dns" } }],
    [/^Services from helmCharts in .\/live/, {}, overlay({ helmCharts: [{ name: "dns" }] })],
    [
      /^patches in .\/b\/.*`kubectl kustomize .\/b`/,
      {},
      { "b/kustomization.yaml": { resources: ["s.yaml"], patches: [toLoadBalancer] }, "b/s.yaml": FRAGMENT },
    ],
  ])("gets the warning %s", async (warning, content, files = {}) => {
    expect(await importRepository({ "a.yaml": content, ...files })).toEqual({
      patched: ["shop"],
      notes: [expect.stringMatching(warning)],
    });
  });
});

test("a large repository gets few warnings, which name every request", async () => {
  const names = Array.from({ length: 60 }, (_, index) => `app${index}`);
  const { notes } = await importRepository({
    "charts.yaml": joinDocuments(
      ...names.flatMap((name) => [release({}, `${name}-db`), release({ [IPS]: "10.0.0.7" }, name)]),
    ),
    "services.yaml": joinDocuments(...names.map((name) => shop(`\${IP}`, "", { name }))),
  });
  expect(notes).toHaveLength(23);
  expect(notes.join()).toMatch(/Service x\/app59 .*HelmRelease app59\./);
});

test("an invalid request is not said to keep an address that the input lacks", () => {
  expect(runImport("purelb", POOL, shop("SHOP_IP")).notes).toContainEqual(
    expect.stringMatching(/^Service x\/shop: Its address request is invalid.*import from the cluster$/),
  );
});
