/** Tests importing Kustomize directories. */
import { describe, expect, test } from "@jest/globals";
import { importTree } from "./import-tree.ts";
import { daemonSet, joinDocuments, object } from "./objects.ts";
import { runImport } from "./run-import.ts";

const metallb = (kind: string, name: string, spec: object = {}) => object("metallb.io/v1beta1", kind, name, spec);
const pool = (name: string, octet: number) => metallb("IPAddressPool", name, { addresses: [`10.0.${octet}.0/28`] });
const LAN = joinDocuments(pool("lan", 1), metallb("L2Advertisement", "all"));
const PEER = metallb("BGPPeer", "gateway", { myASN: 65001, peerASN: 65002, peerAddress: "10.0.1.254" });
const PEER_PATCH = { target: { kind: "BGPPeer" }, patch: "- { op: replace, path: /spec/peerASN, value: 65003 }" };
const COMMAND = "`kubectl kustomize ./app | kubectl berth import metallb -`";
const containing = (text: string) => expect.stringContaining(text);

describe("a file that the Kustomization does not list", () => {
  const files = {
    "app/kustomization.yaml": { resources: ["lan.yaml"], namespace: "metallb-system" },
    "app/lan.yaml": LAN,
    "app/retired.yaml": pool("retired", 2),
    "app/unrelated.yaml": "not: [yaml",
  };

  test("is skipped, with a warning if it has configuration", async () => {
    expect(await importTree(files)).toEqual({
      names: ["lan"],
      notes: [containing("./app/retired.yaml: Skipped, because ./app/kustomization.yaml does not list it")],
      problems: [],
    });
  });

  test("is skipped in a subdirectory too", async () => {
    const { names } = await importTree({ ...files, "app/old/pool.yaml": pool("old", 3) }, ["app"], true);
    expect(names).toEqual(["lan"]);
  });

  test("is skipped if the Kustomization is empty", async () => {
    expect((await importTree({ ...files, "app/kustomization.yaml": "" })).names).toEqual([]);
  });

  test("is imported with a warning if the user names it", async () => {
    const { names, notes } = await importTree(files, ["app", "app/retired.yaml"]);
    expect(names).toEqual(["lan", "retired"]);
    expect(notes).toEqual([containing("./app/retired.yaml: Imported, although")]);
  });
});

describe("resources", () => {
  const files = {
    "app/kustomization.yml": { resources: ["../base", "more"], components: ["../guests"] },
    "app/more/Kustomization": { bases: ["../../base"], resources: ["dmz.yaml"] },
    "app/more/dmz.yaml": pool("dmz", 2),
    "base/kustomization.yaml": { resources: ["lan.yaml"] },
    "base/lan.yaml": LAN,
    "guests/kustomization.yaml": { kind: "Component", resources: ["pool.yaml"] },
    "guests/pool.yaml": pool("guests", 3),
  };

  test.each([
    [["app"], false],
    [["app/kustomization.yml"], false],
    [["."], true],
  ])("are followed through bases and components from %j", async (paths, isRecursive) => {
    expect(await importTree(files, paths, isRecursive)).toEqual({
      names: ["lan", "dmz", "guests"],
      notes: [],
      problems: [],
    });
  });

  test("of several overlays get a warning", async () => {
    const { notes } = await importTree(
      { ...files, "staging/kustomization.yaml": { resources: ["../base"] } },
      ["."],
      true,
    );
    expect(notes).toEqual([containing("Several Kustomize directories were combined: ./app, ./staging.")]);
  });

  test("that are remote or missing get a warning without credentials", async () => {
    const resources = ["https://user:hidden@git.example/lb?token=hidden", "gone.yaml", "lan.yaml"];
    expect(await importTree({ "app/kustomization.yaml": { resources }, "app/lan.yaml": LAN })).toEqual({
      names: ["lan"],
      notes: [
        containing(": https://git.example/lb is not a local file"),
        containing(": gone.yaml is not a local file"),
      ],
      problems: [],
    });
  });

  test("that are all remote fail the import with the command that fetches them", async () => {
    const { problems } = await importTree({ "app/kustomization.yaml": { resources: ["git.example/lb"] } });
    expect(problems).toEqual([containing("no MetalLB pools found. Import the output of `kubectl kustomize ./app`")]);
  });

  test("that form a cycle are refused", async () => {
    const cycle = {
      "app/kustomization.yaml": { resources: ["../b"] },
      "b/kustomization.yaml": { resources: ["../app"] },
    };
    await expect(importTree(cycle)).rejects.toThrow(/kustomization.yaml includes itself/);
  });
});

