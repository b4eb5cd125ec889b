/** A test cluster whose speakers renew their Leases and report IPv6 prefixes in them. */

import type { JsonObject } from "../../../../lib/model/decode.ts";
import { IPV6_PREFIXES_ANNOTATION, serializeIpv6Prefixes } from "../../../../lib/model/ipv6-prefixes.ts";
import type { ServiceBodyOptions } from "../../../objects.ts";
import { TestCluster } from "../test-cluster.ts";

/** Prefixes without their length, so that `${A}1:0` is an address. */
export const A = "2001:db8:a::";
export const B = "2001:db8:b::";
export const C = "2001:db8:c::";
export const ULA = "fd00:1::";
export const NODES = ["n1", "n2", "n3"];
export const DUAL_STACK: ServiceBodyOptions = { families: ["IPv4", "IPv6"] };
export const IPV4_RANGE = "10.0.0.1-10.0.0.9";
export const SUFFIXES = "::1:0-::1:ff";
const RENEW_INTERVAL_MS = 5_000;

interface Link {
  readonly prefixes: readonly string[];
  /** The prefixes in which the node has an address. Defaults to all. */
  readonly configured?: readonly string[];
  readonly carrier?: boolean;
  /** The IPv4 subnet. Defaults to that of the LAN. */
  readonly subnet?: string;
}

export class LanCluster extends TestCluster {
  /** The nodes whose speakers renew their Leases. */
  readonly alive = new Set<string>();

  constructor() {
    super({ withoutSpeaker: true });
  }

  dynamicPool(name = "lan", spec: JsonObject = {}): void {
    const body = { metadata: { name }, spec: { dynamicIPv6: { suffixes: [SUFFIXES] }, ...spec } };
    this.api.call({ verb: "create", path: "/apis/berth.dev/v1alpha1/ippools", body });
  }

  /** The nodes see these prefixes on eth0, and have an address in each. */
  advertise(prefixes: readonly string[], nodes = NODES): void {
    for (const node of nodes) this.report(node, { eth0: { prefixes } });
  }

  /** `links` is by interface name. */
  report(node: string, links: Readonly<Record<string, Link>>): void {
    if (this.api.get("nodes", node) === undefined) this.speaker(node, []);
    const interfaces = Object.entries(links).map(
      ([name, { prefixes, configured = prefixes, carrier = true, subnet }]) => ({
        name,
        mac: "02:00:00:00:00:01",
        subnets: [subnet ?? "10.0.0.0/24", ...configured.map((prefix) => `${prefix}/64`)],
        carrier,
        addresses: configured.map((prefix) => `${prefix}ffff:${node.slice(1)}`),
      }),
    );
    const entries = Object.entries(links).flatMap(([name, { prefixes }]) =>
      prefixes.map((prefix) => ({ interface: name, prefix: `${prefix}/64`, router: "fe80::1" })),
    );
    const annotations = {
      "berth.dev/interfaces": JSON.stringify(interfaces),
      [IPV6_PREFIXES_ANNOTATION]: serializeIpv6Prefixes(node, entries),
    };
    this.patchLease(node, { metadata: { annotations }, spec: { holderIdentity: node, renewTime: String(this.now) } });
    this.alive.add(node);
  }

  /** A new process takes over the node's Lease, and has not reported yet. */
  restartSpeaker(node: string): void {
    this.patchLease(node, { spec: { holderIdentity: "starting" } });
  }

  patchLease(node: string, body: JsonObject): void {
    const path = `/apis/coordination.k8s.io/v1/namespaces/berth-system/leases/berth-speaker-${node}`;
    this.api.call({ verb: "patch", path, body, patch: "merge" });
  }

  /**
   * Elects a controller whose watch of `resource` has delivered nothing since API server event `since`. Returns a
   * function that lets the watch catch up.
   */
  failOverWithStalledWatch(resource: "ippools" | "leases", since: number): () => void {
    const { events } = this.api;
    const later = events.splice(since);
    events.push(...later.filter((event) => event.resource !== resource));
    this.process.die();
    this.failOver(0);
    return () => events.push(...later.filter((event) => event.resource === resource));
  }

  override async settle(restMs = RENEW_INTERVAL_MS): Promise<void> {
    for (let leftMs = restMs; leftMs > 0; leftMs -= RENEW_INTERVAL_MS) {
      for (const node of this.alive) this.patchLease(node, { spec: { renewTime: String(this.now) } });
      await super.settle(Math.min(leftMs, RENEW_INTERVAL_MS));
    }
  }

  /** The pool's `status.ipv6Prefix` without its length. */
  prefix(name = "lan"): string | undefined {
    return this.poolStatus(name)["ipv6Prefix"]?.toString().replace("/64", "");
  }

  prefixCondition(name = "lan"): string {
    return this.poolCondition(name, "IPv6Prefix");
  }

  /** Returns and forgets the events so far, as `object reason: message`. */
  takeEvents(): readonly string[] {
    return this.warnings.splice(0).map(({ meta, reason, message }) => `${meta.name} ${reason}: ${message}`);
  }
}

/** The pool `lan` is in prefix A, and its Service `web` has 10.0.0.1 and the suffix ::1:0. */
export async function servedCluster(spec: JsonObject = {}, web: ServiceBodyOptions = {}): Promise<LanCluster> {
  const cluster = new LanCluster();
  cluster.advertise([A]);
  cluster.dynamicPool("lan", { addresses: [IPV4_RANGE], ...spec });
  await cluster.settle();
  cluster.service("web", { ...DUAL_STACK, ...web });
  await cluster.settle();
  return cluster;
}
