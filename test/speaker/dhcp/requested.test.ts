/** A request that names an address, but no lease. */
import { expect, test } from "@jest/globals";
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
