/** A test cluster with BGPPeers, and with speakers that renew their Leases and report about BGP in them. */

import { parseAddressSet } from "../../../../lib/model/bgp/address-set.ts";
import { type PeerWithStatus, parsePeerWithStatus } from "../../../../lib/model/bgp/peer.ts";
import { BGP_ANNOTATION, type SessionReport, serializeBgpReport } from "../../../../lib/model/bgp/report.ts";
import type { JsonObject } from "../../../../lib/model/decode.ts";
import { must } from "../../../objects.ts";
import { TestCluster } from "../test-cluster.ts";

const PEERS = "/apis/berth.dev/v1alpha1/bgppeers";

export const UP: SessionReport = { peer: "tor", address: "192.0.2.1", isEstablished: true, reason: "", message: "" };
export const DOWN: SessionReport = { ...UP, isEstablished: false, reason: "Refused", message: "connection refused" };

interface ReportOptions {
  readonly sessions?: readonly SessionReport[];
  readonly announced?: readonly string[];
  readonly rank?: number | "never";
}

export class BgpCluster extends TestCluster {
  /** The nodes whose speakers renew their Leases. */
  readonly alive = new Set<string>();

  peer(name: string, spec: JsonObject = {}): void {
    this.api.call({ verb: "create", path: PEERS, body: { metadata: { name }, spec: { asn: 65_000, ...spec } } });
  }

  patchPeer(name: string, body: JsonObject): void {
    this.api.call({ verb: "patch", path: `${PEERS}/${name}`, body, patch: "merge" });
  }

  deletePeer(name: string): void {
    this.api.call({ verb: "delete", path: `${PEERS}/${name}` });
  }

  /** Starts a speaker that writes no report. */
  startSpeaker(node: string): void {
    this.speaker(node, ["192.0.2.0/24"]);
    this.patchLease(node, { spec: { holderIdentity: node } });
    this.alive.add(node);
  }

  report(node: string, { sessions = [UP], announced = [], rank = 0 }: ReportOptions = {}): void {
    if (!this.alive.has(node)) this.startSpeaker(node);
    const report = {
      instance: node,
      rank: rank === "never" ? undefined : rank,
      sessions,
      announced: parseAddressSet(announced),
    };
    this.patchLease(node, { metadata: { annotations: { [BGP_ANNOTATION]: serializeBgpReport(report) } } });
  }

  patchLease(node: string, body: JsonObject): void {
    const path = `/apis/coordination.k8s.io/v1/namespaces/berth-system/leases/berth-speaker-${node}`;
    this.api.call({ verb: "patch", path, body, patch: "merge" });
  }

  renewLeases(): void {
    for (const node of this.alive) this.patchLease(node, { spec: { renewTime: String(this.now) } });
  }

  /** Runs the cluster, with a renewal of each live speaker's Lease at the start of every second. */
  async run(seconds = 2): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      this.renewLeases();
      await this.settle(1_000);
    }
  }

  foundPeer(name = "tor"): PeerWithStatus {
    return must(parsePeerWithStatus(this.api.get("bgppeers", name) ?? null));
  }

  /** Returns `name=rank` for each connected node. */
  connected(): readonly string[] {
    return this.foundPeer().connectedNodes.map(({ name, rank }) => `${name}=${rank}`);
  }

  /** Returns the peer's condition as `status reason: message`. */
  ready(name = "tor"): string {
    const { status, reason, message } = must(this.foundPeer(name).conditions[0]);
    return `${status} ${reason}: ${message}`;
  }
}

export const ADDRESS = "10.0.0.1";

/** The Service `web` has ADDRESS from the BGP-only pool `routed`, and n1 and n2 announce it to the BGPPeer `tor`. */
export async function announcingCluster(): Promise<BgpCluster> {
  const cluster = new BgpCluster();
  cluster.peer("tor");
  cluster.pool("routed", [`${ADDRESS}/32`], { bgp: {} });
  cluster.service("web");
  for (const node of ["n1", "n2"]) cluster.report(node, { announced: [ADDRESS] });
  await cluster.run();
  return cluster;
}
