/** Addresses that the controller cannot use. */
import { expect, test } from "@jest/globals";
import { FakeLan, grant, HELD, LEASE, only, WEB } from "./fake-lan.ts";

/** Acts as a controller that can use none of the reported addresses. */
async function declineAll(lan: FakeLan, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    await lan.request({ ...WEB, decline: lan.reports[0]?.lease?.address });
    await lan.run(1);
  }
}

const declines = (lan: FakeLan) => lan.sent.filter(({ type }) => type === "decline");

test("declines an address, and waits longer each time until the controller accepts one", async () => {
  let host = 100;
  const lan = new FakeLan((message) =>
    message.type === "discover" ? { address: `10.0.0.${host++}` } : grant(message),
  );
  await lan.request({ ...WEB, decline: LEASE.address });
  expect(lan.sent.at(-1)).toMatchObject({ type: "decline", address: LEASE.address, server: LEASE.server });
  expect(lan.published.flat()).toEqual([
    { mac: WEB.mac, interface: "eth0", state: "Refused", detail: "Berth declined 10.0.0.100" },
  ]);
  await declineAll(lan, 75);
  const discovers = lan.sent.filter(({ type }) => type === "discover").slice(1);
  expect(discovers.map(({ atMs }, index) => atMs - (declines(lan)[index]?.atMs ?? 0))).toEqual([
    10_000, 20_000, 40_000,
  ]);
  await lan.request(WEB);
  await lan.run(80);
  const lease = { ...LEASE, address: "10.0.0.104" };
  await lan.request({ ...WEB, lease });
  lan.takeTypes();
  await lan.request({ ...WEB, lease, decline: lease.address });
  await lan.run(10);
  expect(lan.sent[1]).toMatchObject({ type: "discover", address: undefined });
});

test("declines an address only once, and takes a reservation within a minute", async () => {
  const lan = new FakeLan(() => ({ seconds: 86_400 }));
  await declineAll(lan, 600);
  expect(declines(lan)).toHaveLength(1);
  expect(lan.reports).toMatchObject([{ state: "Bound", lease: { address: LEASE.address }, wasDeclined: true }]);
  lan.servers = [only({ ...LEASE, address: "10.0.0.53" })];
  await lan.run(31);
  expect(lan.reports).toMatchObject([{ state: "Bound", lease: { address: "10.0.0.53" } }]);
  expect(lan.reports[0]?.wasDeclined).toBeUndefined();
});

test("does not loop with a server that alternates between two addresses", async () => {
  let offers = 0;
  const lan = new FakeLan((message) =>
    message.type === "discover" ? { address: `10.0.0.${100 + (offers++ % 2)}` } : grant(message),
  );
  await declineAll(lan, 300);
  expect(declines(lan).map(({ address }) => address)).toEqual(["10.0.0.100", "10.0.0.101"]);
});

test("a declined address that has become usable is an ordinary lease", async () => {
  const lan = new FakeLan(() => ({ seconds: 86_400 }));
  await declineAll(lan, 20);
  await lan.request(HELD);
  await lan.run(30);
  lan.takeTypes();
  await lan.run(200);
  expect([lan.takeTypes(), lan.reports[0]?.wasDeclined]).toEqual(["", undefined]);
});
