/** A pool with dynamicIPv6 and its Services, for the end-to-end tests and the benchmark. */
import { IPV6_PREFIXES_ANNOTATION } from "../../lib/model/ipv6-prefixes.ts";
import { addressIn } from "../lab/addons/home-network.ts";
import type { LeaseObject } from "./api-objects.ts";
import { berthNamespace } from "./berth.ts";
import { manualPool } from "./manifests.ts";
import type { Tenant } from "./tenant.ts";

const SUFFIXES = "::1:0-::1:ff";
const REQUESTED = { ipv4: "10.99.0.207", suffix: "::1:53" } as const;
const SERVICES = ["dual", "requested", "shared-a", "shared-b"] as const;

/** Each Service's addresses. */
export type Addresses = Readonly<Record<string, { readonly ipv4: string | undefined; readonly ipv6: string }>>;

let prefixCount = 0;

/** Returns a /64 of the documentation range (RFC 3849) that this process has not used yet. */
export function newPrefix(): string {
  prefixCount += 1;
  return `2001:db8:a:${prefixCount.toString(16)}::/64`;
}

/** The addresses that the Services must have after a renumbering. */
export function renumbered(addresses: Addresses, prefix: string): Addresses {
  const move = (address: string) => addressIn(prefix, address.slice(address.indexOf("::")));
  return Object.fromEntries(Object.entries(addresses).map(([name, one]) => [name, { ...one, ipv6: move(one.ipv6) }]));
}

/** The distinct addresses of one family. */
export function addressesOf(addresses: Addresses, family: "ipv4" | "ipv6"): string[] {
  return [...new Set(Object.values(addresses).flatMap((one) => one[family] ?? []))];
}

export class DynamicPool {
  readonly name: string;
  readonly #tenant: Tenant;

  /** The Services' names start with the pool's, so that events of an earlier pool's Services are not counted. */
  constructor(tenant: Tenant, name: string) {
    this.name = name;
    this.#tenant = tenant;
  }

  get services(): string[] {
    return SERVICES.map((service) => `${this.name}-${service}`);
  }

  /** Creates the pool, a dual-stack Service, one that requests a suffix, and two that share an IPv6 address. */
  create(spec: object = {}): Promise<void> {
    const tenant = this.#tenant;
    const [dual = "", requested = "", sharedA = "", sharedB = ""] = this.services;
    const ips = `${REQUESTED.ipv4},${REQUESTED.suffix}`;
    const shared = { ipFamilies: ["IPv6"], annotations: { "berth.dev/sharing-key": "one" } } as const;
    return tenant.berth.apply(
      manualPool(this.name, ["10.99.0.200/29"], { dynamicIPv6: { suffixes: [SUFFIXES] }, ...spec }),
      tenant.serviceManifest(dual, this.name, { families: "PreferDualStack" }),
      tenant.serviceManifest(requested, this.name, {
        families: "RequireDualStack",
        annotations: { "berth.dev/ips": ips },
      }),
      tenant.serviceManifest(sharedA, this.name, shared),
      tenant.serviceManifest(sharedB, this.name, { ...shared, ports: [8080] }),
    );
  }

  /** `ipv6` is empty for a Service that has no IPv6 address. */
  async addresses(): Promise<Addresses> {
    const { berth, ns } = this.#tenant;
    const read = async (name: string) => {
      const ips = (await berth.ingress(name, ns)).map(({ ip }) => ip);
      return [name, { ipv4: ips.find((ip) => ip.includes(".")), ipv6: ips.find((ip) => ip.includes(":")) ?? "" }];
    };
    return Object.fromEntries(await Promise.all(this.services.map(read)));
  }

  /** Waits until every Service has an address in the prefix, and a client reaches all addresses. */
  async untilServing(prefix: string): Promise<Addresses> {
    const { berth } = this.#tenant;
    const probe = async () => {
      const addresses = await this.addresses();
      if (Object.values(addresses).every(({ ipv6 }) => ipv6.startsWith(addressIn(prefix, "::")))) return addresses;
      const { status } = await this.#tenant.poolObject(this.name);
      throw new Error(JSON.stringify({ addresses, status }));
    };
    const addresses = await berth.lab.waitFor(`the Services to have addresses in ${prefix}`, probe, {
      timeoutMs: 60_000,
    });
    await berth.expectReachable(...addressesOf(addresses, "ipv4"), ...addressesOf(addresses, "ipv6"));
    return addresses;
  }

  async prefix(): Promise<string | undefined> {
    return (await this.#tenant.poolObject(this.name)).status?.ipv6Prefix;
  }

  /** Deletes the namespace's Services and the pool, and waits until the speakers have discarded their prefixes. */
  async remove(): Promise<void> {
    const { berth, ns } = this.#tenant;
    await berth.deleteServices(ns);
    await berth.kubectl("delete", "ippool", this.name, "--ignore-not-found");
    const leases = `/apis/coordination.k8s.io/v1/namespaces/${berthNamespace}/leases`;
    const areDiscarded = async () => {
      const { items } = await berth.lab.get<{ items: readonly LeaseObject[] }>(leases);
      return items.every(({ metadata }) => (metadata.annotations?.[IPV6_PREFIXES_ANNOTATION] ?? "{}") === "{}");
    };
    await berth.lab.waitUntil("the speakers to stop reporting prefixes", areDiscarded);
  }
}
