import { describe, expect, test } from "@jest/globals";
import { withoutCoveredWarnings } from "../../../../speaker/bgp/engine.ts";
import { createEndOfRib } from "../../../../speaker/bgp/protocol/updates.ts";
import { hex, toHex } from "../../layer2/packet/fixtures.ts";
import {
  IPV4_UNICAST,
  IPV6_UNICAST,
  ip,
  KEEPALIVE,
  LOCAL,
  manyAddresses,
  ROUTE_REFRESH,
  ROUTER_UPDATE,
  routerOpen,
  routesAfter,
  SimulatedSession,
  wireMessage,
} from "./fixtures.ts";

const VIP4 = "203.0.113.1";
const VIP6 = "2001:db8:f::1";
const CLOSED = { type: "closed", errorCode: undefined } as const;
const GRACEFUL_OPEN = routerOpen({ capabilities: "4002 0078" });
const countOf = (session: SimulatedSession, type: string) => session.sent.filter((one) => one.type === type).length;

describe("routes", () => {
  test("are sent only once the session is established, and End-of-RIB follows the last", () => {
    const routes = manyAddresses(2_500);
    const session = new SimulatedSession(routes).connect().receive(routerOpen());
    expect(session.sent.map(({ type }) => type)).toEqual(["open", "keepalive"]);
    expect(session.status).toMatchObject({ isEstablished: false, reason: "Connecting" });
    session.receive(KEEPALIVE);
    expect(session.sent.slice(-2)).toEqual([createEndOfRib(4), createEndOfRib(6)]);
    expect(session.sent.filter(({ type, body }) => type === "update" && body.length <= 10)).toHaveLength(2);
    expect(routesAfter(session.sent)).toEqual(new Set(routes));
    expect(session.status).toMatchObject({ isEstablished: true, reason: "", message: "", announced: new Set(routes) });
  });

  test("a change sends only the difference", () => {
    const routes = manyAddresses(1_000);
    const session = new SimulatedSession(routes).establish();
    const { announced } = session.status;
    session.sent = [];
    expect(session.setRoutes(routes).status.announced).toBe(announced);
    session.setRoutes([...routes.slice(1), VIP4]);
    expect(session.sent.map(({ body }) => body.length)).toEqual([29, 9]);
    expect(announced).toEqual(new Set(routes));
  });

  test("while the router does not read, nothing more is sent, and afterwards only the final state", () => {
    const session = new SimulatedSession([VIP4]).establish();
    session.isRouterReading = false;
    session.setRoutes([VIP4, VIP6]);
    const before = session.sent.length;
    for (const address of manyAddresses(50)) session.setRoutes([address]).receive(KEEPALIVE).advance(1_000);
    session.setRoutes([VIP6]);
    expect(session.sent).toHaveLength(before);
    expect(session.status.announced).toEqual(new Set([VIP4, VIP6]));
    session.step({ type: "written" });
    // One UPDATE withdraws the IPv4 route, and one repeats the IPv6 route, which was removed and added again.
    expect(session.sent.slice(before).map(({ type }) => type)).toEqual(["keepalive", "update", "update"]);
    expect(routesAfter(session.sent)).toEqual(new Set([VIP6]));
  });

  test("many requests for a route refresh are served once", () => {
    const session = new SimulatedSession([VIP4, VIP6]).establish();
    session.sent = [];
    session.receive(ROUTE_REFRESH).receive(ROUTE_REFRESH, ROUTE_REFRESH).advance(2_000);
    expect(session.sent).toHaveLength(2);
    expect(routesAfter(session.sent)).toEqual(new Set([VIP4, VIP6]));
  });

  test("a family that the router does not offer is reported only while it has routes", () => {
    const session = new SimulatedSession([VIP4, VIP6]).establish(routerOpen({ capabilities: IPV4_UNICAST }));
    expect(session.status.message).toMatch(/^IPv6 routes are not announced because the router does not accept them/);
    expect(session.status.announced).toEqual(new Set([VIP4]));
    expect(session.sent.at(-1)).toEqual(createEndOfRib(4));
    expect(session.setRoutes([VIP4]).status.message).toBe("");
  });

  test("a family is not reported if another established session with the same BGPPeer carries it", () => {
    const offering = (capabilities: string, peer = "tor") =>
      new SimulatedSession([VIP4, VIP6], { peer }).establish(routerOpen({ capabilities })).status;
    const [ipv4, ipv6] = [offering(IPV4_UNICAST), offering(IPV6_UNICAST)];
    expect([ipv4, ipv6].map((one) => withoutCoveredWarnings(one, [ipv4, ipv6]).message)).toEqual(["", ""]);
    for (const other of [offering(IPV4_UNICAST), offering(IPV6_UNICAST, "other"), new SimulatedSession().status])
      expect(withoutCoveredWarnings(ipv4, [ipv4, other]).message).toMatch(/^IPv6 routes are not announced/);
  });

  test.each([
    ["2001:db8::9", "050c 000100800002 000100010002", [VIP4]],
    ["2001:db8::9", "0506 000100800002", []],
    ["192.0.2.9", "0506 000100010002", []],
  ])("without an IPv4 address, a router at %s with the capability %s gets %j", (address, capability, announced) => {
    const session = new SimulatedSession([VIP4], { address });
    session.local = { ...LOCAL, nextHops: { ...LOCAL.nextHops, 4: [] } };
    session.establish(routerOpen({ holdSeconds: 0, capabilities: `${IPV4_UNICAST} ${capability}` })).advance(10_000);
    expect(routesAfter(session.sent)).toEqual(new Set(announced));
  });

  test("follow the interface's IPv6 address as it appears, changes and disappears", () => {
    const session = new SimulatedSession([VIP4, VIP6]);
    const setNextHop = (...texts: string[]) => {
      session.local = { ...LOCAL, nextHops: { ...LOCAL.nextHops, 6: texts.map(ip) } };
      return session;
    };
    setNextHop().establish(routerOpen({ holdSeconds: 0 }));
    expect(session.status.message).toContain("no global IPv6 address");
    expect(setNextHop("2001:db8::1").advance(10_000).status).toMatchObject({
      message: "",
      announced: new Set([VIP4, VIP6]),
    });
    setNextHop("2001:db8::2").advance(10_000);
    expect(toHex(session.sent.at(-1)?.body ?? hex(""))).toContain("20010db8000000000000000000000002");
    expect(routesAfter(setNextHop().advance(10_000).sent)).toEqual(new Set([VIP4]));
  });
});

