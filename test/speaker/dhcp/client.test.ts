/** Pacing, releases, reports and the client's resources. */
import { expect, test } from "@jest/globals";
import type { ClientMessage } from "../../../speaker/dhcp/packet.ts";
import { longTest } from "../../long-test.ts";
import { link } from "../../sim/world/objects.ts";
import { FuzzRandom, SEED } from "../layer2/packet/fuzz.ts";
import { ETH0, FakeLan, grant, HELD, LEASE, manyRequests, WEB } from "./fake-lan.ts";

test("costs nothing without a DHCP pool, and has a socket and a timer only while it is the client", async () => {
  const lan = new FakeLan(grant);
  lan.setList("[]");
  await lan.run(2);
  expect([lan.sockets.size, lan.time.pending, lan.published]).toEqual([0, 0, []]);
  await lan.request(HELD);
  expect([lan.sockets.size, lan.time.pending, lan.reports.length]).toEqual([1, 1, 1]);
  lan.role = undefined;
  await lan.run(1);
  expect([lan.sockets.size, lan.time.pending, lan.reports]).toEqual([0, 0, []]);
  await lan.request();
  expect(lan.takeTypes()).toBe("renew");
});

test("a node with a delayed role publishes an empty list, and starts once the role has lasted", async () => {
  const lan = new FakeLan(grant);
  const role = { interface: ETH0, delayMs: 3_000 };
  lan.role = role;
  await lan.request(HELD);
  for (const next of [role, undefined, role, role, role]) {
    lan.role = next;
    await lan.run(1);
  }
  expect([lan.sent, lan.published]).toEqual([[], [[]]]);
  await lan.run(1);
  expect(lan.takeTypes()).toBe("renew");
});

test("releases a lease once it has left the list and its VirtualIP is gone", async () => {
  const lan = new FakeLan(grant);
  lan.virtualIps.add(LEASE.address);
  await lan.request(HELD);
  lan.setList("[]");
  await lan.run(5);
  expect([lan.takeTypes(), lan.reports]).toEqual(["renew", []]);
  lan.virtualIps.clear();
  lan.runner.onWatchEvent({ type: "virtual-ip", name: LEASE.address, vip: undefined });
  expect(lan.sent).toMatchObject([{ type: "release", mac: WEB.mac, address: LEASE.address, server: LEASE.server }]);
  expect([lan.sockets.size, lan.time.pending]).toEqual([0, 0]);
});

test.each<[string, (lan: FakeLan) => unknown]>([
  ["the pool became static", (lan) => lan.request().then(() => lan.run(60))],
  ["the request came back", (lan) => lan.request().then(() => lan.request(HELD))],
  ["the list is invalid", (lan) => lan.setList("[{}]")],
  ["the speaker shuts down", (lan) => lan.runner.leave().then(() => lan.request())],
])("releases nothing if %s", async (_, change) => {
  const lan = new FakeLan(grant);
  lan.virtualIps.add(LEASE.address);
  await lan.request(HELD);
  await change(lan);
  lan.virtualIps.clear();
  await lan.run(2);
  expect(lan.takeTypes()).not.toContain("release");
});

test("releases an address whose request leaves the list before the ACK arrives", async () => {
  const lan = new FakeLan(({ type }) => (type === "discover" ? {} : undefined));
  await lan.request(WEB);
  await lan.request();
  expect(lan.sent.at(-1)).toMatchObject({ type: "release", address: LEASE.address, server: LEASE.server });
});

test("releases a lease whose request came back for a moment while its release was waiting", async () => {
  const lan = new FakeLan(grant);
  lan.virtualIps.add(LEASE.address);
  await lan.request(HELD);
  await lan.request();
  lan.servers = [];
  await lan.request(WEB);
  lan.virtualIps.clear();
  await lan.request();
  expect(lan.sent.at(-1)).toMatchObject({ type: "release", address: LEASE.address });
});

