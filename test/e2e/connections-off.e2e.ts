/** Turns keepConnections and answerPing off as docs/connections.md says. The tests run in order. */
import { beforeAll, expect, test } from "@jest/globals";
import { ConnectionsFixture } from "../bench/connections/fixture.ts";
import { berthNamespace, manifestPath } from "./berth.ts";
import { useBerth } from "./fixture.ts";

const { lab, berth, onCleanUp } = useBerth();
const fixture = new ConnectionsFixture(berth);

beforeAll(() => Promise.all([berth.enableNftables(), fixture.build()]), 600_000);

onCleanUp(async () => {
  await fixture.clear();
  await berth.install();
});

/** Waits until both of Berth's tables on every node satisfy `isExpected`. A missing table is "". */
async function waitForTables(what: string, isExpected: (table: string) => boolean): Promise<void> {
  for (const { name } of lab.nodes)
    for (const family of ["ip", "ip6"])
      await lab.waitUntil(`${what} for ${family} on ${name}`, async () => {
        const { stdout } = await lab.exec(name, ["nft", `list table ${family} berth`]);
        return isExpected(stdout);
      });
}

test("with only answerPing, as after the first step with Helm, the forwarding rules are gone", async () => {
  await waitForTables("forwarding rules", (table) => table.includes("dup to"));
  await berth.setSpeakerEnv("BERTH_KEEP_CONNECTIONS=false");
  await waitForTables("only ping rules", (table) => table.includes("dnat to") && !/dup to|drop/.test(table));
}, 180_000);

test("without the variables, the speakers delete their tables", async () => {
  await berth.setSpeakerEnv("BERTH_KEEP_CONNECTIONS-", "BERTH_CONNECTION_DRAIN_SECONDS-", "BERTH_ANSWER_PING-");
  await waitForTables("no table", (table) => table === "");
}, 180_000);

test("applying the manifest then removes the capability, and doctor does not miss it", async () => {
  await lab.apply(manifestPath);
  await berth.ready();
  const daemonSet = await berth.kubectl("-n", berthNamespace, "get", "ds/berth-speaker", "-o", "jsonpath={.spec}");
  expect(daemonSet).not.toContain("NET_ADMIN");
  expect(await fixture.cli("doctor")).not.toMatch(/^1|keepConnections|answerPing/);
}, 180_000);
