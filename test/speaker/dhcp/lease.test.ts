/** The exchanges for one lease. */
import { expect, test } from "@jest/globals";
import type { ClientMessage, ServerMessage } from "../../../speaker/dhcp/packet.ts";
import { ETH0, FakeLan, grant, HELD, LEASE, OTHER, only, WEB } from "./fake-lan.ts";

test("gets a lease, reports it at once, and renews it by INIT-REBOOT at half its time", async () => {
  const lan = new FakeLan(grant);
  await lan.request(WEB);
  expect(lan.sent[1]).toMatchObject({ ...WEB, xid: lan.sent[0]?.xid, address: LEASE.address, server: LEASE.server });
  expect(lan.reports).toEqual([
    { mac: WEB.mac, interface: "eth0", state: "Bound", lease: LEASE, end: expect.any(String) },
  ]);
  expect(Math.abs(Date.parse(lan.reports[0]?.end ?? "") - lan.time.wallMs() - 119_500)).toBeLessThan(1_000);
  await lan.run(59);
  expect(lan.takeTypes()).toBe("discover request");
  await lan.run(1);
  expect(lan.takeTypes()).toBe("renew");
});

test("renews an infinite lease every five minutes, and any lease when the host name changes", async () => {
  const lan = new FakeLan(() => ({ seconds: 0xffff_ffff }));
  await lan.request(HELD);
  expect(lan.reports[0]?.lease?.seconds).toBe(2 ** 31 - 1);
  await lan.time.advance(601_000);
  expect(lan.takeTypes()).toBe("renew renew renew");
  await lan.request({ ...HELD, hostname: "shop" });
  expect(lan.sent).toMatchObject([{ type: "request", hostname: "shop" }]);
});

test("reports NoOffer after three DISCOVERs, and takes over a lease that another node got meanwhile", async () => {
  const lan = new FakeLan();
  await lan.request(WEB);
  await lan.run(11);
  expect(lan.reports).toEqual([]);
  await lan.run(1);
  expect([lan.takeTypes(), lan.reports[0]?.state]).toEqual(["discover discover discover", "NoOffer"]);
  await lan.request(HELD);
  expect(lan.takeTypes()).toBe("renew");
});

test("keeps asking for the same address while the server is down, with no pause above 20 s", async () => {
  const lan = new FakeLan();
  await lan.request(HELD);
  await lan.run(119);
  expect(lan.reports).toEqual([{ mac: WEB.mac, interface: "eth0", state: "NoReply" }]);
  await lan.run(1);
  expect(lan.reports[0]?.state).toBe("Expired");
  await lan.time.advance(600_000);
  const pauses = lan.sent.slice(1).map(({ atMs }, index) => atMs - (lan.sent[index]?.atMs ?? 0));
  expect(Math.max(...pauses)).toBeLessThanOrEqual(20_000);
  expect(Math.max(...pauses)).toBeGreaterThan(12_000);
  expect(lan.sent.every(({ address }) => address === LEASE.address)).toBe(true);
  expect(lan.takeTypes()).toMatch(/^(renew renew renew discover discover discover ){2}/);
  // The server has lost its leases, and ignores renewals.
  lan.servers = [(message) => (message.type === "request" && !message.server ? undefined : grant(message))];
  await lan.run(30);
  expect(lan.reports).toMatchObject([{ state: "Bound", lease: LEASE }]);
});

test("after a NAK, takes its own server's new address without reporting the refusal", async () => {
  const lan = new FakeLan(only({ ...OTHER, server: LEASE.server }));
  await lan.request(HELD);
  expect(lan.takeTypes()).toBe("renew discover request");
  expect(lan.published.flat()).toMatchObject([{ state: "Bound", lease: { address: OTHER.address } }]);
});

test.each<[string, Partial<ServerMessage> | undefined, string]>([
  ["grants", {}, LEASE.address],
  ["refuses", { type: "nak" }, OTHER.address],
  ["ignores", undefined, OTHER.address],
])(
  "a server that lost its leases offers another address, and %s a REQUEST for the old one",
  async (_, reply, address) => {
    const lan = new FakeLan((message) => {
      if (message.type === "discover" || message.address === OTHER.address) return { address: OTHER.address };
      return message.server === undefined ? undefined : reply;
    });
    await lan.request(HELD);
    await lan.run(30);
    expect(lan.reports).toMatchObject([{ state: "Bound", lease: { address } }]);
  },
);