describe("timers", () => {
  test("KEEPALIVEs are sent at a third of the lower hold time, and silence ends the session", () => {
    const session = new SimulatedSession([VIP4]).establish(routerOpen({ holdSeconds: 3 }));
    session.advance(2_000).receive(ROUTER_UPDATE).advance(2_999);
    expect(countOf(session, "keepalive")).toBe(5);
    expect(session.status.isEstablished).toBe(true);
    expect(session.advance(1).status).toMatchObject({ reason: "HoldTimerExpired", announced: new Set() });
    expect(session.closes).toEqual(["0400"]);
  });

  test("a hold time of 0 disables both", () => {
    const session = new SimulatedSession().establish(routerOpen({ holdSeconds: 0 })).advance(600_000);
    expect([session.status.isEstablished, countOf(session, "keepalive")]).toEqual([true, 1]);
  });

  test("a router that accepts the connection but sends no OPEN times out", () => {
    expect(new SimulatedSession().connect().advance(10_000).status.reason).toBe("HoldTimerExpired");
  });

  test("the retry delay grows to 10 s, and only a lasting session resets it", () => {
    const session = new SimulatedSession();
    for (let count = 0; count < 5; count++) session.attempt().step({ type: "closed", errorCode: "ECONNREFUSED" });
    expect(session.status.reason).toBe("Refused");
    session
      .establish()
      .step(CLOSED)
      .establish()
      .advance(8_000)
      .receive(KEEPALIVE)
      .advance(2_000)
      .step(CLOSED)
      .attempt();
    expect(session.connectTimes.map((ms) => ms / 1_000)).toEqual([0, 1, 3, 7, 15, 25, 35, 46]);
  });

  test("jitter shortens each delay by up to a quarter", () => {
    const session = new SimulatedSession([], {}, { random: () => 1 });
    for (let count = 0; count < 6; count++) session.connect().step(CLOSED);
    expect(session.connectTimes).toEqual([0, 750, 2_250, 5_250, 11_250, 18_750]);
  });

  test("during a graceful restart, attempts are less than a second apart until the restart time ends", () => {
    const session = new SimulatedSession([], { restartSeconds: 30 }, { hasRestarted: true });
    while (session.now < 45_000) session.connect().step(CLOSED);
    const delays = session.connectTimes.slice(1).map((ms, index) => ms - (session.connectTimes[index] ?? 0));
    expect(delays).toEqual([...Array(38).fill(800), 1_000, 2_000, 4_000, 8_000]);
  });

  test.each([
    ["a rejected OPEN", { asn: 65_001 }],
    ["an established session", {}],
  ])("%s ends the quick retries of a graceful restart", (_, config) => {
    const session = new SimulatedSession([], config, { hasRestarted: true });
    for (let count = 0; count < 4; count++) session.establish().step(CLOSED);
    expect(session.connectTimes).toEqual([0, 1_000, 3_000, 7_000]);
  });

  test("after the node's own close, it lets the router clear the session, and does not blame it for 15 s", () => {
    const session = new SimulatedSession([], { restartSeconds: 0 }, { isReopened: true });
    while (session.now < 14_000) expect(session.connect().step(CLOSED).status.reason).toBe("Connecting");
    expect(session.connectTimes.slice(0, 3)).toEqual([500, 1_300, 2_100]);
    expect(session.connect().step(CLOSED).connect().step(CLOSED).status.reason).toBe("ClosedByRouter");
  });
});

