/** Tests what the plugin reports about addresses that are announced by BGP. */

import { describe, expect, test } from "@jest/globals";
import { runChecks } from "../../cli/doctor/checks.ts";
import { addConnections, chooseTargets, describeConnections } from "../../cli/doctor/connections.ts";
import { renderFindings } from "../../cli/doctor/render.ts";
import { explainFromNamespace } from "../../cli/explain/namespace-view.ts";
import { explainSubject } from "../../cli/explain/read.ts";
import { renderExplanation } from "../../cli/explain/render.ts";
import { renderStatus } from "../../cli/output/status.ts";
import { drainNode, moveAddresses } from "../../cli/write/commands.ts";
import type { WriteSession } from "../../cli/write/speaker-requests.ts";
import { detectMove } from "../../controller/view/moves.ts";
import { buildStatus } from "../../controller/view/status.ts";
import { buildPageState } from "../../controller/web-ui/page-state.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { KubeError } from "../../lib/kube/errors.ts";
import { BGP_ANNOTATION } from "../../lib/model/bgp/report.ts";
import { NO_LAYER2 } from "../../lib/model/bgp/rules.ts";
import { fields, items, type Json } from "../../lib/model/decode.ts";
import { l2RulesJson } from "../../lib/model/selector.ts";
import { controller, node, pool, service, slice, speaker, vip, withMetadata, withSpec } from "../objects.ts";
import { fakeApiFor, HEALTHY_CLUSTER, type Lists, loadSubject, observe } from "./fixtures.ts";
import { expectConsistent } from "./reports.ts";

/** Outside the nodes' subnet. */
const ADDRESS = "192.0.2.10";
const LAYER2_ADVICE = /arping|MAC|spec\.l2|Return route|not eligible|berth move|same network/;
const UP = { peer: "router", address: "10.0.0.1", isEstablished: true };
const DOWN = { ...UP, isEstablished: false, reason: "Refused", message: "The router refused the connection" };
const IDLE = { announced: [] };
const DISCONNECTED = { announced: [], sessions: [DOWN] };

function reporting(name: string, report: object, agoMs = 0): Json {
  const whole = { instance: `${name}/1`, rank: 0, sessions: [UP], announced: [ADDRESS], ...report };
  return speaker(name, agoMs, { [BGP_ANNOTATION]: JSON.stringify(whole) });
}

const reports = (n1: object, n2: object) => ({ leases: [reporting("n1", n1), reporting("n2", n2), controller()] });

function bgpPool(bgp: Json, externalTrafficPolicy = "Cluster"): Lists {
  // A speaker from before BGP mode reports that no node matches the VirtualIP's selector.
  const conditions = [{ type: "Announced", status: "False", reason: "NoNode", message: "check spec.l2" }];
  const base = fields(vip(ADDRESS, "web", { conditions }));
  const spec = fields(base["spec"]);
  const services = items(spec["services"]).map((entry) => ({ ...fields(entry), externalTrafficPolicy }));
  return {
    ippools: [pool("lan", ["192.0.2.10-192.0.2.20"], { bgp })],
    virtualips: [withSpec(base, { services, bgp, l2: l2RulesJson(NO_LAYER2) })],
  };
}

const peer = (spec: object = {}) => ({ metadata: { name: "router" }, spec: { asn: 65_000, ...spec } }) as Json;

const CLUSTER: Lists = {
  ...HEALTHY_CLUSTER,
  ...bgpPool({}),
  ...reports({}, {}),
  bgppeers: [peer()],
  services: [
    service("web", { ip: ADDRESS, condition: ["Assigned", ""], spec: { ports: [{ port: 80, nodePort: 30080 }] } }),
  ],
};
const LAYER2_POOL = { ippools: [pool("lan", ["192.0.2.10-192.0.2.20"])], virtualips: [vip(ADDRESS, "web")] };

const IN_RACK = { nodeSelector: { matchLabels: { rack: "a" } } };
const N1_IN_RACK = { nodes: [node("n1", { rack: "a" }), node("n2")] };
const routes = (...entries: readonly Json[]) => bgpPool({ routes: entries });
const BFD_DOWN = reports(
  { sessions: [{ ...UP, isBfdUp: true }] },
  { sessions: [{ ...UP, isBfdUp: false, message: "BFD is down" }] },
);

function bothModes(): Lists {
  const virtualips = [withSpec(vip("10.0.0.10", "web", { holder: "n1" }), { bgp: {} })];
  return { ...HEALTHY_CLUSTER, virtualips, ...reports(IDLE, { announced: ["10.0.0.10"] }) };
}