describe("changes", () => {
  const importWith = (changes: object, more: object = {}) =>
    importTree({
      "base/kustomization.yaml": { resources: ["all.yaml"] },
      "base/all.yaml": joinDocuments(LAN, metallb("BGPAdvertisement", "all"), PEER),
      "app/kustomization.yaml": { resources: ["../base"], ...changes },
      ...more,
    });
  const fragment = { "app/edit.yaml": metallb("BGPPeer", "gateway", { peerASN: 65003 }) };
  const replacement = { source: { kind: "ConfigMap" }, targets: [{ select: { kind: "BGPPeer" } }] };

  test.each<[string, object, object]>([
    ["an inline patch", { patches: [PEER_PATCH] }, {}],
    ["a patch file", { patches: [{ path: "edit.yaml" }] }, fragment],
    ["patchesStrategicMerge", { patchesStrategicMerge: ["edit.yaml"] }, fragment],
    ["patchesJson6902", { patchesJson6902: [PEER_PATCH] }, {}],
    ["a replacement", { replacements: [replacement] }, {}],
    [
      "a transformer",
      { transformers: ["edit.yaml"] },
      { "app/edit.yaml": { kind: "PatchTransformer", ...PEER_PATCH } },
    ],
    [
      "a component",
      { components: ["../edit"] },
      { "edit/kustomization.yaml": { kind: "Component", patches: [PEER_PATCH] } },
    ],
  ])("to the configuration are refused: %s", async (_, changes, more) => {
    expect((await importWith(changes, more)).problems).toEqual([containing(COMMAND)]);
  });

  test.each<[string, unknown]>([
    ["patches", [{ target: { name: "gateway" }, patch: "[]" }]],
    ["namePrefix", "home-"],
    ["commonLabels", { site: "home" }],
    ["configMapGenerator", [{ name: "a", literals: ["b=c"] }]],
    ["helmCharts", [{ name: "metallb" }]],
  ])("that might affect it get a warning: %s", async (field, value) => {
    const { notes, problems } = await importWith({ [field]: value });
    expect(problems).toEqual([]);
    expect(notes[0]).toContain(`does not apply ${field}. If that affects pools, peers or speakers, run ${COMMAND}`);
  });

  test("to another application are ignored", async () => {
    const other = { "web/kustomization.yaml": { namePrefix: "a-", patches: [{ target: { kind: "Deployment" } }] } };
    expect(await importTree({ "app/lan.yaml": LAN, ...other }, ["."], true)).toEqual({
      names: ["lan"],
      notes: [],
      problems: [],
    });
  });

  test("do not keep a generator's file from being read", async () => {
    const { names } = await importTree({
      "app/kustomization.yaml": { configMapGenerator: [{ name: "config", files: ["config=pools.yaml"] }] },
      "app/pools.yaml": "address-pools: [{ name: old, addresses: [10.0.0.0/28] }]",
    });
    expect(names).toEqual(["old"]);
  });

  const flux = (spec: object) => object("kustomize.toolkit.fluxcd.io/v1", "Kustomization", "lb", spec);
  test.each([
    ["Flux", flux({ patches: [PEER_PATCH] })],
    [
      "Argo CD",
      object("argoproj.io/v1alpha1", "Application", "lb", { source: { kustomize: { patches: [PEER_PATCH] } } }),
    ],
  ])("in an object of %s are refused", (_, content) => {
    expect(runImport("metallb", content, LAN, PEER).problems).toEqual([containing("a Kustomization modifies")]);
  });

  test("in an object of Flux get a warning if they may affect the speakers", () => {
    const content = joinDocuments(flux({ patches: [{ target: { kind: "DaemonSet" } }] }), LAN);
    expect(runImport("metallb", content).notes).toEqual([]);
    expect(runImport("metallb", content, daemonSet({ image: "metallb/speaker" })).notes).toEqual([
      containing("Kustomization lb: The import does not apply patches"),
    ]);
  });

  test("do not include Flux's health checks", () => {
    expect(runImport("metallb", flux({ healthChecks: [{ kind: "IPAddressPool" }] }), LAN).problems).toEqual([]);
  });
});
