/** Tests with four routers that edits of BGPPeers and rollouts leave no address without a route. */
import { beforeAll, expect, jest, test } from "@jest/globals";
import { FourRouters, type Outages } from "../bench/bgp/four-routers.ts";
import { useBerth } from "./fixture.ts";

jest.setTimeout(400_000);

const NO_OUTAGE = { frr: 0, bird: 0, gobgp: 0, openbgpd: 0 };

const { lab, berth, onCleanUp } = useBerth();
const routers = new FourRouters(berth);

beforeAll(() => routers.createServices(), 600_000);

onCleanUp(() => routers.remove());

function expectOutageOnlyWithOneNode({ single, ...others }: Outages): void {
  expect(others).toEqual({ cluster: NO_OUTAGE, local: NO_OUTAGE });
  expect(Math.min(...Object.values(single))).toBeGreaterThan(0);
}

test("an edit that resets all sessions leaves a route if two nodes announce it", async () => {
  await routers.connect();
  expectOutageOnlyWithOneNode(await routers.observe(() => routers.editPeers()));
});

test("so does a rollout without graceful restart", async () => {
  await routers.connect();
  expectOutageOnlyWithOneNode(await routers.observe(() => routers.rollOut()));
});

test("an edit that the router rejects costs one node's session, is reported, and can be reverted", async () => {
  const setLocalAsn = (localASN: number) => berth.patchSpec("bgpp/frr", { localASN });
  const readHalt = async () =>
    (await routers.peer("frr")).status?.conditions?.find(({ reason }) => reason === "ResetFailed");
  await routers.connect();
  const { cluster, local } = await routers.observe(async () => {
    await setLocalAsn(64_513);
    const halt = await lab.waitFor("the resets to halt", readHalt, { timeoutMs: 90_000, everyMs: 500 });
    expect(halt).toMatchObject({ status: "False", message: expect.stringMatching(/Revert the edit.*spec\.localASN/) });
    expect(await routers.nextHops("frr", "cluster")).toHaveLength(2);
    await setLocalAsn(64_512);
    await routers.untilSettled();
  });
  expect({ cluster, local }).toEqual({ cluster: NO_OUTAGE, local: NO_OUTAGE });
  expect(routers.sessionDrops).toEqual([1, 0, 0, 0]);
});

test("the next hop is the Node's InternalIP, and not a floating address in its subnet", async () => {
  const change = (verb: string) => lab.exec("n2", ["ip", "address", verb, "fd99::60:1/64", "dev", "eth0", "nodad"]);
  expect(await change("add")).toMatchObject({ code: 0 });
  try {
    // This waits for the nodes' own addresses as next hops.
    await routers.connect();
  } finally {
    await change("delete");
  }
});