/** `later` replaces lists once the command has waited for the first time. */
function sessionFor(changes: Lists, later: Lists = {}): WriteSession {
  const lists = { ...CLUSTER, ...changes };
  return {
    dryRun: "none",
    namespace: "default",
    api: { ...fakeApiFor(lists), patch: async (_path, _type, body) => body },
    forward: () => Promise.reject(new Error("nothing is forwarded")),
    sleep: async () => void Object.assign(lists, later),
  };
}

const read = (changes: Lists) => observe(sessionFor(changes).api);
const plain = (_colour: string, text: string) => text;

describe("status", () => {
  test("names the announcing nodes, and leaves the layer 2 keys empty", async () => {
    const snapshot = await read({});
    const status = buildStatus(snapshot);
    expect(status.problems).toEqual([]);
    expect(status.addresses).toMatchObject([{ mode: "bgp", node: "", bgpNodes: ["n1", "n2"] }]);
    expect(status.nodes[0]).toMatchObject({ holds: 0, bgpRoutes: 1 });
    expect(renderStatus(status, false, 0, plain)).toMatch(
      /default\/web +Announced +BGP: n1, n2.*0 in layer 2, 1 by BGP/s,
    );
    expect(buildPageState(snapshot, [], 0).addresses[0]?.announcers).toBe("BGP: n1, n2");
  });

  test("lists sessions that are down, and addresses without a route", async () => {
    expect(buildStatus(await read(reports(DISCONNECTED, DISCONNECTED))).problems).toEqual([
      `${ADDRESS} (default/web): The BGP session from n1, n2 to 10.0.0.1 (BGPPeer router) is down: The router refused the connection`,
    ]);
  });

  test.each<readonly [Lists, RegExp]>([
    [{}, /BFD +NODES\nrouter +10.0.0.1 +Established +<none> +n1, n2$/],
    [reports({}, DISCONNECTED), /Established +<none> +n1\nrouter +10.0.0.1 +Down \(Refused\) +<none> +n2$/],
    [BFD_DOWN, /Established +up +n1\n.*Established +down +n2$/],
    [HEALTHY_CLUSTER, /n2 +runs +0$/],
  ])("ends with one row for each session state, if there are sessions (%#)", async (changes, expected) => {
    expect(renderStatus(buildStatus(await read(changes)), false, 0, plain)).toMatch(expected);
  });

  test("ignores the report of an expired Lease or of an earlier process", async () => {
    const leases = [reporting("n1", {}, 30_000), reporting("n2", { instance: "n2/0" }), controller()];
    expect(buildStatus(await read({ leases })).addresses[0]?.bgpNodes).toEqual([]);
  });

  test("does not expect a route for a pool that only allocates", async () => {
    const state = buildPageState(await read({ ...bgpPool({ peers: [] }), ...reports(IDLE, IDLE) }), [], 0);
    expect(state).toMatchObject({ problems: [], addresses: [{ announcers: "<external>" }] });
  });
});

