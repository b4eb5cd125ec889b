/** A server that has moved, a failover partner, or a host that poses as one. */
import { expect, test } from "@jest/globals";
import { FakeLan, grant, HELD, LEASE, OTHER, only, type Server } from "./fake-lan.ts";

const own: Server = () => ({ seconds: 3_600 });
const partner: Server = () => ({ server: OTHER.server, seconds: 3_600 });

/** A one-hour lease whose server is then replaced. */
async function afterMove(...servers: readonly Server[]): Promise<FakeLan> {
  const lan = new FakeLan(own);
  await lan.request(HELD);
  lan.servers = servers;
  await lan.time.advance(320_000);
  return lan;
}

const secondsLeft = (lan: FakeLan) => (Date.parse(lan.reports[0]?.end ?? "") - lan.time.wallMs()) / 1_000;

test.each<[string, Server]>([
  ["acknowledges renewals", partner],
  [
    "only offers the address",
    (message) => (message.type === "request" && !message.server ? undefined : partner(message)),
  ],
])("a server that %s extends the lease, and owns it after the original end", async (_, server) => {
  const lan = await afterMove(server);
  expect(lan.reports).toMatchObject([{ state: "Bound", lease: { server: LEASE.server }, otherServer: OTHER.server }]);
  expect(secondsLeft(lan)).toBeGreaterThan(3_500);
  await lan.time.advance(3_290_000);
  expect(lan.reports[0]?.lease).toMatchObject({ address: LEASE.address, server: OTHER.server });
  expect(lan.reports[0]?.otherServer).toBeUndefined();
  expect(lan.published.flat().map(({ state }) => state)).not.toContain("Expired");
});

test("a quicker partner does not displace a server that replies", async () => {
  const lan = await afterMove(partner, own);
  expect(lan.published.flat().map(({ otherServer }) => otherServer)).toEqual([undefined, undefined]);
});

test("an extension gives no right to move or revoke the lease before its original end", async () => {
  const lan = await afterMove(partner);
  lan.servers = [only(OTHER)];
  await lan.time.advance(3_270_000);
  expect(lan.reports).toMatchObject([
    { state: "NoReply", lease: { ...LEASE, seconds: 3_600 }, otherServer: OTHER.server },
  ]);
  expect(lan.published.flat().map(({ state }) => state)).not.toContain("Refused");
  await lan.time.advance(60_000);
  expect(lan.reports).toMatchObject([{ state: "Bound", lease: OTHER }]);
});

test("a short extension does not shorten the lease", async () => {
  const lan = await afterMove(() => ({ server: OTHER.server, seconds: 10 }));
  lan.servers = [only(OTHER)];
  await lan.time.advance(600_000);
  expect(lan.reports).toMatchObject([{ state: "NoReply", lease: { address: LEASE.address } }]);
  expect(secondsLeft(lan)).toBeGreaterThan(2_600);
});

test("another server cannot refuse the REQUEST for its own offer of the address", async () => {
  const lan = await afterMove(({ type }) => ({ server: OTHER.server, ...(type === "request" && { type: "nak" }) }));
  await lan.time.advance(120_000);
  expect(new Set(lan.published.flat().map(({ state }) => state))).toEqual(new Set(["Bound", "NoReply"]));
});

test("another server cannot restore a lease that its own server has revoked", async () => {
  const lan = await afterMove(partner, ({ type }) => (type === "request" ? { type: "nak" } : undefined));
  lan.servers = [partner];
  await lan.time.advance(120_000);
  expect(lan.reports[0]?.state).toBe("Refused");
});

test("the report stops naming an ignored server that has gone", async () => {
  const lan = await afterMove(only(OTHER));
  expect(lan.reports[0]?.otherServer).toBe(OTHER.server);
  lan.servers = [];
  await lan.time.advance(80_000);
  expect(lan.reports).toEqual([expect.not.objectContaining({ otherServer: OTHER.server })]);
  lan.servers = [grant];
  await lan.time.advance(30_000);
  expect(lan.reports[0]?.state).toBe("Bound");
});

test("the release goes to the server that extended the lease", async () => {
  const lan = await afterMove(partner);
  await lan.request();
  expect(lan.sent.at(-1)).toMatchObject({ type: "release", server: OTHER.server });
});
