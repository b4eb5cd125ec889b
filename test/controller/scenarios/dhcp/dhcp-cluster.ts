/** A test cluster with a model of the speaker's DHCP client and of a server. */

import { expect } from "@jest/globals";
import type { JsonObject } from "../../../../lib/model/decode.ts";
import {
  DHCP_REPORTS_ANNOTATION,
  DHCP_REQUESTS_ANNOTATION,
  type DhcpReport,
  type DhcpRequest,
  parseDhcpRequests,
  serializeDhcpReports,
} from "../../../../lib/model/dhcp.ts";
import { must, type ServiceBodyOptions } from "../../../objects.ts";
import { LanCluster } from "../dynamic-ipv6/lan-cluster.ts";

export const SERVER = "10.0.0.254";
export const LEASE_END = "2026-06-01T01:00:00Z";
export const KEY = { "berth.dev/sharing-key": "edge" };
/** The client acts this often at the start of `settle`, and then once per renewal of its Lease. */
const QUICK_ROUNDS = 6;
const QUICK_ROUND_MS = 100;
const RENEW_INTERVAL_MS = 5_000;

export class DhcpCluster extends LanCluster {
  /** The node that runs the client. Undefined leaves all reports as they are. */
  client: string | undefined = "n1";
  /** What the client reports. Only in state Bound does the server give new leases. */
  state: DhcpReport["state"] = "Bound";
  /** The server's leases, as addresses by MAC. Changing one has the effect of a reservation. */
  readonly leases = new Map<string, string>();
  readonly declined: string[] = [];
  readonly released: string[] = [];
  #nextHost = 100;
  #renewals = 0;

  constructor() {
    super();
    this.namespace("kube-system");
    this.advertise([]);
  }

  dhcpPool(name = "lan", spec: JsonObject = {}): void {
    const body = { metadata: { name }, spec: { dhcp: {}, ...spec } };
    this.api.call({ verb: "create", path: "/apis/berth.dev/v1alpha1/ippools", body });
  }

  /** The controller's list, which must be valid. */
  requests(): readonly DhcpRequest[] {
    const text = this.process.leaseAnnotations()[DHCP_REQUESTS_ANNOTATION] ?? "[]";
    return must(parseDhcpRequests(text)).flatMap(({ requests }) => requests);
  }

  hostnames(): readonly string[] {
    return this.requests()
      .map(({ hostname }) => hostname)
      .sort();
  }

  macOf(address: string): string {
    return must(this.vips().find((vip) => vip.address === address)?.dhcp).mac;
  }

  /** Publishes the node's reports, as addresses by MAC. */
  reportLeases(node: string, leases: ReadonlyMap<string, string | undefined>, state = this.state): void {
    const reports = [...leases].map(([mac, address]): DhcpReport => {
      const lease = address === undefined ? {} : { lease: { address, server: SERVER, seconds: 3600 }, end: LEASE_END };
      return { mac, interface: "eth0", state, ...lease, detail: state === "Refused" ? "the server sent a NAK" : "" };
    });
    const annotations = { [DHCP_REPORTS_ANNOTATION]: serializeDhcpReports(node, reports) };
    this.patchLease(node, { metadata: { annotations }, spec: { renewTime: `report ${this.#renewals++}` } });
  }

  /** One exchange for each listed lease. */
  runClient(): void {
    if (this.client === undefined || this.process.dead || !this.process.leader) return;
    const requests = this.requests();
    for (const [mac, address] of this.leases) {
      const request = requests.find((listed) => listed.mac === mac);
      const isReleased = request === undefined && !this.vips().some((vip) => vip.address === address);
      if (isReleased) this.released.push(address);
      if (request?.decline === address) this.declined.push(address);
      if (isReleased || request?.decline === address) this.leases.delete(mac);
    }
    for (const { mac } of requests)
      if (this.state === "Bound" && !this.leases.has(mac)) this.leases.set(mac, `10.0.0.${this.#nextHost++}`);
    this.reportLeases(this.client, new Map(requests.map(({ mac }) => [mac, this.leases.get(mac)])));
  }

  override async settle(restMs = RENEW_INTERVAL_MS): Promise<void> {
    for (let round = 0, leftMs = restMs; leftMs > 0; round++) {
      const stepMs = Math.min(leftMs, round < QUICK_ROUNDS ? QUICK_ROUND_MS : RENEW_INTERVAL_MS);
      await super.settle(stepMs);
      this.runClient();
      leftMs -= stepMs;
    }
    await super.settle(QUICK_ROUND_MS);
  }

  /** Creates the Services one after the other, so that the server's order of addresses is theirs. */
  async add(services: Readonly<Record<string, ServiceBodyOptions>>): Promise<void> {
    for (const [name, options] of Object.entries(services)) {
      this.service(name, options);
      await this.settle();
    }
  }

  /** The reasons of the events so far, as `object reason`. Forgets the events. */
  takeReasons(): readonly string[] {
    return this.takeEvents().map((event) => event.slice(0, event.indexOf(":")));
  }
}

/** The pool `lan` uses DHCP, and its Service `web` has 10.0.0.100. */
export async function leasedCluster(spec: JsonObject = {}, web: ServiceBodyOptions = {}): Promise<DhcpCluster> {
  const cluster = new DhcpCluster();
  cluster.dhcpPool("lan", spec);
  await cluster.add({ web });
  expect(cluster.addresses("web")).toContain("10.0.0.100");
  return cluster;
}
