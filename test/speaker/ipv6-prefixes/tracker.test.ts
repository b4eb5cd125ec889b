import { expect, test } from "@jest/globals";
import { IPV6_PREFIXES_MAX, parseIpv6Prefixes, type ReportedPrefix } from "../../../lib/model/ipv6-prefixes.ts";
import {
  createTracker,
  LIFETIME_MAX_MS,
  PREFIXES_PER_ROUTER_MAX,
  ROUTERS_PER_INTERFACE_MAX,
  stepTracker,
  type TrackerInput,
  type TrackerState,
} from "../../../speaker/ipv6-prefixes/tracker.ts";
import { FuzzRandom, RUNS, SEED } from "../layer2/packet/fuzz.ts";

const [A, B, C] = ["2001:db8:a::/64", "2001:db8:b::/64", "2001:db8:c::/64"];
const HOUR_MS = 3_600_000;
const OTHER = { router: "fe80::2" };

/** Runs the tracker in simulated time, with eth0 open from time 0. */
class Node {
  state: TrackerState;
  now = 0;
  solicitedMs: number[] = [];
  reports: (readonly ReportedPrefix[] | undefined)[] = [];
  /** Runs 500 ms after each solicitation. */
  reply = (): void => {};
  #replyAt = Number.POSITIVE_INFINITY;
  #wakeAt: number | undefined;

  constructor(inherited?: readonly ReportedPrefix[]) {
    this.state = createTracker("pod/1", inherited, 0);
    this.step({ type: "opened", interface: "eth0" });
  }

  get prefixes(): readonly string[] | undefined {
    return this.reports.at(-1)?.map(({ prefix }) => prefix);
  }

