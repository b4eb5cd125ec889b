/** What a person is shown is made of: the objects of the cluster at one moment, and what the controller makes of them. */
import type { IPPool } from "../../lib/model/ip-pool.ts";
import type { Node } from "../../lib/model/node.ts";
import type { Service } from "../../lib/model/service.ts";
import type { SpeakerLease } from "../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { LeaderLease } from "../leader/leader.ts";
import type { PlanContext } from "../plan/problems.ts";

/** Where the page is, on 127.0.0.1 of each controller's pod. */
export const PAGE_PORT = 7474;

export interface ClusterView {
  readonly services: readonly Service[];
  readonly vips: readonly VirtualIP[];
  readonly pools: readonly IPPool[];
  readonly nodes: readonly Node[];
  readonly speakers: readonly SpeakerLease[];
  /** The Lease by which one of the controllers leads. */
  readonly controller: LeaderLease | undefined;
  /** What the controller decides from. */
  readonly context: PlanContext;
  /** Milliseconds since 1970, by this machine's clock. */
  readonly wallMs: number;
}

/** A Lease is renewed every 3 s. */
const MAX_LEASE_LAG_MS = 15_000;
/** How wrong the clock of this machine may be. */
const MAX_CLOCK_SKEW_MS = 60_000;

/** Whether a Lease with this time of renewal has run out: others were renewed since, or all of them are old. */
export function createLeaseExpiryCheck({
  speakers,
  controller,
  wallMs,
}: Omit<ClusterView, "context">): (renewTime: string) => boolean {
  const times = [...speakers.map((speaker) => speaker.renewTime), controller?.renewTime ?? ""].map(Date.parse);
  const newest = Math.max(...times.filter((time) => !Number.isNaN(time)));
  return (renewTime) => {
    const renewed = Date.parse(renewTime);
    return Number.isNaN(renewed) || newest - renewed > MAX_LEASE_LAG_MS || wallMs - renewed > MAX_CLOCK_SKEW_MS;
  };
}

/** Whether one of the controllers leads; while none does, no Service gets an address. */
export function hasActiveController(view: ClusterView): boolean {
  const { controller } = view;
  return controller !== undefined && controller.holder !== "" && !createLeaseExpiryCheck(view)(controller.renewTime);
}

export const NO_CONTROLLER_MESSAGE =
  "No controller is running. Check: kubectl -n berth-system get pods -l app.kubernetes.io/component=controller";