describe("explain", () => {
  const idle = reports(IDLE, IDLE);
  const noSessions = reports({ ...IDLE, sessions: [] }, { ...IDLE, sessions: [] });

  test.each<readonly [string, Lists, RegExp]>([
    ["the announcing nodes", {}, /✓ BGP +192.0.2.10 is announced by n1, n2.*import policy.*berth drain n1/s],
    ["one session that is down", reports({}, DISCONNECTED), /• BGP.*→ The BGP session from n2 .* refused/s],
    ["that all sessions are down", reports(DISCONNECTED, DISCONNECTED), /✗ BGP.*→ The BGP session from n1, n2/s],
    ["that there is no BGPPeer", { ...noSessions, bgppeers: [] }, /✗ BGP.*→ No BGPPeer found/s],
    ["an unknown BGPPeer", { ...idle, ...bgpPool({ peers: ["ruoter"] }) }, /→ BGPPeer "ruoter" not found/],
    ["an unknown BGPPeer in a route", routes({}, { peers: ["tor"] }), /• BGP.*→ BGPPeer "tor" not found.*bgp.routes/s],
    ["a selector without a node", { ...idle, ...routes(IN_RACK) }, /→ .*\[0\].nodeSelector matches none .* \(n1, n2\)/],
    [
      "that the only selected node is disconnected",
      { ...reports(DISCONNECTED, IDLE), ...routes(IN_RACK), ...N1_IN_RACK },
      /✗ BGP.*→ The BGP session from n1 /s,
    ],
    [
      "a local endpoint on a node that is not selected",
      { ...idle, ...bgpPool({ routes: [IN_RACK] }, "Local"), ...N1_IN_RACK },
      /→ No node that the IPPool selects/,
    ],
    [
      "each prefix with the attributes that are sent",
      {
        ...routes(
          { communities: ["no-export"], localPreference: 5 },
          { ...IN_RACK, prefixLength: { ipv4: 31 }, med: 0, prepend: 2 },
        ),
        ...N1_IN_RACK,
      },
      /route 192.0.2.10\/32 \(communities no-export\) to BGPPeer router from n1, n2\n +route 192.0.2.10\/31 \(med 0, prepend 2\) to BGPPeer router from n1\n/,
    ],
    [
      "a host route instead of an aggregate for a Local address",
      { ...bgpPool({ routes: [{ prefixLength: { ipv4: 31 } }] }, "Local"), ...reports(IDLE, {}) },
      /route 192.0.2.10\/32 to BGPPeer router from n2\n/,
    ],
    ["that BFD is down", BFD_DOWN, /• BGP.*→ The BGP session from n2 .* is up: BFD is down/s],
    [
      "nodes that never announce",
      reports({ ...IDLE, rank: undefined }, DISCONNECTED),
      /→ Every node .* out of service/,
    ],
    ["that no node has a session", noSessions, /→ No speaker reports a BGP session/],
    ["a missing endpoint", { ...idle, endpointslices: [slice("web", "n2", false)] }, /has no ready endpoint/],
    ["a missing local endpoint", { ...bgpPool({}, "Local"), ...reports(IDLE, DISCONNECTED) }, /→ No node .* Local/],
    ["a route that is missing for no known reason", idle, /→ n1 has a BGP session but does not announce/],
    ["a pool that only allocates", { ...idle, ...bgpPool({ peers: [] }) }, /\? BGP +not checked: .*another program/],
  ])("reports %s", async (_, changes, expected) => {
    for (const subject of ["svc/web", ADDRESS]) {
      const text = renderExplanation(expectConsistent(await explainSubject(sessionFor(changes), subject)), plain);
      expect(text).toMatch(expected);
      expect(text).not.toMatch(LAYER2_ADVICE);
    }
  });

  test("checks both modes of an address that uses both", async () => {
    const text = renderExplanation(await explainSubject(sessionFor(bothModes()), "web"), plain);
    expect(text).toMatch(/announced by n1 on eth0.*✓ BGP +10.0.0.10 is announced by n2.*arping.*import policy/s);
  });

  test("suggests BGP for a layer 2 pool outside the nodes' subnets only if a BGPPeer exists", async () => {
    expect((await explainSubject(sessionFor(LAYER2_POOL), "web")).conclusion).toContain("bgp: {}");
    expect((await explainSubject(sessionFor({ ...LAYER2_POOL, bgppeers: [] }), "web")).conclusion).not.toContain("bgp");
  });

  test("does not claim that BGPPeers are missing if the user may not list them", async () => {
    const session = sessionFor(noSessions);
    const get: KubeApi["get"] = (path) =>
      path.endsWith("bgppeers")
        ? Promise.reject(new KubeError("api-refused", "forbidden", { status: 403 }))
        : session.api.get(path);
    const text = renderExplanation(await explainSubject({ ...session, api: { ...session.api, get } }, "web"), plain);
    expect(text).toMatch(/\? BGPPeers +not checked/);
    expect(text).not.toContain("No BGPPeer found");
  });

  test("skips the BGP check for a user who may not read the Leases", async () => {
    const { services, vips } = await read({});
    const [text] = services.map((service) =>
      renderExplanation(explainFromNamespace({ service, vips, backends: undefined, events: [], wallMs: 0 }), plain),
    );
    expect(text).toMatch(/\? BGP +not checked.*import policy/s);
    expect(text).not.toMatch(LAYER2_ADVICE);
  });
});

