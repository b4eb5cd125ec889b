/** Tests what move, drain, undrain, pin and renumber write to the cluster and print. */

import { describe, expect, test } from "@jest/globals";
import type { Session } from "../../../cli/connect/session.ts";
import { drainNode, moveAddresses, pinAddresses, renumberPool, undrainNode } from "../../../cli/write/commands.ts";
import type { WriteSession } from "../../../cli/write/speaker-requests.ts";
import type { KubeApi } from "../../../lib/kube/api.ts";
import { fields, type Json } from "../../../lib/model/decode.ts";
import { node, pool, type ServiceParts, service, speaker, vip, withMetadata, withSpec } from "../../objects.ts";
import { LEASED_CLUSTER, leasedVip, MAC } from "../dhcp-cluster.ts";
import { fakeApiFor, HEALTHY_CLUSTER, type Lists } from "../fixtures.ts";

/** A fake API server whose lists reflect patches. `react` simulates how the controller and the speakers respond. */
function createSession(
  changes: Lists,
  react: (lists: Record<string, readonly Json[]>, path: string) => void = () => undefined,
) {
  const lists: Record<string, readonly Json[]> = { ...HEALTHY_CLUSTER, ...changes };
  const written: string[] = [];
  const printed: string[] = [];
  const patch: KubeApi["patch"] = async (path, _type, body) => {
    written.push(
      `${path.split("/").slice(-2).join("/")} ${JSON.stringify(fields(fields(body)["metadata"])["annotations"])}`,
    );
    react(lists, path);
    return body;
  };
  const forward = () => Promise.reject(new Error("nothing is forwarded"));
  const session: WriteSession = {
    dryRun: "none",
    api: { ...fakeApiFor(lists), patch },
    namespace: "default",
    forward,
    sleep: async () => undefined,
  };
  return { session, written, printed, print: (line: string) => void printed.push(line) };
}

const drained = (name: string) => node(name, {}, { "berth.dev/drained": "" });
const MOVED = { virtualips: [vip("10.0.0.10", "web", { holder: "n2" })] };

test("move: ties the request to the observed holder record and reports when the move is done", async () => {
  const { session, written, printed, print } = createSession({}, (lists) => Object.assign(lists, MOVED));
  await moveAddresses(session, "web", "n2", print);
  expect(written).toEqual(['virtualips/10.0.0.10 {"berth.dev/move-to":"n2/1"}']);
  expect(printed).toEqual(["10.0.0.10: n1 → n2"]);
});

test.each([
  ["rejects an unknown node", "web", "n9", 'node "n9" not found. Available: n1, n2'],
  ["rejects a Service without an address", "bare", "n2", "bare has no assigned address to move"],
])("move: %s", async (_, what, to, problem) => {
  const { session, written, print } = createSession({
    services: [...(HEALTHY_CLUSTER["services"] ?? []), service("bare")],
  });
  await expect(moveAddresses(session, what, to, print)).rejects.toThrow(problem);
  expect(written).toEqual([]);
});

test("move: rejects a drained node", async () => {
  const { session, written, print } = createSession({ nodes: [node("n1"), drained("n2")] });
  await expect(moveAddresses(session, "web", "n2", print)).rejects.toThrow("First run: kubectl berth undrain n2");
  expect(written).toEqual([]);
});

describe("move: a request that is not carried out", () => {
  const path = "/metadata/annotations/berth.dev~1move-to";
  const removal = [
    { op: "test", path, value: "n2/1" },
    { op: "remove", path },
  ];

  /** The VirtualIP keeps its holder and shows `request`. */
  function stuck(request: string, sleep: Session["sleep"] = async () => undefined, canRemove = true) {
    const held = withMetadata(vip("10.0.0.10", "web", { holder: "n1" }), {
      annotations: { "berth.dev/move-to": request },
    });
    const { session, print } = createSession({ virtualips: [held] });
    const removals: Json[] = [];
    const patch: KubeApi["patch"] = async (_path, type, body) => {
      if (type === "json" && !canRemove) throw new Error("connection lost");
      if (type === "json") removals.push(body);
      return body;
    };
    return { removals, done: moveAddresses({ ...session, sleep, api: { ...session.api, patch } }, "web", "n2", print) };
  }

  test.each([
    ["a timeout", async () => undefined, "was cancelled: timed out after 10 s"],
    ["an error", () => Promise.reject(new Error("broken")), "broken"],
    ["a signal", async () => process.listeners("SIGINT").at(-1)?.("SIGINT"), "was cancelled: interrupted"],
  ])("is removed after %s", async (_, sleep, message) => {
    const { done, removals } = stuck("n2/1", sleep);
    await expect(done).rejects.toThrow(message);
    expect(removals).toEqual([removal]);
  });

  test("does not remove another user's request", async () => {
    const { done, removals } = stuck("n3/1");
    await expect(done).rejects.toThrow("was cancelled: timed out");
    expect(removals).toEqual([]);
  });

  test("names the command if it cannot be removed", async () => {
    await expect(stuck("n2/1", undefined, false).done).rejects.toThrow(
      "kubectl annotate virtualip 10.0.0.10 berth.dev/move-to-",
    );
  });
});