describe("another speaker on the node", () => {
  const CONFLICT = { reason: "SessionConflict", message: expect.stringContaining("peers: []") };

  /** Advances to the next connection, and returns the seconds that passed. */
  function untilConnecting(session: SimulatedSession): number {
    const start = session.now;
    while (session.state.phase !== "connecting") session.attempt();
    session.step({ type: "addresses", local: LOCAL });
    return (session.now - start) / 1_000;
  }

  test("keeps its session, even through a restart of 45 s, and the node connects a minute after it is gone", () => {
    const session = new SimulatedSession([], {}, { hasRestarted: true });
    for (const isTaken of [true, true, false, true]) {
      session.isTaken = isTaken;
      expect(session.advance(isTaken ? 200_000 : 45_000).status).toMatchObject(CONFLICT);
    }
    expect(session.connectTimes).toEqual([]);
    session.isTaken = false;
    expect(Math.abs(untilConnecting(session) - 60)).toBeLessThanOrEqual(10);
  });

  test("is not assumed when the predecessor is slow to close its connection", () => {
    const session = new SimulatedSession([], {}, { isReopened: true });
    session.isTaken = true;
    expect(session.advance(1_500).status.reason).toBe("Connecting");
    session.isTaken = false;
    expect(untilConnecting(session)).toBeLessThan(1);
  });

  test.each<[string, (session: SimulatedSession) => unknown]>([
    ["collisions", (session) => session.receive(wireMessage(3, "0607"))],
    ["short sessions", (session) => session.receive(routerOpen(), KEEPALIVE).advance(5_000).step(CLOSED)],
  ])("is assumed after %s, and the delay grows to five minutes", (_, fail) => {
    const session = new SimulatedSession();
    const delays: number[] = [];
    for (let count = 0; count < 12; count++) {
      delays.push(untilConnecting(session));
      fail(session);
      if (count >= 2) expect(session.status).toMatchObject(CONFLICT);
    }
    expect(delays.slice(-2)).toEqual([300, 300]);
    untilConnecting(session);
    expect(session.step(CLOSED).status).toMatchObject(CONFLICT);
  });

  test.each<[string, number, (session: SimulatedSession) => unknown]>([
    [
      "restarts",
      5_000,
      (session) => session.step(CLOSED).attempt().step({ type: "closed", errorCode: "ECONNREFUSED" }),
    ],
    ["resets the session", 5_000, (session) => session.receive(wireMessage(3, "0604"))],
    ["closes long sessions", 30_000, (session) => session.step(CLOSED)],
  ])("is not assumed when the router %s again and again", (_, upMs, fail) => {
    const session = new SimulatedSession();
    for (let count = 0; count < 12; count++) {
      expect(untilConnecting(session)).toBeLessThanOrEqual(10);
      fail(session.receive(routerOpen({ holdSeconds: 0 }), KEEPALIVE).advance(upMs));
      expect(session.status.reason).not.toBe("SessionConflict");
    }
  });
});

