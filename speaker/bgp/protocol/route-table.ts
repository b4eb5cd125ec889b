/**
 * The routes that one established session has sent and has yet to send. It queues prefixes and not messages, so its size
 * is bounded by the routes however slowly the router reads.
 */
import type { Family } from "../../../lib/address/ip.ts";
import { type Cidr, parseCidr } from "../../../lib/address/range.ts";
import type { RouteAttributes } from "../../../lib/model/bgp/attributes.ts";
import type { Routes } from "../engine.ts";
import type { LocalAddresses } from "./local-addresses.ts";
import { FAMILIES, type Message } from "./messages.ts";
import { createAnnouncements, createEndOfRib, createWithdrawals, type Path } from "./updates.ts";

/** Bounds the time that one step takes, and the bytes that wait in the socket. */
const ROUTES_PER_BATCH = 1_000;

type NextHops = LocalAddresses["nextHops"];

const familyOf = (prefix: string): Family => (prefix.includes(":") ? 6 : 4);

function toCidrs(prefixes: readonly string[]): Cidr[] {
  return prefixes
    .map((prefix) => parseCidr(prefix.includes("/") ? prefix : `${prefix}/${familyOf(prefix) === 4 ? 32 : 128}`))
    .flatMap((cidr) => (cidr.ok ? [cidr.value] : []));
}

export class RouteTable {
  readonly #path: Omit<Path, "nextHop">;
  /** The families that the router offers. */
  readonly #families: readonly Family[];
  #nextHops: NextHops;
  #routes: Routes = new Map();
  readonly #announced = new Map<string, RouteAttributes>();
  #snapshot: ReadonlySet<string> | undefined;
  /** The prefixes to announce or withdraw, oldest first. */
  readonly #pending = new Set<string>();
  #isEndOfRibSent = false;
  #warnings: ReadonlyMap<Family, string> = new Map();

  constructor(path: Omit<Path, "nextHop">, families: readonly Family[], nextHops: NextHops) {
    this.#path = path;
    this.#families = families;
    this.#nextHops = nextHops;
  }

  /** A copy, which keeps its identity until the routes change. */
  get announced(): ReadonlySet<string> {
    this.#snapshot ??= new Set(this.#announced.keys());
    return this.#snapshot;
  }

  get isEndOfRibSent(): boolean {
    return this.#isEndOfRibSent;
  }

  /** For each family that has routes but cannot announce them, the reason. */
  get warnings(): ReadonlyMap<Family, string> {
    return this.#warnings;
  }

  setRoutes(routes: Routes): void {
    this.#routes = routes;
    for (const prefix of this.#pending) if (!this.#announced.has(prefix)) this.#pending.delete(prefix);
    const blocked = new Set<Family>();
    for (const [prefix, attributes] of routes) {
      const sent = this.#announced.get(prefix);
      if (!this.#wanted(prefix)) blocked.add(familyOf(prefix));
      else if (sent !== attributes && JSON.stringify(sent) !== JSON.stringify(attributes)) this.#pending.add(prefix);
    }
    // Withdrawals come last, so that an address stays reachable while an aggregate replaces its host route.
    for (const prefix of this.#announced.keys()) if (!this.#wanted(prefix)) this.#pending.add(prefix);
    const families = FAMILIES.filter((family) => blocked.has(family));
    this.#warnings = new Map(families.map((family) => [family, this.#explain(family)]));
  }

  setNextHops(nextHops: NextHops): void {
    const key = (hops: NextHops) => FAMILIES.map((family) => hops[family].map(({ value }) => value)).join(";");
    if (key(nextHops) === key(this.#nextHops)) return;
    this.#nextHops = nextHops;
    this.setRoutes(this.#routes);
    this.resendAll();
  }

  resendAll(): void {
    for (const prefix of this.#announced.keys()) this.#pending.add(prefix);
  }

  /** The next UPDATEs to send, if any. End-of-RIB follows the last of the initial routes. */
  takeUpdates(): Message[] {
    const batch = [...this.#pending.values().take(ROUTES_PER_BATCH)];
    for (const prefix of batch) {
      const attributes = this.#wanted(prefix);
      this.#pending.delete(prefix);
      if ((attributes !== undefined) !== this.#announced.has(prefix)) this.#snapshot = undefined;
      if (attributes === undefined) this.#announced.delete(prefix);
      else this.#announced.set(prefix, attributes);
    }
    const updates = [...Map.groupBy(batch, familyOf)].flatMap(([family, prefixes]) => this.#encode(family, prefixes));
    if (this.#isEndOfRibSent || this.#pending.size > 0) return updates;
    this.#isEndOfRibSent = true;
    return [...updates, ...this.#families.map(createEndOfRib)];
  }

  /** One UPDATE can carry only prefixes that have the same attributes. */
  #encode(family: Family, prefixes: readonly string[]): Message[] {
    const withdrawn = prefixes.filter((prefix) => !this.#announced.has(prefix));
    const announced = prefixes.filter((prefix) => this.#announced.has(prefix));
    const groups = Map.groupBy(announced, (prefix) => JSON.stringify(this.#announced.get(prefix)));
    const announcements = [...groups.values()].flatMap((group) => {
      const path = { ...this.#announced.get(group[0] ?? ""), ...this.#path, nextHop: this.#nextHops[family] };
      return createAnnouncements(family, toCidrs(group), path);
    });
    return [...announcements, ...createWithdrawals(family, toCidrs(withdrawn))];
  }

  /** The attributes with which the prefix should be announced; undefined if it should not or cannot be. */
  #wanted(prefix: string): RouteAttributes | undefined {
    const family = familyOf(prefix);
    return this.#families.includes(family) && this.#nextHops[family].length > 0 ? this.#routes.get(prefix) : undefined;
  }

  #explain(family: Family): string {
    const name = `IPv${family}`;
    const cause = this.#families.includes(family)
      ? `the node's interface to the router has no global ${name} address to use as the next hop; add one`
      : `the router does not accept them on this session; enable ${name} unicast for this node on the router`;
    return `${name} routes are not announced because ${cause}`;
  }
}
