import { expect, test } from "@jest/globals";
import { type GroupCandidate, planLayer2Group } from "../../../controller/layer2-group/members.ts";
import { NO_LAYER2 } from "../../../lib/model/bgp/rules.ts";
import { LAYER2_NODES_MAX } from "../../../lib/model/layer2-group.ts";

const BGP_ONLY = { l2: NO_LAYER2 };
const ALL = { l2: { interfaces: [], preferred: [], nodeSelector: undefined } };

/** A pool that selects the nodes with these one-letter names. */
function selecting(nodes: string) {
  const matchExpressions = [{ key: "name", operator: "In" as const, values: [...nodes] }];
  return { l2: { ...ALL.l2, nodeSelector: { matchLabels: {}, matchExpressions } } };
}

function inSubnets(...subnets: readonly string[]): Partial<GroupCandidate> {
  return { interfacesJson: JSON.stringify([{ name: "eth0", mac: "02:00:00:00:00:01", subnets, carrier: true }]) };
}

function speaker(node: string, changes: Partial<GroupCandidate> = {}): GroupCandidate {
  const usual = { isLive: true, isUnconfirmed: false, mayLeave: false, isOlderVersion: false, interfacesJson: "[]" };
  return { node, labels: { name: node }, ...usual, ...changes };
}

const DEAD = { isLive: false };
const UNCONFIRMED = { isUnconfirmed: true };
const LEFT = { mayLeave: true };
const LAN = inSubnets("10.0.0.0/24");
const VLAN = inSubnets("10.0.0.0/24", "10.0.7.0/24");

test.each<[string, Parameters<typeof planLayer2Group>[0], Record<string, Partial<GroupCandidate>>, string]>([
  ["no pool yet", [], {}, "abcde"],
  ["a pool without a selector", [BGP_ONLY, ALL], {}, "abcde"],
  ["only BGP", [BGP_ONLY], {}, ""],
  ["one selected speaker", [selecting("c")], {}, "c"],
  ["three selected speakers", [selecting("cde")], {}, "cde"],
  ["two pools", [selecting("b"), selecting("cde")], {}, "bcde"],
  ["no selected speaker: another reports that", [selecting("x")], {}, "a"],
  ["the only selected speaker is dead", [selecting("c")], { c: DEAD }, "ac"],
  ["two selected speakers get a witness", [selecting("de")], {}, "ade"],
  ["so do the last two of three", [selecting("cde")], { c: DEAD }, "acde"],
  ["the witness stays while the third may be dead", [selecting("cde")], { c: UNCONFIRMED }, "acde"],
  ["but none joins on that suspicion", [selecting("cde")], { a: LEFT, b: LEFT, c: UNCONFIRMED }, "cde"],
  ["one joins once the third is dead", [selecting("cde")], { a: LEFT, b: LEFT, c: DEAD }, "acde"],
  ["the witness is alive", [selecting("de")], { a: DEAD }, "bde"],
  ["the witness stays the same", [selecting("de")], { a: { mayLeave: true } }, "bde"],
  ["the witness is another pool's speaker", [selecting("de"), selecting("c")], {}, "cde"],
  ["the witness has the same networks", [selecting("de")], { a: LAN, b: VLAN, d: VLAN, e: VLAN }, "bde"],
  ["an older speaker is running", [selecting("c")], { a: { isOlderVersion: true }, b: { mayLeave: true } }, "acde"],
  ["an older speaker is dead", [selecting("c")], { a: { isOlderVersion: true, ...DEAD } }, "c"],
  ["an older speaker, but only BGP", [BGP_ONLY], { a: { isOlderVersion: true } }, ""],
])("%s", (_, pools, changes, expected) => {
  const speakers = [..."abcde"].map((node) => speaker(node, changes[node]));
  expect([...planLayer2Group(pools, speakers)].sort().join("")).toBe(expected);
});

test("in a large cluster without pools, no speaker is needed", () => {
  const speakers = Array.from({ length: LAYER2_NODES_MAX + 1 }, (_, index) => speaker(`n${index}`));
  expect(planLayer2Group([], speakers).size).toBe(0);
});