describe("the status", () => {
  test("stays the same while attempts time out or find no route", () => {
    const session = new SimulatedSession().advance(5_000);
    const { status } = session;
    expect(status.reason).toBe("Unreachable");
    expect(session.attempt().status).toEqual(status);
    expect(session.step({ type: "closed", errorCode: "EHOSTUNREACH" }).status).toEqual(status);
  });

  test.each([
    ["RouterHasNoPassword", { type: "probe-opened" }],
    ["Refused", { type: "closed", errorCode: "ECONNREFUSED" }],
    ["TimeoutWithPassword", undefined],
  ] as const)("stays %s between probes without the password, which send nothing", (reason, outcome) => {
    const session = new SimulatedSession([], { password: "secret" });
    const reasons = new Set<string>();
    while (session.probes < 4) {
      if (session.attempt().state.phase === "probing" && outcome !== undefined) session.step(outcome);
      if (session.connectTimes.length > 2) reasons.add(session.status.reason);
    }
    expect([[...reasons], session.connectTimes.length, session.sent]).toEqual([[reason], 8, []]);
  });

  test("needs no probe without a password, or if the router's host is unreachable", () => {
    const signed = new SimulatedSession([], { password: "secret" });
    for (let count = 0; count < 4; count++)
      signed.attempt().step({ type: "closed", errorCode: "EHOSTUNREACH" }).attempt().attempt();
    expect([signed.probes, signed.status.reason]).toEqual([0, "Unreachable"]);
    expect(new SimulatedSession().advance(120_000).probes).toBe(0);
  });

  test("treats a reset during the handshake like any other close", () => {
    const session = new SimulatedSession().attempt().step({ type: "closed", errorCode: "ECONNRESET" });
    expect(session.status.reason).toBe("ClosedByRouter");
  });

  test("keeps a wrong AS as the cause while the router waits after the error, but not for ever", () => {
    const session = new SimulatedSession([], { asn: 65_001 }).establish();
    expect(session.closes).toEqual(["0202"]);
    while (session.now < 300_000)
      expect(session.connect().step(CLOSED).status.message).toContain("the router has AS 64500, but spec.asn is 65001");
    while (session.now < 340_000) session.connect().step(CLOSED);
    expect(session.status.reason).toBe("ClosedByRouter");
  });

  test.each(["0500", "0600"])("explains notification %s, which FRR sends if it has no IPv6 address", (code) => {
    const { message } = new SimulatedSession().connect().receive(wireMessage(3, code)).status;
    expect(message).toContain("no IPv6 address, so add one or deactivate IPv6 unicast");
  });

  test("quotes the router's shutdown text, cleaned and shortened", () => {
    const text = Buffer.from(`Störung\n\u001b[2J"<b>\u202e${"x".repeat(200)}`);
    const session = new SimulatedSession()
      .establish()
      .receive(wireMessage(3, `0602 ${toHex(Uint8Array.of(text.length, ...text))}`));
    expect(session.status.message).toContain(`administrative shutdown (code 6/2) "Störung 2J b ${"x".repeat(67)}";`);
    expect(session.closes).toEqual([""]);
  });
});