describe("doctor", () => {
  const proxy = { mode: "ipvs", strictARP: false };
  const check = async (changes: Lists) =>
    runChecks(await read(changes), { version: "v1.36.0", proxy, daemonSets: [], isInstalled: true });

  test("requires neither the nodes' subnet nor strictARP for a BGP-only pool", async () => {
    const findings = await check({});
    expect(findings.filter(({ isGood, isWarning }) => !isGood || isWarning)).toEqual([]);
    expect(findings).toContainEqual({ isGood: true, message: "BGPPeer router: 2 of 2 sessions established" });
  });

  test.each<readonly [string, Lists, boolean]>([
    ["The router refused the connection", reports({}, DISCONNECTED), false],
    ["IPPool lan: No BGPPeer found", { bgppeers: [] }, false],
    ["spec.nodeSelector matches no node", { bgppeers: [peer({ nodeSelector: { matchLabels: { a: "b" } } })] }, false],
    ["set bgp: {}", LAYER2_POOL, false],
    ["no session is reported for n2", { leases: [reporting("n1", {}), speaker("n2"), controller()] }, true],
    ["is up: a warning", reports({}, { sessions: [{ ...UP, message: "a warning" }] }), true],
  ])("reports %s", async (text, changes, isGood) => {
    expect((await check(changes)).filter(({ message }) => message.includes(text))).toMatchObject([{ isGood }]);
  });

  test("gives an unreachable router one line, with its addresses and their failed connections under it", async () => {
    const [first] = items(CLUSTER["virtualips"] as Json).map(fields);
    const second = { metadata: { name: "192.0.2.11" }, spec: { ...fields(first?.["spec"]), address: "192.0.2.11" } };
    const changes = { ...reports(DISCONNECTED, DISCONNECTED), virtualips: [{ ...first }, second] };
    const { snapshot } = await loadSubject({ ...CLUSTER, ...changes }, "web");
    const attempt = { outcome: "timed-out", text: "timed out" } as const;
    const tested = chooseTargets(snapshot).targets.map((target) => ({ ...target, attempt }));
    const findings = addConnections(await check(changes), describeConnections(snapshot, tested, [], true));
    const problems = findings.filter(({ isGood }) => !isGood);
    expect(problems).toMatchObject([{ message: expect.stringMatching(/192.0.2.10.*192.0.2.11.*router refused/) }]);
    expect(renderFindings(problems, plain).split("\n")).toEqual([
      expect.stringMatching(/^✗ The BGP session.* n1, n2 .*The router refused the connection$/),
      "    192.0.2.10 (default/web): port 80: timed out",
      "    192.0.2.11 (default/web)",
      "",
      "1 problem, 0 warnings, 0 passed, 0 skipped",
    ]);
  });

  function appliedWithNull(object: Json, field: string): Json {
    const applied = JSON.stringify({ spec: { [field]: null } });
    const annotations = { "kubectl.kubernetes.io/last-applied-configuration": applied };
    return withMetadata(object, { annotations });
  }

  const IBGP = { bgppeers: [peer({ localASN: 65_000 })] };
  const inNodeSubnet = (spec: object) => ({
    ippools: [pool("lan", ["192.0.2.10"], { bgp: {} }), pool("near", ["10.0.0.8/30"], spec)],
  });

  test.each<readonly [string, Lists, RegExp | undefined]>([
    ["a BGP-only pool in the nodes' subnet", inNodeSubnet({ bgp: {} }), /^IPPool near: 10.0.0.8.*Add l2: {}/],
    ["a pool with both modes in the nodes' subnet", inNodeSubnet({ bgp: {}, l2: {} }), undefined],
    ["localPreference with eBGP", routes({ localPreference: 0 }), /routes\[0\].localPreference has no effect/],
    ["localPreference with iBGP", { ...routes({ localPreference: 0 }), ...IBGP }, undefined],
    ["prepend with iBGP", { ...routes({}, { prepend: 1 }), ...IBGP }, /routes\[1\].prepend has no effect/],
    ["prepend with eBGP", routes({ prepend: 1 }), undefined],
    ["a selector that matches no node", routes({}, IN_RACK), /routes\[1\].nodeSelector matches none/],
    ["a selector that matches a node", { ...routes(IN_RACK), ...N1_IN_RACK }, undefined],
    [
      "a route to a peer that the pool leaves out",
      bgpPool({ peers: ["router"], routes: [{}, { peers: ["tor"] }] }),
      /routes\[1\].peers/,
    ],
    ["bfd without braces", { bgppeers: [appliedWithNull(peer(), "bfd")] }, /^BGPPeer router: spec.bfd has no value/],
    ["bfd that was turned on later", { bgppeers: [appliedWithNull(peer({ bfd: {} }), "bfd")] }, undefined],
    [
      "bgp without braces",
      { ippools: [pool("lan", ["192.0.2.10"], { bgp: {} }), appliedWithNull(pool("near", ["10.0.0.8/30"]), "bgp")] },
      /^IPPool near: spec.bgp has no value/,
    ],
    ["BFD that is down", BFD_DOWN, /from n2 .* BFD is down/],
    ["a BGPPeer that no pool uses", LAYER2_POOL, /^BGPPeer router: no IPPool uses it/],
  ])("warns only if needed: %s", async (_, changes, expected) => {
    const warnings = (await check(changes)).filter(({ isWarning }) => isWarning).map(({ message }) => message);
    expect(warnings).toEqual(expected === undefined ? [] : [expect.stringMatching(expected)]);
  });

  test("compares a failed connection with the NodePort of an announcing node", async () => {
    const snapshot = await read(reports(IDLE, {}));
    const tested = chooseTargets(snapshot).targets.map((target) => ({
      ...target,
      attempt: { outcome: "timed-out", text: "timed out" } as const,
      viaHolder: { outcome: "connected", text: "connected" } as const,
    }));
    const [finding] = describeConnections(snapshot, tested, [], false);
    expect(finding?.message).toMatch(/NodePort 30080 on n2 .* the router has a route to 192.0.2.10/);
    expect(finding?.message).not.toMatch(LAYER2_ADVICE);
  });
});

