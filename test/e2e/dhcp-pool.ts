/** A pool with `dhcp` and its Services, for the end-to-end tests and the benchmarks. */
import { DHCP_REPORTS_ANNOTATION, parseDhcpReports } from "../../lib/model/dhcp.ts";
import type { DhcpServer } from "../lab/addons/dhcp-server.ts";
import type { DecodedFrame } from "../lab/network/frames.ts";
import type { LeaseObject } from "./api-objects.ts";
import { berthNamespace } from "./berth.ts";
import { onNodes, type ServiceOptions } from "./manifests.ts";
import type { Tenant } from "./tenant.ts";

/** A capture filter. */
export const DHCP_FRAMES = "udp port 67";
/** The nodes that a DhcpPool selects. Their cables can be pulled, because the pods run on n2. */
export const POOL_NODES = ["n1", "n3"] as const;
/** Long enough for the next renewal of a two-minute lease, with its retransmissions. */
export const RENEWAL = { timeoutMs: 100_000, everyMs: 250 } as const;

/** A Service's lease, according to its VirtualIP. */
export interface ServiceLease {
  readonly address: string;
  readonly mac: string;
  readonly server: string;
  readonly leaseEnd: string;
  /** The node that renews it. */
  readonly node: string;
}

export function messageTypes(frames: readonly DecodedFrame[]): string[] {
  return frames.flatMap(({ dhcp }) => dhcp?.type ?? []);
}

export class DhcpPool {
  readonly name: string;
  readonly #tenant: Tenant;

  constructor(tenant: Tenant, name: string) {
    this.name = name;
    this.#tenant = tenant;
  }

  create(spec: object = {}): Promise<void> {
    return this.#tenant.berth.apply({
      apiVersion: "berth.dev/v1alpha1",
      kind: "IPPool",
      metadata: { name: this.name },
      spec: { dhcp: {}, autoAssign: false, l2: { nodeSelector: onNodes(...POOL_NODES) }, ...spec },
    });
  }

  addService(name: string, options?: ServiceOptions): Promise<void> {
    return this.#tenant.berth.apply(this.#tenant.serviceManifest(name, this.name, options));
  }

  /** Waits until the Service's status has an address with the condition Leased=True, which `accept` approves. */
  lease(service: string, accept: (lease: ServiceLease) => boolean = () => true): Promise<ServiceLease> {
    const { berth, ns } = this.#tenant;
    const probe = async () => {
      const { status: current } = await berth.service(service, ns);
      const address = current.loadBalancer?.ingress?.find(({ ip }) => ip.includes("."))?.ip;
      if (address === undefined) throw new Error(JSON.stringify(current));
      const { spec, status } = await berth.vip(address);
      const isLeased = status?.conditions?.some((one) => one.type === "Leased" && one.status === "True");
      const lease = spec.dhcp && status?.dhcp && { address, ...spec.dhcp, ...status.dhcp };
      if (isLeased && lease !== undefined && accept(lease)) return lease;
      throw new Error(JSON.stringify({ spec, status }));
    };
    return berth.lab.waitFor(`the lease of ${service}`, probe, RENEWAL);
  }

  /** Creates a Service, and waits until a client reaches its leased address. */
  async serve(service: string, options?: ServiceOptions): Promise<ServiceLease> {
    await this.addService(service, options);
    const lease = await this.lease(service);
    await this.#tenant.berth.expectReachable(lease.address);
    return lease;
  }

  /** Waits until both the VirtualIP and the server have a later end for the same address. */
  async untilRenewed(service: string, before: ServiceLease, server: DhcpServer): Promise<ServiceLease> {
    const endMs = Date.parse(before.leaseEnd);
    const isExtended = async () => {
      const found = await server.leaseOf(before.mac);
      // Both ends are rounded to seconds.
      return found?.address === before.address && found.endMs > endMs + 1_000;
    };
    await this.#tenant.berth.lab.waitUntil(`${server.kind} to extend ${before.address}`, isExtended, RENEWAL);
    return this.lease(service, ({ address, leaseEnd }) => address === before.address && Date.parse(leaseEnd) > endMs);
  }

  /** Deletes the namespace's Services and the pool, and waits until no speaker reports a lease. */
  async remove(): Promise<void> {
    const { berth, ns } = this.#tenant;
    await berth.deleteServices(ns);
    await berth.kubectl("delete", "ippool", this.name, "--ignore-not-found");
    const leases = `/apis/coordination.k8s.io/v1/namespaces/${berthNamespace}/leases`;
    const hasNoReports = ({ metadata }: LeaseObject) =>
      parseDhcpReports(metadata.annotations?.[DHCP_REPORTS_ANNOTATION] ?? "").length === 0;
    const areDiscarded = async () => (await berth.lab.get<{ items: LeaseObject[] }>(leases)).items.every(hasNoReports);
    await berth.lab.waitUntil("the speakers to stop reporting leases", areDiscarded);
  }
}