test("backs off if the server refuses its own offers, and quotes it", async () => {
  const lan = new FakeLan(({ type }) => (type === "request" ? { type: "nak", text: "no" } : {}));
  await lan.request(WEB);
  await lan.run(60);
  expect(lan.reports).toMatchObject([{ state: "Refused", detail: "10.0.0.1 sent a NAK: no" }]);
  expect(lan.sent.length).toBeLessThan(24);
});

test("a second authoritative server wins nothing until the lease has ended unanswered", async () => {
  const lan = new FakeLan(only(OTHER), grant);
  await lan.request(HELD);
  await lan.run(130);
  expect(lan.takeTypes()).toBe("renew renew renew");
  lan.servers = [only(OTHER)];
  await lan.run(109);
  expect(lan.reports).toMatchObject([{ state: "NoReply", lease: LEASE }]);
  await lan.run(35);
  expect(lan.reports).toMatchObject([{ state: "Bound", lease: OTHER }]);
});

test("another server does not win after a NAK while the lease lasts, nor the first DISCOVER after it", async () => {
  const lan = new FakeLan(only(OTHER), ({ type }) => (type === "request" ? { type: "nak" } : undefined));
  await lan.request(HELD);
  await lan.run(100);
  expect(lan.published.flat().map(({ state }) => state)).toEqual(["Refused"]);

  const expired = new FakeLan();
  await expired.request(HELD);
  while (expired.reports[0]?.state !== "Expired" || expired.sent.at(-1)?.type !== "request") await expired.run(1);
  expired.servers = [only(OTHER), (message) => (message.type === "request" && !message.server ? undefined : {})];
  await expired.run(30);
  expect(expired.reports).toMatchObject([{ state: "Bound", lease: LEASE }]);
});

test.each<Partial<ServerMessage>>([
  { xid: 7 },
  { mac: "06:00:00:00:00:0b" },
  { server: OTHER.server },
  { server: OTHER.server, type: "nak" },
  { address: OTHER.address },
  { type: "offer" },
])("a reply to a REQUEST with %j changes nothing, nor does a reply after the ACK", async (changes) => {
  for (const request of [WEB, HELD]) {
    const lan = new FakeLan(({ type }) => (type === "discover" ? {} : undefined));
    await lan.request(request);
    const message = lan.sent.splice(0).at(-1) as ClientMessage;
    lan.reply(message, changes);
    expect([lan.sent, lan.reports]).toEqual([[], []]);
    lan.reply(message);
    lan.reply(message, { type: "nak" });
    lan.reply(message, { seconds: 999 });
    await lan.run(10);
    expect([lan.sent, lan.reports]).toMatchObject([[], [{ state: "Bound", lease: LEASE }]]);
  }
});

test.each<[Partial<ServerMessage>, string]>([
  [{ address: "0.0.0.0" }, "unspecified"],
  [{ address: "127.0.0.1" }, "loopback"],
  [{ address: "224.0.0.1" }, "multicast"],
  [{ address: "10.0.0.1" }, "the server's own"],
  [{ address: "10.0.0.2" }, "the node's own"],
  [{ address: "10.0.0.0" }, "subnet of eth0"],
  [{ address: "10.0.255.255" }, "subnet of eth0"],
  [{ address: "10.1.0.5" }, "subnet of eth0"],
  [{ seconds: 9 }, "less than 10 s"],
])("refuses a lease with %j", async (changes, reason) => {
  const lan = new FakeLan(() => changes);
  await lan.request(WEB);
  await lan.run(12);
  expect(lan.reports).toEqual([
    { mac: WEB.mac, interface: "eth0", state: "Refused", detail: expect.stringContaining(reason) },
  ]);
});

test("takes a usable offer that follows an unusable one, and any subnet on an interface that has none", async () => {
  const lan = new FakeLan(() => ({ address: "0.0.0.0" }), grant);
  lan.role = { interface: { ...ETH0, networks: [] }, delayMs: 0 };
  await lan.request(WEB);
  expect(lan.reports).toMatchObject([{ state: "Bound", lease: LEASE }]);
});

test.each([
  ["another subnet", ETH0.networks, { state: "Bound", lease: LEASE }],
  ["no subnet", [], { state: "NoReply" }],
])(
  "a new server may replace a lease early only if the interface has left its subnet: %s",
  async (_, networks, report) => {
    const lan = new FakeLan(({ type, server }) => (type === "request" && !server ? { type: "nak" } : {}));
    lan.role = { interface: { ...ETH0, networks }, delayMs: 0 };
    await lan.request({ ...WEB, lease: { address: "192.0.2.100", server: "192.0.2.1", seconds: 86_400 } });
    await lan.run(15);
    expect(lan.reports).toMatchObject([report]);
  },
);
