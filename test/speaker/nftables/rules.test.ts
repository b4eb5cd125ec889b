/** What the rules do to packets is tested in rules.e2e.ts and test/e2e/connections.e2e.ts. */
import { expect, test } from "@jest/globals";
import { NO_LAYER2 } from "../../../lib/model/bgp/rules.ts";
import { l2RulesJson } from "../../../lib/model/selector.ts";
import { planPing, toServedAddress } from "../../../speaker/nftables/addresses.ts";
import { renderTable, type TablePlan } from "../../../speaker/nftables/rules.ts";
import { LINKS, link, vip } from "./fixtures.ts";

const hop = { addresses: ["10.0.0.200"], interfaceIndex: 7, nextNode: "10.0.0.1", ringSize: 2, isMember: true };
const keepConnections = { hops: [hop], interfaceIndexes: [7], isTcpLoose: true };
const PLAN: TablePlan = {
  family: 4,
  addresses: ["10.0.0.200"],
  keepConnections,
  answerPing: { nodeAddress: "10.0.0.9", restrictions: [] },
};

test("the script flushes and refills only Berth's table, never deletes it, and ends by listing it", () => {
  const commands = renderTable(PLAN)
    .split("\n")
    .filter((line) => /^\w/.test(line));
  expect(commands).toEqual([
    "add table ip berth",
    "flush table ip berth",
    "add set ip berth live { typeof ip daddr; flags timeout; timeout 600s; }",
    "flush set ip berth live",
    "add element ip berth live { 10.0.0.200 }",
    "table ip berth {",
    "list chain ip berth empty",
  ]);
});

test("every hook looks at the expiring set before it can affect a packet", () => {
  const hooks = renderTable(PLAN)
    .split("  chain ")
    .filter((chain) => chain.includes(" hook "));
  expect(hooks).toHaveLength(5);
  for (const chain of hooks) expect(chain.slice(0, chain.search(/drop|goto/))).toContain("@live");
});

test("INVALID segments count as unknown only without tcp_loose", () => {
  expect(renderTable(PLAN)).toContain("ct state invalid");
  expect(renderTable({ ...PLAN, keepConnections: { ...keepConnections, isTcpLoose: false } })).not.toContain("invalid");
});

test.each(["10.0.0.1 }; flush ruleset; #", "10.0.0.1\n", ""])("%j is never written as an address", (text) => {
  expect(() => renderTable({ ...PLAN, addresses: [text] })).toThrow("is not an IP address");
  expect(() =>
    renderTable({ ...PLAN, keepConnections: { ...keepConnections, hops: [{ ...hop, nextNode: text }] } }),
  ).toThrow("is not an IP address");
  expect(toServedAddress(vip(text))).toBeUndefined();
});

test.each([
  ["in layer 2", {}, true],
  ["by BGP", { spec: { l2: l2RulesJson(NO_LAYER2), bgp: {} } }, true],
  ["by another system", { spec: { l2: l2RulesJson(NO_LAYER2), bgp: { peers: [] } } }, false],
  ["for no Service", { services: [] }, false],
])("the table covers an address that is announced %s: %j %s", (_, parts, isCovered) => {
  expect(toServedAddress(vip("10.0.0.200", parts)) !== undefined).toBe(isCovered);
});

test.each([
  { services: [["10.1.2.3/24", "10.1.0.0/16", "10.1.0.0/17"]], sources: ["10.1.0.0-10.1.255.255"] },
  { services: [["10.2.0.0/24"], ["10.1.0.1/32", "fd00::/8"]], sources: ["10.1.0.1-10.1.0.1", "10.2.0.0-10.2.0.255"] },
  { services: [["10.1.0.0/24", "x }; flush ruleset"]], sources: ["10.1.0.0-10.1.0.255"] },
  { services: [["10.1.0.0/24"], []], sources: undefined },
  { services: [["fd00::/8"]], sources: undefined },
  { services: [["010.0.0.0/8"]], sources: [] },
])("Services with the source ranges $services allow ping from $sources", ({ services, sources }) => {
  expect(toServedAddress(vip("10.0.0.200", { services }))?.sources).toEqual(sources);
});

test("the kernel replies to ping from a global address of the node, if it has one", () => {
  expect([planPing(4, [], LINKS)?.nodeAddress, planPing(6, [], LINKS)?.nodeAddress]).toEqual(["10.0.0.9", "fd00::9"]);
  expect(planPing(6, [], [link(2, "eth0", "fe80::9")])).toBeUndefined();
});

test("an address without allowed sources gets no reply", () => {
  const answerPing = { nodeAddress: "10.0.0.9", restrictions: [{ addresses: ["10.0.0.200"], sources: [] }] };
  expect(renderTable({ ...PLAN, answerPing })).toContain("ip daddr { 10.0.0.200 } drop\n    dnat");
});
