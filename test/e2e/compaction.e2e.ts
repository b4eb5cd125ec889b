/** Berth keeps working after kine has deleted old revisions. Needs BERTH_LAB_DATASTORE=kine. */
import { expect, test } from "@jest/globals";
import { target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";

const ns = "compaction";
/** By default, kine first compacts after ten minutes, keeps 1,000 revisions, and ignores requests to compact. */
const COMPACT_OFTEN = ["--compact-interval=2s", "--compact-min-retain=10"];
/** The API server has no watch cache for Events, so kine itself responds. */
const EVENTS_PATH = `/api/v1/namespaces/${ns}/events`;

const { lab, berth, tenant, onCleanUp } = useTenant(ns);

async function restartKine(flags: readonly string[] = []): Promise<void> {
  await lab.stopProgram("kine");
  lab.startProgram("kine", flags);
  await lab.waitFor("kine to respond", () => lab.get(EVENTS_PATH));
}

/** Waits until the datastore's current revision can no longer be read. */
async function untilCompacted(): Promise<void> {
  const { metadata } = await lab.get<{ metadata: { resourceVersion: string } }>(EVENTS_PATH);
  const read = () => lab.get(`${EVENTS_PATH}?resourceVersion=${metadata.resourceVersion}&resourceVersionMatch=Exact`);
  await read();
  const isGone = () => expect(read()).rejects.toThrow(/: 410 .*"reason":"Expired"/);
  await lab.eventually(`revision ${metadata.resourceVersion} to be compacted`, isGone, { timeoutMs: 60_000 });
}

async function createService(name: string): Promise<string> {
  await berth.apply(tenant.serviceManifest(name, ns, { policy: "Local" }));
  const address = await tenant.address(name);
  await berth.expectReachable(address);
  return address;
}

test("a compaction moves no address, and Berth allocates and fails over afterwards", async () => {
  await berth.apply(manualPool(ns, ["10.99.0.210/31"]));
  await tenant.deploy("web", ["n1", "n2", "n3"]);
  const earlier = await createService("earlier");
  const snapshot = await berth.snapshot();

  onCleanUp(restartKine);
  await restartKine(COMPACT_OFTEN);
  await untilCompacted();
  expect(await berth.snapshot()).toEqual(snapshot);

  expect(await createService("later")).not.toBe(earlier);

  const before = await berth.holder(earlier);
  const client = lab.connect("c1", target(earlier));
  await client.untilOk(50);
  await lab.pullCable(before);
  const after = await berth.holder(earlier, (node) => node !== before);
  await client.untilOk(100);
  expect((await client.finish()).longestGapMs).toBeLessThan(3_000);
  expect(await berth.replyingMacs(earlier)).toEqual([lab.node(after).mac]);
}, 240_000);