test.each([
  ["a wrong marker", [hex("00".repeat(19))], "0101"],
  ["an oversized message", [hex(`${"ff".repeat(16)} 1001 02`)], "01021001"],
  ["a KEEPALIVE with a body", [wireMessage(4, "00")], "01020014"],
  ["an unknown type", [wireMessage(9)], "010309"],
  ["BGP version 3", [wireMessage(1, "03 fbf4 005a c0000209 00")], "02010004"],
  ["a router ID of 0", [wireMessage(1, "04 fbf4 005a 00000000 00")], "0203"],
  ["an unknown parameter", [wireMessage(1, "04 fbf4 005a c0000209 02 0100")], "0204"],
  ["a hold time of 2 s", [routerOpen({ holdSeconds: 2 })], "0206"],
  ["a truncated capability", [routerOpen({ capabilities: "4104 00" })], "0200"],
  ["a KEEPALIVE before OPEN", [KEEPALIVE], "0501"],
  ["an UPDATE before KEEPALIVE", [routerOpen(), ROUTER_UPDATE], "0502"],
  ["a second OPEN", [routerOpen(), KEEPALIVE, routerOpen()], "0503"],
  ["an UPDATE with wrong lengths", [routerOpen(), KEEPALIVE, wireMessage(2, "0000 0001")], "0301"],
])("%s ends the session with the right NOTIFICATION", (_, messages, notification) => {
  const session = new SimulatedSession().connect().receive(...messages);
  expect([session.status.reason, session.closes]).toEqual(["ProtocolError", [notification]]);
  expect(session.establish().status.isEstablished).toBe(true);
});

test("an iBGP router with the node's router ID is rejected", () => {
  const session = new SimulatedSession([], { localAsn: 64_500 });
  session.local = { ...LOCAL, routerId: 0xc000_0209 };
  expect(session.establish().closes).toEqual(["0203"]);
});

test.each([
  ["restart", /^$/],
  ["shutdown", /^0602/],
  ["removed", /^0603$/],
  ["reconfigured", /^0606$/],
] as const)("stopping for %s is final", (cause, notification) => {
  const session = new SimulatedSession().establish(GRACEFUL_OPEN).step({ type: "stop", cause });
  expect(session.closes).toEqual([expect.stringMatching(notification)]);
  expect(session.step({ type: "tick" }).wakeAt).toBeUndefined();
});

test("a restart is a shutdown unless both sides offer graceful restart", () => {
  const sessions = [
    new SimulatedSession().establish(),
    new SimulatedSession([], { restartSeconds: 0 }).establish(GRACEFUL_OPEN),
  ];
  for (const session of sessions)
    expect(session.step({ type: "stop", cause: "restart" }).closes).toEqual([expect.stringMatching(/^0602/)]);
});

test("the status says that the router lacks graceful restart only if the node wants it", () => {
  const sessions = [
    new SimulatedSession().establish(),
    new SimulatedSession().establish(GRACEFUL_OPEN),
    new SimulatedSession([], { restartSeconds: 0 }).establish(),
  ];
  expect(sessions.map(({ status }) => status.lacksGracefulRestart)).toEqual([true, undefined, undefined]);
});

test("the Restart State bit is set only until the process's first session is established", () => {
  const session = new SimulatedSession([], {}, { hasRestarted: true });
  const restartField = () => /400a(....)/.exec(toHex(session.sent[0]?.body ?? hex("")))?.[1];
  session.connect().step(CLOSED).establish();
  expect(restartField()).toBe("800f");
  session.step(CLOSED).connect();
  expect(restartField()).toBe("000f");
});