test("drain marks the node and undrain removes the mark", async () => {
  const { session, written, printed, print } = createSession({}, (lists) => Object.assign(lists, MOVED));
  await drainNode(session, "n1", print);
  await undrainNode(session, "n1", print);
  expect(written).toEqual([
    expect.stringMatching(/^nodes\/n1 \{"berth.dev\/drained":"2/),
    'nodes/n1 {"berth.dev/drained":null}',
  ]);
  expect(printed).toEqual(["node/n1 drained", "node/n1 undrained"]);
});

test("pin: makes each Service request its current address", async () => {
  const { session, written, printed, print } = createSession({
    services: [...(HEALTHY_CLUSTER["services"] ?? []), service("bare")],
  });
  await pinAddresses(session, false, print);
  expect(written).toEqual(['services/web {"berth.dev/ips":"10.0.0.10"}']);
  expect(printed).toEqual(["default/web pinned to 10.0.0.10"]);
  const elsewhere = createSession({});
  await pinAddresses({ ...elsewhere.session, namespace: "shop" }, false, elsewhere.print);
  expect(elsewhere.written).toEqual([]);
});

test.each([
  ["the suffix of an address in the prefix", "2001:db8:a::53", undefined, "pinned to ::53"],
  ["the suffix of an address in an earlier prefix", "2001:db8:9::53", undefined, "pinned to ::53"],
  ["a static address with the same suffix in full", "fd00::53", undefined, "pinned to fd00::53"],
  ["a requested suffix again", "2001:db8:a::53", "::53", "pinned to ::53"],
  ["a requested address again", "2001:db8:a::53", "2001:db8:a::53", "pinned to 2001:db8:a::53"],
  ["nothing if another suffix is requested", "2001:db8:a::53", "::54", "not pinned: its current request"],
  ["nothing for the loopback address's suffix", "2001:db8:a::1", undefined, "not pinned: the suffix ::1 cannot"],
])("pin with dynamicIPv6 writes %s", async (_name, address, request, result) => {
  const lan = pool("lan", ["fd00::53"], { dynamicIPv6: { suffixes: ["::1-::ff"] } });
  const annotations = request === undefined ? {} : { "berth.dev/ips": request };
  const { session, written, printed, print } = createSession({
    ippools: [{ ...fields(lan), status: { ipv6Prefix: "2001:db8:a::/64" } }],
    services: [service("web", { ip: address, annotations, spec: { ipFamilies: ["IPv6"] } })],
    virtualips: [vip(address, "web")],
  });
  await pinAddresses(session, false, print);
  expect(printed).toEqual([expect.stringContaining(`default/web ${result}`)]);
  const [, pinned] = result.split("pinned to ");
  expect(written).toEqual(pinned === undefined ? [] : [`services/web {"berth.dev/ips":"${pinned}"}`]);
});

test.each([
  ["nothing", [], undefined, undefined],
  ["only the IPv6 address beside it", ["fd00::53"], undefined, "fd00::53"],
  ["an existing request again", [], "10.0.0.10", "10.0.0.10"],
])("pin for a DHCP address writes %s", async (_name, others, request, pinned) => {
  const annotations = request === undefined ? {} : { "berth.dev/ips": request };
  const { session, written, printed, print } = createSession({
    ippools: [pool("lan", others, { dhcp: {} })],
    services: [service("web", { ip: "10.0.0.10", annotations })],
    virtualips: [leasedVip("10.0.0.10", "web"), ...others.map((address) => vip(address, "web"))],
  });
  await pinAddresses(session, false, print);
  expect(written).toEqual(pinned === undefined ? [] : [`services/web {"berth.dev/ips":"${pinned}"}`]);
  expect(printed).toEqual([
    ...(request ? [] : [`default/web: 10.0.0.10 not pinned: reserve it for MAC ${MAC} on the DHCP server`]),
    ...(pinned ? [`default/web pinned to ${pinned}`] : []),
  ]);
});

test("renumber: leaves DHCP addresses alone, and says how to change one", async () => {
  const { session, written, printed, print } = createSession(LEASED_CLUSTER);
  await renumberPool(session, "lan", print);
  expect(written).toEqual([]);
  expect(printed).toEqual([expect.stringMatching(/^Nothing/), expect.stringContaining("reserve another for its MAC")]);
});

test("renumber: moves Services that are outside the pool, unless they request their address explicitly", async () => {
  const named = service("named", {
    ip: "10.0.0.11",
    annotations: { "berth.dev/ips": "10.0.0.11" },
    condition: ["Assigned", ""],
  });
  const changes = {
    ippools: [pool("lan", ["192.168.5.10-192.168.5.20"])],
    services: [...(HEALTHY_CLUSTER["services"] ?? []), named],
    virtualips: [...(HEALTHY_CLUSTER["virtualips"] ?? []), vip("10.0.0.11", "named", { holder: "n1" })],
    nodes: [node("n1")],
    leases: [speaker("n1")],
  };
  const { session, written, printed, print } = createSession(changes, (lists) => {
    lists["virtualips"] = [vip("192.168.5.10", "web"), vip("10.0.0.11", "named", { holder: "n1" })];
  });
  await renumberPool(session, "lan", print);
  expect(written).toEqual([expect.stringMatching(/^services\/web \{"berth.dev\/renumber":"2/)]);
  expect(printed).toEqual([
    "default/named not renumbered: it requests its address explicitly. Change the annotation or field that requests it",
    "default/web: 10.0.0.10 → 192.168.5.10",
  ]);
  await expect(renumberPool(session, "wan", print)).rejects.toThrow('IPPool "wan" not found. Available: lan');
});

test("renumber: fails if a Service still has its old address at the end", async () => {
  const { session, printed, print } = createSession({ ippools: [pool("lan", ["192.168.5.10-192.168.5.20"])] });
  await expect(renumberPool(session, "lan", print)).rejects.toThrow(
    "timed out after 60 s waiting for a new address for default/web",
  );
  expect(printed).toEqual([]);
});

test("drain: fails if an address stays although another node is eligible", async () => {
  const { session, printed, print } = createSession({ nodes: [drained("n1"), node("n2")] });
  await expect(drainNode(session, "n1", print)).rejects.toThrow(
    'timed out waiting for node "n1" to hand over 10.0.0.10',
  );
  expect(printed).toEqual([]);
});

test.each([
  ["there is no other node", [drained("n1")]],
  ["the others are drained too", [drained("n1"), drained("n2")]],
])("drain: an address stays where %s", async (_, nodes) => {
  const { session, printed, print } = createSession({ nodes });
  await drainNode(session, "n1", print);
  expect(printed).toEqual(["node/n1 still announces 10.0.0.10: no other node is eligible"]);
});

test.each<readonly [string, ServiceParts]>([
  ["another address", { annotations: { "berth.dev/ips": "10.0.0.11" } }],
  ["another address in spec.loadBalancerIP", { spec: { loadBalancerIP: "10.0.0.11" } }],
  ["an unparsable address", { annotations: { "berth.dev/ips": "10.0.0.x" } }],
  ["another pool", { annotations: { "berth.dev/pool": "wan" }, condition: ["RequestNotMet", ""] }],
])("pin: skips and reports a Service that requests %s", async (_, parts) => {
  const { session, written, printed, print } = createSession({
    services: [service("web", { ip: "10.0.0.10", ...parts })],
  });
  await pinAddresses(session, false, print);
  expect(written).toEqual([]);
  expect(printed).toEqual([expect.stringContaining("default/web not pinned")]);
});

test.each<[string, string, Readonly<Record<string, string>>, RegExp]>([
  ["only the family that left the pool", "10.0.0.10", {}, /"only-IPv6:2/],
  ["IPv6 beside an IPv4 address requested by name", "10.0.0.10", { "berth.dev/ips": "10.0.0.10" }, /"only-IPv6:2/],
  ["both families when both left", "10.0.0.20", {}, /renumber":"2/],
])("renumber changes %s", async (_name, v4, annotations, value) => {
  const changes = {
    ippools: [pool("lan", [v4, "fd0b::1"])],
    services: [service("web", { annotations, spec: { ipFamilies: ["IPv4", "IPv6"] } })],
    virtualips: [vip("10.0.0.10", "web"), vip("fd0a::1", "web")],
  };
  const { session, written, printed, print } = createSession(changes, (lists) => {
    lists["virtualips"] = [vip(v4, "web"), vip("fd0b::1", "web")];
  });
  await renumberPool(session, "lan", print);
  expect(written).toEqual([expect.stringMatching(value)]);
  expect(printed).toEqual([`default/web: 10.0.0.10, fd0a::1 → ${v4}, fd0b::1`]);
});

test("renumber accepts a deleted pool whose addresses are still in use", async () => {
  const { session, printed, print } = createSession({ ippools: [pool("new", ["10.0.0.20"])] }, (lists) => {
    lists["virtualips"] = [withSpec(vip("10.0.0.20", "web"), { pool: "new" })];
  });
  await renumberPool(session, "lan", print);
  expect(printed).toEqual(["default/web: 10.0.0.10 → 10.0.0.20"]);
});

describe("a Ready node whose speaker is not renewing its Lease", () => {
  const CAUSE = /The speaker on n1 is not renewing its Lease.*kube-proxy's rules/;
  const leases = [speaker("n1", 20_000), speaker("n2")];

  test("drain names the likely cause", async () => {
    const { session, print } = createSession({ leases, nodes: [drained("n1"), node("n2")] });
    await expect(drainNode(session, "n1", print)).rejects.toThrow(CAUSE);
  });

  test.each([
    ["from", "n1", "n2"],
    ["to", "n2", "n1"],
  ])("a move %s it names the likely cause", async (_, holder, target) => {
    const { session, print } = createSession({ leases, virtualips: [vip("10.0.0.10", "web", { holder })] });
    await expect(moveAddresses(session, "web", target, print)).rejects.toThrow(CAUSE);
  });
});