test("while the watch is down, renews but reports nothing, and then reports only what the server confirms", async () => {
  const lan = new FakeLan(grant);
  await lan.request(HELD);
  lan.isWatchDown = true;
  await lan.run(70);
  expect([lan.takeTypes(), lan.reports]).toEqual(["renew renew", []]);
  [lan.isWatchDown, lan.servers] = [false, []];
  await lan.run(2);
  expect([lan.takeTypes(), lan.reports]).toEqual(["renew", []]);
  lan.servers = [grant];
  await lan.run(3);
  expect(lan.reports).toMatchObject([{ state: "Bound", lease: LEASE }]);
});

test("retries a socket that failed to open, and reopens it on a recreated interface", async () => {
  const lan = new FakeLan(grant);
  lan.canOpen = false;
  await lan.request(HELD);
  lan.canOpen = true;
  await lan.run(4);
  expect(lan.reports[0]?.state).toBe("Bound");
  lan.links = [{ ...link("n1", true), index: 7 }];
  await lan.run(60);
  expect([...lan.sockets]).toEqual([7]);
  await lan.runner.leave();
  expect([lan.sockets.size, lan.time.pending]).toEqual([0, 0]);
});

test("sends one DISCOVER at a time, and does not wait for a lease that the server ignores", async () => {
  const lan = new FakeLan();
  await lan.request(...manyRequests(5, false));
  await lan.run(3);
  lan.reply(lan.sent[0] as ClientMessage);
  lan.reply(lan.sent[1] as ClientMessage);
  expect(lan.takeTypes()).toBe("discover request discover");
  await lan.run(4);
  expect(new Set(lan.sent.map(({ mac }) => mac)).size).toBe(2);
});

test("sends all DISCOVERs once the first has gone unanswered", async () => {
  const lan = new FakeLan();
  await lan.request(...manyRequests(5, false));
  await lan.run(4);
  expect(new Set(lan.sent.map(({ mac }) => mac)).size).toBe(5);
});

longTest("renews 256 leases within 25 s at ten messages a second, and then batches its reports", async () => {
  const lan = new FakeLan(grant);
  await lan.request(...manyRequests(256, true));
  await lan.run(10);
  expect(lan.sent.length).toBeLessThanOrEqual(16 + 100);
  await lan.run(15);
  expect(lan.reports.filter(({ state }) => state === "Bound")).toHaveLength(256);
  lan.published.length = 0;
  await lan.run(65);
  expect([lan.sent.length, lan.published.length]).toEqual([512, 6]);
});

test("limits the declines of all leases together, and renews a lease that waits for its turn", async () => {
  const lan = new FakeLan(({ address }) => (address === undefined ? undefined : { address }));
  await lan.request(...manyRequests(10, true).map((request) => ({ ...request, decline: request.lease?.address })));
  const declines = () => lan.sent.filter(({ type }) => type === "decline").length;
  await lan.time.advance(1_799_000);
  expect([declines(), lan.reports.filter(({ state }) => state === "Bound").length]).toEqual([8, 2]);
  await lan.time.advance(2_000);
  expect(declines()).toBe(9);
});

longTest("random replies cause no flood, no release and no unusable lease, and the client recovers", async () => {
  const random = new FuzzRandom(SEED);
  const hostile = () => ({
    type: random.of(["offer", "ack", "nak"] as const),
    address: random.of(["10.0.1.0", "10.0.1.1", "10.0.0.2", "0.0.0.0", "192.0.2.1"]),
    server: random.of([LEASE.server, "10.0.0.9"]),
    seconds: random.of([0, 1, 10, 120]),
  });
  const lan = new FakeLan(...Array(20).fill(hostile));
  await lan.request(...manyRequests(8, true));
  await lan.run(600);
  expect(lan.sent.length).toBeLessThan(16 + 600 * 10);
  expect(lan.takeTypes()).not.toMatch(/release|decline/);
  const addresses = lan.published.flat().flatMap(({ lease }) => lease?.address ?? []);
  expect(new Set(addresses)).toEqual(new Set(["10.0.1.0", "10.0.1.1"]));
  lan.servers = [grant];
  await lan.run(180);
  expect(lan.reports.map(({ state, lease }) => `${state} ${lease?.server}`)).toEqual(Array(8).fill("Bound 10.0.0.1"));
});
