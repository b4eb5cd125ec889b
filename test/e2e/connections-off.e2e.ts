/** Turns keepConnections and answerPing off as docs/connections.md says. The tests run in order. */
import { afterAll, beforeAll, expect, test } from "@jest/globals";
import { ConnectionsFixture } from "../bench/connections/fixture.ts";
import { type SharedLab, withLab } from "../lab/shared.ts";
import { Berth, berthNamespace, manifestPath } from "./berth.ts";

let shared: SharedLab;
let berth: Berth;
let fixture: ConnectionsFixture;

beforeAll(async () => {
  shared = await withLab();
  berth = new Berth(shared.lab);
  fixture = new ConnectionsFixture(berth);
  await berth.install();
  await Promise.all([berth.enableNftables(), fixture.build()]);
}, 600_000);

afterAll(async () => {
  await fixture.clear();
  await berth.install();
  await shared.release();
}, 300_000);

async function setEnv(...settings: readonly string[]): Promise<void> {
  await berth.kubectl("-n", berthNamespace, "set", "env", "daemonset/berth-speaker", ...settings);
  await berth.ready();
}

/** Waits until both of Berth's tables on every node satisfy `isExpected`. A missing table is "". */
async function waitForTables(what: string, isExpected: (table: string) => boolean): Promise<void> {
  const { lab } = shared;
  for (const { name } of lab.nodes)
    for (const family of ["ip", "ip6"])
      await lab.waitFor(`${what} for ${family} on ${name}`, async () => {
        const { stdout } = await lab.exec(name, ["nft", `list table ${family} berth`]);
        return isExpected(stdout) || undefined;
      });
}

test("with only answerPing, as after the first step with Helm, the forwarding rules are gone", async () => {
  await waitForTables("forwarding rules", (table) => table.includes("dup to"));
  await setEnv("BERTH_KEEP_CONNECTIONS=false");
  await waitForTables("only ping rules", (table) => table.includes("dnat to") && !/dup to|drop/.test(table));
}, 180_000);

test("without the variables, the speakers delete their tables", async () => {
  await setEnv("BERTH_KEEP_CONNECTIONS-", "BERTH_CONNECTION_DRAIN_SECONDS-", "BERTH_ANSWER_PING-");
  await waitForTables("no table", (table) => table === "");
}, 180_000);

test("applying the manifest then removes the capability, and doctor does not miss it", async () => {
  await shared.lab.apply(manifestPath);
  await berth.ready();
  const daemonSet = await berth.kubectl(
    "-n",
    berthNamespace,
    "get",
    "daemonset",
    "berth-speaker",
    "-o",
    "jsonpath={.spec}",
  );
  expect(daemonSet).not.toContain("NET_ADMIN");
  expect(await fixture.cli("doctor")).not.toMatch(/^1|keepConnections|answerPing/);
}, 180_000);