describe("drain", () => {
  const nodes = [node("n1", {}, { "berth.dev/drained": "" }), node("n2")];

  async function drain(session: WriteSession): Promise<readonly string[]> {
    const lines: string[] = [];
    await drainNode(session, "n1", (line) => lines.push(line));
    return lines;
  }

  test("waits until the node has withdrawn its routes", async () => {
    expect(await drain(sessionFor({ nodes }, reports(IDLE, {})))).toEqual(["node/n1 drained"]);
    await expect(drain(sessionFor({ nodes }))).rejects.toThrow(`to hand over ${ADDRESS} (BGP)`);
  });

  test.each<readonly [string, Lists]>([
    ["has no session", reports({}, DISCONNECTED)],
    ["is drained too", reports({}, { rank: 2 })],
    ["cannot forward traffic", reports({}, { ...IDLE, rank: 3 })],
    ["never announces", reports({}, { ...IDLE, rank: undefined })],
    ["is not selected by the pool", { ...routes(IN_RACK), ...N1_IN_RACK, ...reports({}, IDLE) }],
    ["has no local endpoint", { ...bgpPool({}, "Local"), endpointslices: [slice("web", "n1")] }],
  ])("names the route that the node keeps if the other node %s", async (_, changes) => {
    const kept = `${ADDRESS} (BGP): no other node is eligible`;
    expect(await drain(sessionFor({ nodes, ...changes }))).toEqual([`node/n1 still announces ${kept}`]);
    expect(await drain({ ...sessionFor(changes), dryRun: "client" })).toContain(`node/n1 would still announce ${kept}`);
  });

  test("says that it does not affect a pool that only allocates", async () => {
    expect(await drain(sessionFor({ nodes, ...bgpPool({ peers: [] }), ...reports(IDLE, IDLE) }))).toEqual([
      expect.stringContaining('The drain does not affect IPPool "lan"'),
      "node/n1 drained",
    ]);
  });

  test("--dry-run counts on a standby node that does not announce yet", async () => {
    const session = sessionFor(reports({}, { ...IDLE, rank: 1 }));
    expect(await drain({ ...session, dryRun: "client" })).toContain(`node/n1 would hand over ${ADDRESS} (BGP)`);
  });
});

test("move refuses a BGP-only address", async () => {
  await expect(moveAddresses(sessionFor({}), "web", "n2", () => undefined)).rejects.toThrow("uses only BGP");
});

test("move does not suggest a drain for an address that another program announces", async () => {
  const move = moveAddresses(sessionFor(bgpPool({ peers: [] })), "web", "n2", () => undefined);
  await expect(move).rejects.toThrow(/another program must announce its addresses$/);
});

test("move says that the routes of an address with both modes stay", async () => {
  const lines: string[] = [];
  await moveAddresses({ ...sessionFor(bothModes()), dryRun: "client" }, "web", "n2", (line) => lines.push(line));
  expect(lines).toEqual(["10.0.0.10: n1 → n2 (dry run)", expect.stringContaining("The BGP routes stay")]);
});

test("watch reports a change of the announcing nodes, without the reason of an earlier layer 2 move", async () => {
  const [base] = (await read(bothModes())).vips;
  const announcedBy = (bgpNodes: string | undefined) => base && { ...base, bgpNodes };
  expect(detectMove(announcedBy("n1, n2"), announcedBy("n2"))).toMatchObject({ what: "BGP: n1, n2 → n2", why: "" });
  expect(detectMove(announcedBy("n2"), announcedBy(undefined))?.what).toBe("BGP: n2 → <none>");
  expect(detectMove(announcedBy("n2"), announcedBy("n2"))).toBeUndefined();
});
