/** What the client believes after its server has failed at an awkward moment. */
import { expect, test } from "@jest/globals";
import { FakeLan, forgetful, grant, HELD, LEASE, manyRequests, OTHER, type Server } from "./fake-lan.ts";

/** Sends one OFFER and dies. */
function dying(address: string): Server {
  let hasOffered = false;
  return ({ type }) => {
    if (type !== "discover" || hasOffered) return undefined;
    hasOffered = true;
    return { address };
  };
}

test.each([LEASE.address, OTHER.address])(
  "a server that dies after offering %s has refused nothing",
  async (address) => {
    const lan = new FakeLan(dying(address));
    await lan.request(HELD);
    await lan.run(125);
    expect(lan.reports).toEqual([{ mac: HELD.mac, interface: "eth0", state: "Expired" }]);
    lan.servers = [forgetful];
    await lan.run(40);
    expect(lan.reports).toMatchObject([{ state: "Bound", lease: LEASE }]);
  },
);

test("a server that dies after offering the same address, and is back at once, does not move the lease", async () => {
  const lan = new FakeLan(dying(LEASE.address));
  await lan.request(HELD);
  await lan.run(19);
  lan.servers = [forgetful];
  await lan.run(20);
  expect(lan.reports).toMatchObject([{ state: "Bound", lease: LEASE }]);
});

test("a NAK is believed until the next ACK, even if the server then falls silent", async () => {
  const lan = new FakeLan(({ type }) => (type === "request" ? { type: "nak" } : undefined));
  await lan.request(HELD);
  lan.servers = [];
  await lan.run(100);
  expect(lan.published.flat().map(({ state }) => state)).toEqual(["Refused"]);
});

test("after an outage that ended with a renewal, new leases are again requested one at a time", async () => {
  const lan = new FakeLan();
  await lan.request(HELD);
  await lan.run(21);
  lan.servers = [(message) => (message.type === "request" ? grant(message) : undefined)];
  await lan.run(30);
  lan.takeTypes();
  await lan.request(HELD, ...manyRequests(20, false));
  await lan.run(2);
  expect(lan.takeTypes()).toBe("discover");
});

test("a short lease is not reported as bound after its end", async () => {
  const lan = new FakeLan(() => ({ seconds: 10 }));
  await lan.request(HELD);
  lan.servers = [];
  await lan.run(10);
  expect(lan.reports[0]?.state).toBe("Expired");
});
