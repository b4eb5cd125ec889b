import { describe, expect, test } from "@jest/globals";
import { joinDocuments, object, service } from "./objects.ts";
import { runImport } from "./run-import.ts";

const DEFAULT = { annotations: { "eip.openelb.kubesphere.io/is-default-eip": "true" } };
const SERVED = { "lb.kubesphere.io/v1alpha1": "openelb" };
const eip = (name: string, spec: object = {}, metadata: object = {}) =>
  object(
    "network.kubesphere.io/v1alpha2",
    "Eip",
    name,
    { address: "10.0.0.0/28", protocol: "layer2", ...spec },
    metadata,
  );
const ADDRESSES = ["10.0.0.0/28"];

describe("converts an Eip to an IPPool", () => {
  test.each<{
    readonly name: string;
    readonly spec?: object;
    readonly metadata?: object;
    readonly becomes: object;
    readonly note?: RegExp;
  }>([
    { name: "makes the default Eip assign automatically", metadata: DEFAULT, becomes: {} },
    {
      name: "recognises the default annotation from when OpenELB was called Porter",
      metadata: { annotations: { "eip.porter.kubesphere.io/is-default-eip": "true" } },
      becomes: {},
    },
    { name: "turns off autoAssign for any other Eip", becomes: { autoAssign: false } },
    {
      name: "converts a single address",
      spec: { address: "10.0.0.9" },
      becomes: { addresses: ["10.0.0.9/32"], autoAssign: false },
    },
    {
      name: "converts an interface name",
      spec: { interface: "eth0" },
      becomes: { autoAssign: false, l2: { interfaces: ["eth0"] } },
    },
    {
      name: "handles an interface selected by a destination that it can reach",
      spec: { interface: "can_reach:10.0.0.1" },
      becomes: { autoAssign: false },
      note: /can_reach:10\.0\.0\.1 was not imported/,
    },
    {
      name: "handles a disabled Eip",
      spec: { disable: true },
      metadata: DEFAULT,
      becomes: { autoAssign: false },
      note: /is disabled in OpenELB/,
    },
    { name: "keepalived", spec: { protocol: "vip" }, becomes: { autoAssign: false }, note: /keepalived is not needed/ },
    {
      name: "treats an Eip without a protocol as BGP",
      spec: { protocol: null, interface: "eth0" },
      becomes: { autoAssign: false, bgp: {} },
      note: /no BGPPeer was imported/,
    },
    {
      name: "assigns automatically in the Eip's namespaces",
      spec: { namespaces: ["a"], namespaceSelector: { team: "yes", stage: 1 } },
      becomes: { namespaces: ["a"], namespaceSelector: { matchLabels: { team: "yes", stage: "1" } } },
      note: /Services in other namespaces cannot use this pool/,
    },
    {
      name: "opens the default Eip to every namespace",
      spec: { namespaces: ["a"] },
      metadata: DEFAULT,
      becomes: {},
      note: /its namespace restrictions were not imported/,
    },
  ])("$name", ({ spec, metadata, becomes, note }) => {
    const { pools, notes, problems } = runImport("openelb", eip("a", spec, metadata));
    expect(problems).toEqual([]);
    expect(pools).toEqual({ a: { addresses: ADDRESSES, ...becomes } });
    expect(notes.filter((text) => text.startsWith("IPPool a: "))).toEqual(
      note === undefined ? [] : [expect.stringMatching(note)],
    );
    expect(notes).toContainEqual(expect.stringContaining("BERTH_CLASS_LESS=false"));
  });

  test("treats a missing priority as 0, which comes first, and puts the default Eip last", () => {
    const namespaces = ["a"];
    const all = [
      eip("rest", { priority: 1 }, DEFAULT),
      eip("late", { namespaces, priority: 5 }),
      eip("first", { namespaces }),
    ];
    const { pools } = runImport("openelb", joinDocuments(...all));
    expect(Object.entries(pools).map(([name, { priority }]) => [name, priority])).toEqual([
      ["rest", undefined],
      ["late", 6],
      ["first", 1],
    ]);
  });

  test("reports an unknown protocol as a problem", () => {
    expect(runImport("openelb", eip("a", { protocol: "l2" })).problems).toEqual([
      '1.yaml, document 1, Eip a, spec.protocol "l2": must be one of: layer2, vip, bgp',
    ]);
  });
});