  step(input: TrackerInput): void {
    const { state, effects, wakeAt } = stepTracker(this.state, input, this.now);
    if (wakeAt !== undefined && wakeAt <= this.now) throw new Error("the tracker would wake in a busy loop");
    [this.state, this.#wakeAt] = [state, wakeAt];
    for (const effect of effects) {
      if (effect.type === "report") {
        this.reports.push(parseIpv6Prefixes(effect.report));
        continue;
      }
      this.solicitedMs.push(this.now);
      this.#replyAt = this.now + 500;
    }
  }

  advertise(
    preferredMs: Record<string, number>,
    { router = "fe80::1", routerLifetimeMs = 1_800_000, name = "eth0" } = {},
  ): void {
    const advertisement = { router, routerLifetimeMs, prefixes: new Map(Object.entries(preferredMs)) };
    this.step({ type: "advertisement", interface: name, advertisement });
  }

  advance(ms: number): void {
    const end = this.now + ms;
    for (;;) {
      this.now = Math.min(end, this.#replyAt, this.#wakeAt ?? end);
      if (this.now === this.#replyAt) {
        this.#replyAt = Number.POSITIVE_INFINITY;
        this.reply();
      } else if (this.now === this.#wakeAt) this.step({ type: "tick" });
      else return;
    }
  }
}

/** A node that learned the prefixes at time 0, a minute later. */
function nodeWith(preferredMs: Record<string, number>): Node {
  const node = new Node();
  node.advertise(preferredMs);
  node.advance(60_000);
  node.solicitedMs = [];
  return node;
}

test("solicits three times at the start, and first reports when a slow router has had time to reply", () => {
  const node = new Node();
  node.advertise({ [B]: HOUR_MS }, OTHER);
  node.advance(3_500);
  node.advertise({ [A]: HOUR_MS });
  expect(node.reports).toEqual([]);
  node.advance(60_000);
  expect(node.solicitedMs).toEqual([0, 4_000, 8_000]);
  expect(node.reports).toEqual([
    [
      { interface: "eth0", prefix: A, router: "fe80::1" },
      { interface: "eth0", prefix: B, router: "fe80::2" },
    ],
  ]);
});

test("reports an empty list on a link without routers", () => {
  expect(nodeWith({}).reports).toEqual([[]]);
});

test("reports a withdrawal and its successor at once, in one write, however often they are repeated", () => {
  const node = nodeWith({ [A]: HOUR_MS });
  node.advertise({ [A]: 0, [B]: HOUR_MS });
  expect(node.prefixes).toEqual([B]);
  for (let count = 0; count < 10; count++) {
    node.advertise({ [B]: HOUR_MS, [A]: 0 });
    node.advance(5_000);
  }
  expect([node.reports.length, node.solicitedMs]).toEqual([2, []]);
});

test("drops an omitted prefix after three solicitations whose replies omit it too", () => {
  const node = nodeWith({ [A]: HOUR_MS });
  node.reply = () => node.advertise({ [B]: HOUR_MS });
  node.reply();
  node.advance(11_999);
  expect(node.prefixes).toEqual([A, B]);
  node.advance(1);
  expect(node.prefixes).toEqual([B]);
  node.advance(60_000);
  expect(node.solicitedMs).toEqual([60_000, 64_000, 68_000]);
});

test("checks a prefix that is replaced just after it was advertised, and drops it within 16 s", () => {
  const node = new Node();
  node.advertise({ [A]: HOUR_MS });
  node.advertise({ [B]: HOUR_MS });
  // No reply to the solicitation at the start prompts the check.
  node.advance(1_000);
  node.reply = () => node.advertise({ [B]: HOUR_MS });
  node.advance(15_000);
  expect(node.prefixes).toEqual([B]);
});

test("keeps an omitted prefix if only the last reply lists it", () => {
  const node = nodeWith({ [A]: HOUR_MS });
  node.reply = () => node.advertise(node.solicitedMs.length < 3 ? {} : { [A]: HOUR_MS });
  node.advertise({});
  node.advance(60_000);
  expect([node.reports.length, node.prefixes]).toEqual([1, [A]]);
});

test.each<[string, (node: Node) => void]>([
  ["does not reply", () => {}],
  ["is silent while another router replies", (node) => node.advertise({ [B]: HOUR_MS }, OTHER)],
  ["replies only on another interface", (node) => node.advertise({}, { name: "eth1" })],
  ["replies that it is shutting down", (node) => node.advertise({}, { routerLifetimeMs: 0 })],
])("keeps an omitted prefix, and stops soliciting, if its router %s", (_, reply) => {
  const node = nodeWith({ [A]: HOUR_MS });
  node.reply = () => reply(node);
  node.advertise({ [B]: HOUR_MS });
  node.advance(60_000);
  expect(node.prefixes).toContain(A);
  expect(node.solicitedMs).toHaveLength(3);
});

test.each([0, 2_000])("keeps the prefixes of a router that splits them over advertisements %i ms apart", (gapMs) => {
  const node = nodeWith({ [A]: HOUR_MS, [B]: HOUR_MS });
  node.reply = () => {
    node.advertise({ [A]: HOUR_MS });
    node.advance(gapMs);
    node.advertise({ [B]: HOUR_MS });
  };
  node.reply();
  for (let second = 0; second < 60; second++) node.advance(1_000);
  expect([node.reports.length, node.prefixes]).toEqual([1, [A, B]]);
  // A check must not start the next one for ever, unless the parts look like separate advertisements.
  expect(node.solicitedMs.length === 1).toBe(gapMs === 0);
});

test("one router neither omits nor withdraws another's prefix", () => {
  const node = nodeWith({ [A]: HOUR_MS });
  node.advertise({ [B]: HOUR_MS }, OTHER);
  node.advertise({ [A]: 0, [B]: HOUR_MS }, OTHER);
  node.advance(60_000);
  expect([node.prefixes, node.solicitedMs]).toEqual([[A, B], []]);
});

test("ignores a sender that is not a default router, even if it withdraws its prefixes as it shuts down", () => {
  const node = nodeWith({ [A]: HOUR_MS });
  node.advertise({ [A]: 0 }, { routerLifetimeMs: 0 });
  node.advertise({ [B]: HOUR_MS }, { ...OTHER, routerLifetimeMs: 0 });
  node.advance(HOUR_MS / 2);
  expect([node.prefixes, node.solicitedMs]).toEqual([[A], []]);
});

test("the prefixes of a router that is down expire together", () => {
  const node = nodeWith({ [A]: HOUR_MS / 2, [B]: HOUR_MS });
  node.advance(HOUR_MS - 60_001);
  expect(node.prefixes).toEqual([A, B]);
  node.advance(1);
  expect([node.reports.length, node.prefixes]).toEqual([2, []]);
});

test("a prefix of a router that is up expires by itself", () => {
  const node = nodeWith({ [A]: 120_000, [B]: HOUR_MS });
  node.reply = () => node.advertise({ [B]: HOUR_MS });
  node.advance(72_000);
  expect(node.prefixes).toEqual([B]);
});

test("an infinite lifetime is capped, but not below the router lifetime", () => {
  const node = new Node();
  node.advertise({ [A]: 0xffff_ffff * 1_000 });
  node.advertise({ [B]: 0xffff_ffff * 1_000 }, { ...OTHER, routerLifetimeMs: LIFETIME_MAX_MS + 1 });
  node.advance(LIFETIME_MAX_MS);
  expect(node.prefixes).toEqual([B]);
});

test("inherited prefixes are reported at once, kept while their router is down, and checked when it returns", () => {
  const node = new Node([{ interface: "eth0", prefix: A, router: "fe80::1" }]);
  expect(node.prefixes).toEqual([A]);
  node.reply = () => node.advertise({ [B]: LIFETIME_MAX_MS }, OTHER);
  node.advance(HOUR_MS);
  expect(node.prefixes).toEqual([A, B]);
  node.reply = () => node.advertise({ [C]: HOUR_MS });
  node.reply();
  node.advance(12_000);
  expect(node.prefixes).toEqual([B, C]);
});

test.each(["closed", "overloaded"] as const)("a check ends without a result when the socket is %s", (type) => {
  const node = nodeWith({ [A]: HOUR_MS });
  node.reply = () => node.advertise({});
  node.reply();
  node.advance(9_000);
  node.step({ type, interface: "eth0" });
  node.reply = () => {};
  node.step({ type: "opened", interface: "eth0" });
  node.advance(60_000);
  expect(node.prefixes).toEqual([A]);
});

test("a prefix does not expire while a flood hides its router's advertisements", () => {
  const node = nodeWith({ [A]: 61_000 });
  node.step({ type: "overloaded", interface: "eth0" });
  node.advance(600_000);
  expect(node.prefixes).toEqual([A]);
});

test("a known router can change its prefix after other senders have filled the interface's table", () => {
  const node = nodeWith({ [A]: HOUR_MS });
  const many = Object.fromEntries(Array.from({ length: 40 }, (_, index) => [`fd00:${index + 1}::/64`, HOUR_MS]));
  for (let sender = 2; sender < 40; sender++) node.advertise(many, { router: `fe80::${sender}` });
  node.advertise({ [A]: HOUR_MS, [B]: HOUR_MS });
  expect(node.prefixes).toEqual(expect.arrayContaining([A, B]));
  expect(node.prefixes).toHaveLength(2 + (ROUTERS_PER_INTERFACE_MAX - 1) * PREFIXES_PER_ROUTER_MAX);
});

test("random advertisements from other senders keep a known prefix, and cause bounded state, writes and packets", () => {
  const random = new FuzzRandom(SEED);
  const node = nodeWith({ [A]: LIFETIME_MAX_MS });
  const startMs = node.now;
  let entriesMax = 0;
  for (let run = 0; run < RUNS / 10; run++) {
    const prefixes = Array.from({ length: random.below(20) }, () => [
      random.of([A, `fd00:${1 + random.below(30)}::/64`, `fd01:${1 + random.below(30)}::/64`]),
      random.of([0, 1_000, HOUR_MS]),
    ]);
    const sender = { router: `fe80::${2 + random.below(6)}`, name: `eth${random.below(3)}` };
    node.advertise(Object.fromEntries(prefixes), sender);
    node.advance(random.below(200));
    entriesMax = Math.max(entriesMax, node.state.entries.length);
  }
  expect(entriesMax).toBe(IPV6_PREFIXES_MAX);
  expect(node.reports.filter((report) => !report?.some(({ router }) => router === "fe80::1"))).toEqual([]);
  expect(node.reports.length - 1).toBeLessThanOrEqual(5 + (node.now - startMs) / 3_000);
  expect(node.solicitedMs.length).toBeLessThanOrEqual(1 + (node.now - startMs) / 4_000);
});
