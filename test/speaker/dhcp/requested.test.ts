/** A request that names an address, but no lease. */
import { describe, expect, test } from "@jest/globals";
import { FakeLan, forgetful, grant, LEASE, OTHER, only, WEB } from "./fake-lan.ts";

const REQUESTED = { ...WEB, requested: LEASE.address };

test("asks for the address by INIT-REBOOT, and a quicker NAK from another server does not prevent that", async () => {
  const lan = new FakeLan(only(OTHER), grant);
  await lan.request(REQUESTED);
  expect([lan.takeTypes(), lan.reports]).toMatchObject(["renew", [{ state: "Bound", lease: LEASE }]]);
});

test("requests it from a server that ignores INIT-REBOOT and offers another", async () => {
  const lan = new FakeLan(forgetful);
  await lan.request(REQUESTED);
  await lan.run(10);
  expect(lan.sent.every(({ address }) => address === LEASE.address)).toBe(true);
  expect(lan.published.flat()).toMatchObject([{ state: "Bound", lease: LEASE }]);
});

test("takes another address after a refusal, and notices a reservation within a minute", async () => {
  const lan = new FakeLan((message) => ({ ...only({ ...LEASE, address: OTHER.address })(message), seconds: 86_400 }));
  await lan.request(REQUESTED);
  await lan.run(4);
  expect(lan.published.flat()).toMatchObject([{ state: "Bound", lease: { address: OTHER.address } }]);
  lan.servers = [only(LEASE)];
  await lan.run(31);
  expect(lan.reports).toMatchObject([{ state: "Bound", lease: LEASE }]);
});

test("renews a lease at once when another address is requested", async () => {
  const lan = new FakeLan(only(LEASE));
  await lan.request(WEB);
  lan.servers = [only({ ...LEASE, address: OTHER.address })];
  await lan.request({ ...WEB, lease: LEASE, requested: OTHER.address });
  expect(lan.reports).toMatchObject([{ state: "Bound", lease: { address: OTHER.address } }]);
});

describe("after a refused request", () => {
  const REFUSED = { ...WEB, requested: "10.0.0.50" };

  /** The server leases OTHER's address instead, and grants any but the refused one. */
  async function leaseOtherAddress(): Promise<FakeLan> {
    const refuse = only({ ...LEASE, address: OTHER.address });
    const lan = new FakeLan((message) => (message.address === REFUSED.requested ? refuse : grant)(message));
    await lan.request(REFUSED);
    await lan.run(4);
    lan.takeTypes();
    return lan;
  }

  test("releases the unused lease when the request changes, and asks for the new address", async () => {
    const lan = await leaseOtherAddress();
    await lan.request(REQUESTED);
    expect(lan.sent).toMatchObject([
      { type: "release", address: OTHER.address, server: LEASE.server },
      { type: "request", address: LEASE.address },
    ]);
    expect(lan.reports).toMatchObject([{ state: "Bound", lease: LEASE }]);
  });

  test.each([
    ["the request is unchanged", REFUSED, false],
    ["the request is removed", WEB, false],
    ["its address is requested", { ...WEB, requested: OTHER.address }, false],
    ["the controller has accepted it", { ...REQUESTED, lease: { ...LEASE, address: OTHER.address } }, false],
    ["a VirtualIP has its address", REQUESTED, true],
  ])("keeps the lease if %s", async (_, request, hasVirtualIp) => {
    const lan = await leaseOtherAddress();
    if (hasVirtualIp) lan.virtualIps.add(OTHER.address);
    await lan.request({ ...request, hostname: "renamed" });
    expect([lan.takeTypes(), lan.reports]).toMatchObject(["renew", [{ lease: { address: OTHER.address } }]]);
  });

  test("declines an unusable lease instead of releasing it", async () => {
    const lan = await leaseOtherAddress();
    await lan.request({ ...REQUESTED, decline: OTHER.address });
    await lan.run(11);
    expect([lan.takeTypes(), lan.reports]).toMatchObject(["decline discover request", [{ lease: LEASE }]]);
  });
});
