/** Tests the data that the status page receives, and which requests the server accepts. */

import { get } from "node:http";
import { afterEach, expect, test } from "@jest/globals";
import { describeMoveReason } from "../../../controller/view/moves.ts";
import type { PageState } from "../../../controller/web-ui/page-state.ts";
import { fields } from "../../../lib/model/decode.ts";
import { MOVE_REASONS } from "../../../speaker/layer2/reasons.ts";
import { HEALTHY_CLUSTER } from "../../cli/fixtures.ts";
import { controller, node, pool, speaker, vip, withSpec } from "../../objects.ts";
import { type ServedPage, servePage, vipAfterFailover } from "./page-server.ts";

let shown: ServedPage | undefined;
afterEach(() => shown?.close());

async function stateOf({ url }: ServedPage): Promise<PageState> {
  return (await (await fetch(`${url}state`)).json()) as PageState;
}

test("serves the same data as the status command, sorted for display", async () => {
  shown = await servePage({
    ...HEALTHY_CLUSTER,
    ippools: [pool("large", ["10.1.0.0/24", "fd00::/64"]), pool("lan", ["10.0.0.9-10.0.0.10"])],
    virtualips: [vip("10.0.0.10", "web", { holder: "n10" }), vip("10.0.0.9", "dns", { holder: "n9" })],
    nodes: [node("n10"), node("n9")],
    leases: [speaker("n10"), controller()],
  });
  expect(await stateOf(shown)).toMatchObject({
    problems: ["No speaker is running on n9. Check: kubectl -n berth-system get pods -o wide"],
    pools: [
      { name: "lan", use: [{ text: "2 of 2 IPv4", share: 1 }] },
      { name: "large", use: [{ text: "0 of 256 IPv4" }, { text: "0 of a large IPv6 range" }] },
    ],
    nodes: [
      { name: "n9", speaker: "missing", holds: 1 },
      { name: "n10", speaker: "runs", holds: 1 },
    ],
    addresses: [
      { address: "10.0.0.9", services: "default/dns", ports: "80/TCP", node: "n9", moved: false },
      { address: "10.0.0.10", services: "default/web", node: "n10", moved: false },
    ],
    moves: [],
  });
});

test("lists a move and highlights its address, and ignores other changes", async () => {
  const [web, dns] = [vip("10.0.0.10", "web", { holder: "n1" }), vip("10.0.0.11", "dns", { holder: "n1" })];
  shown = await servePage({ ...HEALTHY_CLUSTER, virtualips: [web, dns] });
  shown.change("virtualips", vipAfterFailover());
  shown.change(
    "virtualips",
    vip("10.0.0.11", "dns", { holder: "n1", conditions: [{ type: "Other", status: "True" }] }),
  );
  const { moves, addresses } = await stateOf(shown);
  expect(moves).toMatchObject([
    {
      address: "10.0.0.10",
      services: "default/web",
      what: "n1 → n2 (holder-unreachable)",
      why: "The previous node stopped replying",
    },
  ]);
  expect(addresses.map(({ node, moved }) => [node, moved])).toEqual([
    ["n2", true],
    ["n1", false],
  ]);
});

test("names the ready endpoints on a node that seems dead, once it has listed them", async () => {
  const report = { "berth.dev/gone-peers": JSON.stringify({ instance: "n1/1", nodes: ["n2"] }) };
  shown = await servePage({ ...HEALTHY_CLUSTER, leases: [speaker("n1", 0, report), speaker("n2")] });
  shown.advance(8_000);
  await stateOf(shown);
  expect((await stateOf(shown)).problems).toContainEqual(expect.stringMatching(/default\/web.*n2 seems dead/));
});

test("says that a node is unreachable, and where its address went", async () => {
  shown = await servePage(HEALTHY_CLUSTER);
  const holder = { node: "n2", epoch: 2, since: new Date().toISOString(), reason: "holder-unreachable" };
  shown.change("virtualips", { ...fields(vip("10.0.0.10", "web")), status: { holder } });
  shown.advance(20_000);
  shown.change("leases", speaker("n2", -20_000));
  expect((await stateOf(shown)).problems).toEqual([
    "Node n1 is unreachable (no reply to probes). 10.0.0.10 moved to n2. Check its power and network",
  ]);
});

test.each([-300_000, 300_000])("judges a speaker whose clock is %i ms behind by its renewals", async (skewMs) => {
  shown = await servePage({ ...HEALTHY_CLUSTER, leases: [speaker("n1", skewMs), speaker("n2", skewMs)] });
  shown.advance(20_000);
  shown.change("leases", speaker("n1", skewMs - 20_000));
  const { nodes, problems } = await stateOf(shown);
  expect(nodes.map(({ speaker }) => speaker)).toEqual(["runs", "silent"]);
  expect(JSON.stringify(problems)).not.toContain("No controller");
});

test("has words for every reason that a speaker writes", () => {
  expect([...MOVE_REASONS, "from-a-newer-speaker"].filter((reason) => describeMoveReason(reason) === "")).toEqual([
    "from-a-newer-speaker",
  ]);
});

test("shows no node as dead while the API server is unresponsive", async () => {
  shown = await servePage(HEALTHY_CLUSTER);
  shown.simulateApiOutage(300_000);
  expect((await stateOf(shown)).problems).toEqual([
    "The controller cannot reach the API server. This page may be out of date",
  ]);
});

test("allows for the duration of long Leases", async () => {
  const leases = ["n1", "n2"].map((name) => withSpec(speaker(name), { leaseDurationSeconds: 40 }));
  shown = await servePage({ ...HEALTHY_CLUSTER, leases }, 40);
  shown.advance(30_000);
  expect((await stateOf(shown)).problems).toEqual([]);
  shown.simulateApiOutage(30_000);
  expect((await stateOf(shown)).problems).not.toContainEqual(expect.stringContaining("cannot reach the API server"));
  shown.simulateApiOutage(49_000);
  expect((await stateOf(shown)).problems).toContainEqual(expect.stringContaining("cannot reach the API server"));
});

test("responds according to the request's path, method and host", async () => {
  shown = await servePage(HEALTHY_CLUSTER);
  const { url } = shown;
  const answers = await Promise.all([
    fetch(url),
    fetch(`${url}browser.js`),
    fetch(url, { method: "POST" }),
    fetch(`${url}etc/passwd`),
  ]);
  expect(answers.map(({ status }) => status)).toEqual([200, 200, 405, 404]);
  // DNS rebinding: another site's name that resolves to this machine.
  const foreign = new Promise((resolve) => {
    get(`${url}state`, { headers: { host: "berth.example" } }, (response) => resolve(response.resume().statusCode));
  });
  expect(await foreign).toBe(403);
  const policy = answers[0]?.headers.get("content-security-policy");
  expect(policy).toContain("default-src 'none'");
  expect(policy).not.toContain("unsafe");
});