describe("Services", () => {
  const pools = joinDocuments(eip("a", {}, DEFAULT), eip("b", { address: "10.0.1.0/28", namespaces: ["y"] }));
  test.each<{ readonly name: string; readonly given: string; readonly patch?: object; readonly note?: RegExp }>([
    { name: "leaves a Service without a request unchanged", given: service("s", SERVED, "10.0.0.3") },
    {
      name: "converts a request for an address",
      given: service("s", { ...SERVED, "eip.openelb.kubesphere.io/v1alpha1": "10.0.0.3" }, "10.0.0.3"),
      patch: { "berth.dev/ips": "10.0.0.3" },
    },
    {
      name: "converts a request for a pool",
      given: service("s", { ...SERVED, "eip.porter.kubesphere.io/v1alpha2": "a" }, "10.0.0.3"),
      patch: { "berth.dev/pool": "a" },
    },
    {
      name: "keeps the current address when the requested pool does not contain it",
      given: service("s", { ...SERVED, "eip.openelb.kubesphere.io/v1alpha2": "a" }, "10.0.1.3"),
      note: /Requests pool "a", but its address is from another pool/,
    },
    {
      name: "keeps the current address when another one is requested",
      given: service("s", { ...SERVED, "eip.openelb.kubesphere.io/v1alpha1": "10.0.0.9" }, "10.0.0.3"),
      note: /Requests 10\.0\.0\.9, which is not assigned to it/,
    },
    {
      name: "converts the request of a Service that has no address yet",
      given: service("s", { ...SERVED, "eip.openelb.kubesphere.io/v1alpha1": "10.0.0.9" }, ""),
      patch: { "berth.dev/ips": "10.0.0.9" },
    },
    {
      name: "reports a Service in a namespace that the pool does not allow",
      given: service("s", { ...SERVED, "eip.openelb.kubesphere.io/v1alpha2": "b" }, "10.0.1.3"),
      note: /If recreated, the Service gets no address from that pool unless you add "x" to spec\.namespaces$/,
    },
  ])("$name", ({ given, patch, note }) => {
    const { services, notes } = runImport("openelb", joinDocuments(pools, given));
    expect(services).toEqual(patch === undefined ? {} : { "x/s": patch });
    expect(notes.filter((text) => text.startsWith("Service "))).toEqual(
      note === undefined ? [] : [expect.stringMatching(note)],
    );
  });

  test("adds a sharing key to Services that share an address, as far as their ports allow", () => {
    const at = (creationTimestamp: string) => ({ creationTimestamp });
    const request = { loadBalancerIP: "10.0.0.3" };
    const { services, notes } = runImport(
      "openelb",
      joinDocuments(
        pools,
        service("third", SERVED, "10.0.0.3", request, at("2026-01-03T00:00:00Z")),
        service("first", SERVED, "10.0.0.3", request, at("2026-01-01T00:00:00Z")),
        service(
          "second",
          SERVED,
          "10.0.0.3",
          { ...request, ports: [{ port: 80, protocol: "UDP" }] },
          at("2026-01-02T00:00:00Z"),
        ),
        service(
          "local",
          SERVED,
          "10.0.0.3",
          { ports: [{ port: 81 }], externalTrafficPolicy: "Local" },
          at("2026-01-04T00:00:00Z"),
        ),
      ),
    );
    const key = { "berth.dev/sharing-key": "10.0.0.3" };
    expect(services).toEqual({ "x/first": key, "x/second": key, "x/third": { loadBalancerIP: null } });
    expect(notes).toContainEqual(
      expect.stringMatching(
        /^Service x\/third: Cannot keep 10\.0\.0\.3 .*Service x\/first already uses port 80\/TCP on that address$/,
      ),
    );
    expect(notes).toContainEqual(
      expect.stringMatching(/^Service x\/local: Cannot keep 10\.0\.0\.3 .*externalTrafficPolicy/),
    );
  });
});
