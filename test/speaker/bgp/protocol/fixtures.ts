/** Messages of a router, written by hand from the RFCs, and a session that runs on simulated time. */
import { formatIp, type Ip, ipFromBytes, parseIp } from "../../../../lib/address/ip.ts";
import type { SessionConfig } from "../../../../speaker/bgp/engine.ts";
import type { LocalAddresses } from "../../../../speaker/bgp/protocol/local-addresses.ts";
import type { Message } from "../../../../speaker/bgp/protocol/messages.ts";
import type { SessionStart } from "../../../../speaker/bgp/protocol/retry.ts";
import {
  createSession,
  type SessionState,
  sessionStatus,
  stepSession,
} from "../../../../speaker/bgp/protocol/session.ts";
import type { SessionInput } from "../../../../speaker/bgp/protocol/session-events.ts";
import { read16 } from "../../../../speaker/sockets/bytes.ts";
import { hex, toHex } from "../../layer2/packet/fixtures.ts";

export function sessionConfig(address: string, overrides: Partial<SessionConfig> = {}): SessionConfig {
  const defaults = { peer: "tor", port: 179, asn: 64_500, localAsn: 64_512, holdSeconds: 9, restartSeconds: 15 };
  return { ...defaults, address, ...overrides };
}

export function ip(text: string): Ip {
  const parsed = parseIp(text);
  if (!parsed.ok) throw new Error(parsed.reason);
  return parsed.value;
}

/** Equally many IPv4 and IPv6 addresses. */
export function manyAddresses(count: number): string[] {
  return Array.from({ length: count }, (_, n) =>
    formatIp(
      n % 2 === 0
        ? { family: 4, value: 0xc612_0000n + BigInt(n) }
        : { family: 6, value: (0x2001_0db8_000en << 80n) + BigInt(n) },
    ),
  );
}

const hexNumber = (value: number, bytes: number) => value.toString(16).padStart(bytes * 2, "0");

export function wireMessage(type: number, body = ""): Uint8Array {
  return hex(`${"ff".repeat(16)} ${hexNumber(19 + hex(body).length, 2)} ${hexNumber(type, 1)} ${body}`);
}

export const IPV4_UNICAST = "0104 00010001";
export const IPV6_UNICAST = "0104 00020001";

/** An OPEN from AS 64500 with the router ID 192.0.2.9. */
export function routerOpen({ holdSeconds = 90, capabilities = `${IPV4_UNICAST} ${IPV6_UNICAST} 4104 0000fbf4` } = {}) {
  const { length } = hex(capabilities);
  const parameters = `${hexNumber(length + 2, 1)} 02 ${hexNumber(length, 1)} ${capabilities}`;
  return wireMessage(1, `04 fbf4 ${hexNumber(holdSeconds, 2)} c0000209 ${parameters}`);
}

export const KEEPALIVE = wireMessage(4);
export const ROUTE_REFRESH = wireMessage(5, "0001 00 01");
export const ROUTER_UPDATE = wireMessage(2, "0000 0014 40010100 4002060201 0000fbf4 400304 c0000209 18 c63364");

export const LOCAL: LocalAddresses = {
  routerId: 0xc000_0201,
  nextHops: { 4: [ip("192.0.2.1")], 6: [ip("2001:db8::1")] },
};

/** The host routes that a router has after these messages. */
export function routesAfter(messages: readonly Message[]): Set<string> {
  const routes = new Set<string>();
  const apply = (prefixes: Uint8Array, action: "add" | "delete") => {
    for (let at = 0; at < prefixes.length; at += 1 + (prefixes[at] ?? 0) / 8)
      routes[action](formatIp(ipFromBytes(prefixes.subarray(at + 1, at + 1 + (prefixes[at] ?? 0) / 8))));
  };
  for (const { body } of messages.filter(({ type }) => type === "update")) {
    const start = 4 + read16(body, 0);
    apply(body.subarray(2, start - 2), "delete");
    apply(body.subarray(start + read16(body, start - 2)), "add");
    // A multiprotocol attribute comes first.
    const [flags = 0, code, length = 0] = body.subarray(start);
    const value =
      flags & 0x10
        ? body.subarray(start + 4).subarray(0, read16(body, start + 2))
        : body.subarray(start + 3).subarray(0, length);
    if (code === 14) apply(value.subarray(5 + (value[3] ?? 0)), "add");
    if (code === 15) apply(value.subarray(3), "delete");
  }
  return routes;
}

export class SimulatedSession {
  readonly state: SessionState;
  now = 0;
  wakeAt: number | undefined = 0;
  /** The messages of the current connection. */
  sent: Message[] = [];
  readonly connectTimes: number[] = [];
  probes = 0;
  /** For each closed connection, its NOTIFICATION's body in hex, or "". */
  readonly closes: string[] = [];
  isRouterReading = true;
  /** Whether the kernel lists another process's connection to the router. */
  isTaken = false;
  local = LOCAL;

  constructor(
    routes: readonly string[] = [],
    overrides: Partial<SessionConfig> = {},
    start: Partial<SessionStart> = {},
  ) {
    const defaults = { now: 0, random: () => 0, hasRestarted: false, isReopened: false };
    this.state = createSession(sessionConfig("192.0.2.9", overrides), { ...defaults, ...start });
    this.setRoutes(routes);
  }

  get status() {
    return sessionStatus(this.state);
  }

  step(input: SessionInput): this {
    const { effects, wakeAt } = stepSession(this.state, input, this.now);
    this.wakeAt = wakeAt;
    for (const effect of effects) {
      if (effect.type === "connect") this.connectTimes.push(this.now);
      if (effect.type === "probe") this.probes++;
      if (effect.type === "send") this.sent.push(...effect.messages);
      if (effect.type === "close") this.closes.push(toHex(effect.notification?.body ?? new Uint8Array()));
    }
    if (this.isRouterReading && effects.some(({ type }) => type === "send")) this.step({ type: "written" });
    if (effects.some(({ type }) => type === "check")) this.step({ type: "checked", isTaken: this.isTaken });
    if (effects.some(({ type }) => type === "read-addresses")) this.step({ type: "addresses", local: this.local });
    return this;
  }

  setRoutes(routes: readonly string[]): this {
    return this.step({ type: "routes", routes: new Map(routes.map((prefix) => [prefix, {}])) });
  }

  receive(...messages: readonly Uint8Array[]): this {
    return this.step({ type: "data", bytes: Buffer.concat(messages) });
  }

  advance(ms: number): this {
    const end = this.now + ms;
    while (this.wakeAt !== undefined && this.wakeAt <= end) {
      this.now = this.wakeAt;
      this.step({ type: "tick" });
    }
    this.now = end;
    return this;
  }

  /** Advances to the next connection attempt. */
  attempt(): this {
    return this.advance((this.wakeAt ?? this.now) - this.now);
  }

  connect(): this {
    this.sent = [];
    return this.attempt().step({ type: "addresses", local: this.local });
  }

  establish(open = routerOpen()): this {
    return this.connect().receive(open, KEEPALIVE);
  }
}
