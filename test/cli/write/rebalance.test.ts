import { expect, test } from "@jest/globals";
import { rebalance } from "../../../cli/write/rebalance.ts";
import type { WriteSession } from "../../../cli/write/speaker-requests.ts";
import type { Json } from "../../../lib/model/decode.ts";
import { node, slice, speaker, vip, withSpec } from "../../objects.ts";
import { fakeApiFor, HEALTHY_CLUSTER, type Lists } from "../fixtures.ts";

const NODES = ["n1", "n2", "n3"];
const keeping = (name: string, instance = `${name}/1`): Json =>
  speaker(name, 0, { "berth.dev/nftables": JSON.stringify({ instance, working: ["keepConnections"] }) });

/** One address per holder, all with these `l2` rules. */
function vipsOn(holders: readonly string[], spec: object = {}): readonly Json[] {
  return holders.map((holder, at) => withSpec(vip(`10.0.0.${10 + at}`, "web", { holder }), spec));
}

async function preview(lists: Lists): Promise<readonly string[]> {
  const cluster = {
    ...HEALTHY_CLUSTER,
    nodes: NODES.map((name) => node(name)),
    leases: NODES.map((name) => speaker(name)),
    ...lists,
  };
  const lines: string[] = [];
  await rebalance({ api: fakeApiFor(cluster), dryRun: "client" } as WriteSession, (line) => lines.push(line));
  return lines;
}

const SIX_ON_N1 = Array.from({ length: 6 }, () => "n1");

test("moves as few addresses as an even spread needs, and warns of the resets first", async () => {
  expect(await preview({ virtualips: vipsOn([...SIX_ON_N1, "n2", "n2", "n2"]) })).toEqual([
    "Moving 10.0.0.10, 10.0.0.11, 10.0.0.12 resets open connections, because speaker.keepConnections is off or does not work on the nodes involved",
    "10.0.0.10 (default/web): n1 → n3 (dry run)",
    "10.0.0.11 (default/web): n1 → n3 (dry run)",
    "10.0.0.12 (default/web): n1 → n3 (dry run)",
    "Addresses per node: n1 3, n2 3, n3 3 (dry run)",
  ]);
});

test.each([
  [["n1", "n1", "n2", "n3"], "Nothing to move: the addresses are spread evenly over their eligible nodes"],
  [[], "Nothing to move: no node announces a layer 2 address"],
])("with the holders %j: %s", async (holders, line) => {
  expect((await preview({ virtualips: vipsOn(holders) }))[0]).toBe(line);
});

const notOn = (name: string) => ({ matchExpressions: [{ key: "name", operator: "NotIn", values: [name] }] });
const local = [{ namespace: "default", name: "web", uid: "web", ports: [], externalTrafficPolicy: "Local" }];
const labelled = NODES.map((name) => node(name, { name }));

test.each<[string, Lists]>([
  ["is drained", { nodes: [node("n1"), node("n2"), node("n3", {}, { "berth.dev/drained": "yes" })] }],
  [
    "has no working kube-proxy",
    { leases: [speaker("n1"), speaker("n2"), speaker("n3", 0, { "berth.dev/proxy-ready": "false" })] },
  ],
  ["is not selected", { nodes: labelled, virtualips: vipsOn(SIX_ON_N1, { l2: { nodeSelector: notOn("n3") } }) }],
  [
    "is less preferred",
    { nodes: labelled, virtualips: vipsOn(SIX_ON_N1, { l2: { preferred: [{ weight: 1, selector: notOn("n3") }] } }) },
  ],
  [
    "has no pod of a Local Service",
    { endpointslices: [slice("web", "n1"), slice("web", "n2")], virtualips: vipsOn(SIX_ON_N1, { services: local }) },
  ],
])("gives nothing to a node that %s", async (_, lists) => {
  expect((await preview({ virtualips: vipsOn(SIX_ON_N1), ...lists })).at(-1)).toBe(
    "Addresses per node: n1 3, n2 3 (dry run)",
  );
});

test("promises to keep connections only if the current speakers of both nodes report that they do", async () => {
  const firstLine = async (...leases: readonly Json[]) =>
    (await preview({ virtualips: vipsOn(["n1", "n1", "n1"]), leases }))[0];
  expect(await firstLine(keeping("n1"), keeping("n2"), keeping("n3"))).toMatch(/^Open TCP connections survive/);
  expect(await firstLine(keeping("n1"), keeping("n2"), keeping("n3", "earlier"))).toMatch(
    /^Moving 10\.0\.0\.1\d resets/,
  );
});
