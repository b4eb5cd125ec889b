/**
 * Lets one node at a time interrupt its BGP sessions, so that the routers keep a route through the others. Mutated in
 * place and uses no clock. Times are monotonic milliseconds.
 *
 * After an edit, a node keeps its established sessions as they are and requests a turn in its report. The controller
 * grants it in the BGPPeers' `status.reset`. The node then resets the sessions and reports that it is reconnecting, and
 * no other node gets a turn until they are back. A node also reports that after a hand-over, for a limited time.
 *
 * A rolling update is held by the next node's new speaker, which does not pass its startup probe meanwhile. The
 * reconnecting speaker cannot do that: it gets the Lease only when its predecessor is deleted, and from then on, the
 * DaemonSet controller ignores its readiness.
 *
 * Closing without a NOTIFICATION is no alternative, because not every router offers graceful restart, and after a bad
 * edit, all routes would expire together.
 *
 * Sessions that are down take the new settings at once. Adding an address, adding or tuning `bfd`, and editing a pool
 * reset nothing.
 *
 * Limits: a halted reset stays halted even if that node dies. If a speaker stops within 30 s of its reset, the next
 * node gets its turn even if the router rejects the edit. Without the controller, edits wait and upgrades do not.
 */
import { type BGPPeer, RESET_FAILED, type ResetTurn } from "../../lib/model/bgp/peer.ts";
import type { BgpReport, ResetReport, SessionReport } from "../../lib/model/bgp/report.ts";
import { type DesiredSession, needsReset, type SessionStatus, sessionKey } from "./engine.ts";
import type { SessionPlan } from "./sessions.ts";

/**
 * The wait before a reset, in which nodes of a worse rank announce their routes, and after it, in which the router
 * installs the routes or rejects them.
 */
const SETTLE_MS = 2_000;
/** A reset that takes longer is reported as failed. The node keeps its turn. */
const RESET_FAILS_MS = 30_000;
/** How long others wait for a node after a hand-over. OpenBGPD can reject a neighbor for a minute. */
const HAND_OVER_LIMIT_MS = 75_000;
/** How long others wait for a node that a BGPPeer has just selected, and that may be meant to replace them. */
const NEW_PEER_LIMIT_MS = 15_000;
/**
 * If the controller updates the status but grants no turn for this long, it or the CRD predates turns. The nodes then
 * reset in the order of their names, at fixed intervals. Without a controller they wait, since nothing could halt them.
 */
const STALLED_MS = 90_000;
/** Long enough for a failure to be reported before the next node resets. */
const FALLBACK_INTERVAL_MS = RESET_FAILS_MS + 5_000;
const NEVER = Number.POSITIVE_INFINITY;
const WAITING = "the node is waiting for its turn to apply an edit";

interface ResetInputs {
  /** All BGPPeers, including those that no longer select this node. */
  readonly peers: readonly BGPPeer[];
  readonly plan: SessionPlan;
  readonly sessions: readonly SessionStatus[];
  /** The sessions that the previous process had established when it handed the Lease over. */
  readonly handedOver: readonly SessionReport[];
}

export interface ResetStep {
  /** The sessions to run now. */
  readonly sessions: readonly Omit<DesiredSession, "routes">[];
  /** The plan with the problems and warnings that apply to those sessions. */
  readonly plan: SessionPlan;
  readonly report: ResetReport;
  readonly wakeAt: number | undefined;
}

interface OpenSession extends Omit<DesiredSession, "routes"> {
  /** The BGPPeer's generation when it last asked for this session. */
  readonly generation: number | undefined;
}

interface Request {
  readonly id: number;
  /** The node's place among the connected nodes. */
  readonly position: number;
  /** What the BGPPeers' status has shown since the request. Any controller shows the WAITING warning in a condition. */
  controller: "absent" | "old" | "current";
}

/** The sessions with one BGPPeer that other nodes wait for. */
interface Reconnection {
  /** How many must be established, if the BGPPeer asks for that many. */
  readonly count: number;
  /** The addresses of those that were down anyway. */
  readonly wereDown?: readonly string[] | undefined;
  readonly since: number;
  /** NEVER after a reset. */
  readonly limitMs: number;
  upSince?: number | undefined;
  isFailed?: boolean;
}

export class ResetPacer {
  readonly #node: string;
  /** By `sessionKey`. Undefined before the first step. */
  #open: ReadonlyMap<string, OpenSession> | undefined;
  #request: Request | undefined;
  /** By the name of the BGPPeer. */
  readonly #reconnections = new Map<string, Reconnection>();
  #status: { readonly turns: readonly ResetTurn[]; readonly isHalted: boolean } = { turns: [], isHalted: false };
  #statusSince = 0;
  #conditionsText = "";

  constructor(node: string) {
    this.#node = node;
  }

  /** Call it when the BGPPeers may have changed, even while another process holds the Lease. */
  observe(peers: readonly BGPPeer[], now: number): void {
    const status = {
      turns: peers.flatMap(({ reset }) => reset ?? []),
      isHalted: peers.some(({ conditions }) => conditions.some(({ reason }) => reason === RESET_FAILED)),
    };
    const hasChanged = JSON.stringify(status) !== JSON.stringify(this.#status);
    const conditionsText = JSON.stringify(peers.map(({ conditions }) => conditions));
    const request = this.#request;
    if (request?.controller === "absent" && conditionsText !== this.#conditionsText) request.controller = "old";
    if (request !== undefined && hasChanged && status.turns.length > 0) request.controller = "current";
    if (hasChanged) this.#statusSince = now;
    this.#conditionsText = conditionsText;
    this.#status = status;
  }

  /** Why this process should not yet take over from the one that wrote `running`; undefined if it may. */
  takeOverProblem(running: BgpReport, now: number): string | undefined {
    const { turns, isHalted } = this.#status;
    // This process knows only the new settings, and would forget the failure.
    if (isHalted && (running.resetRequest !== undefined || running.failedPeer !== undefined))
      return "a node has not reconnected after an edit of a BGPPeer: see kubectl get bgpp -o wide, and revert the edit with kubectl, because Helm with --wait would do so only after this pod is ready";
    const isWaiting = !isHalted && turns.length > 0 && now < this.#statusSince + STALLED_MS;
    const isAffected = running.isReconnecting || running.sessions.some(({ isEstablished }) => isEstablished);
    return isWaiting && isAffected ? `waiting for the BGP sessions of node ${turns[0]?.node}` : undefined;
  }

  /** Call it after `observe`, whenever an input has changed, and at `wakeAt`. */
  step(inputs: ResetInputs, now: number): ResetStep {
    const peers = new Map(inputs.peers.map((peer) => [peer.meta.name, peer]));
    const desired = new Map(
      inputs.plan.configs.map((config): [string, OpenSession] => {
        const peer = peers.get(config.peer);
        return [sessionKey(config), { config, bfd: peer?.bfd, generation: peer?.meta.generation }];
      }),
    );
    const outdated = inputs.sessions
      .flatMap((session) => (session.isEstablished && this.#open?.get(sessionKey(session))) || [])
      .filter((open) => isOutdated(open, desired, peers.get(open.config.peer)));
    const kept = this.#keepUntilTurn(outdated, inputs, now);
    // A new address can be the same router, which accepts only one session from this node.
    const mustWait = ({ config }: OpenSession) =>
      !this.#open?.has(sessionKey(config)) &&
      kept.some((old) => old.config.peer === config.peer || old.config.address === config.address);
    const open = new Map([...desired].filter(([, session]) => !mustWait(session)));
    for (const session of kept) open.set(sessionKey(session.config), session);
    this.#awaitNewPeers(open, inputs.handedOver, now);
    this.#open = open;
    const times = [this.#resetAt(now), ...this.#checkReconnections(inputs, now)].filter((time) => time > now);
    const wakeAt = Math.min(...times);
    return {
      sessions: [...open.values()].map(({ config, bfd }) => ({
        config,
        bfd,
        isHandedOver: inputs.handedOver.some(({ address }) => address === config.address),
      })),
      plan: withWaitingSessions(inputs.plan, kept),
      report: {
        resetRequest: this.#request?.id,
        isReconnecting: this.#reconnections.size > 0 || undefined,
        failedPeer: [...this.#reconnections].find(([, { isFailed }]) => isFailed)?.[0],
      },
      wakeAt: wakeAt === NEVER ? undefined : wakeAt,
    };
  }

  /** Returns the outdated sessions, or none once it is this node's turn to reset them. */
  #keepUntilTurn(
    outdated: readonly OpenSession[],
    { peers, sessions }: ResetInputs,
    now: number,
  ): readonly OpenSession[] {
    if (outdated.length === 0) this.#request = undefined;
    // The time serves as the ID, so that a turn for an earlier request is not mistaken for this one's.
    else this.#request ??= { id: Math.floor(now), position: positionOf(this.#node, peers), controller: "absent" };
    if (now < this.#resetAt(now)) return outdated;
    this.#request = undefined;
    for (const peer of new Set(outdated.map(({ config }) => config.peer))) {
      const own = sessions.filter((session) => session.peer === peer);
      const down = own.flatMap(({ address, isEstablished }) => (isEstablished ? [] : address));
      const unfinished = this.#reconnections.get(peer);
      const { count, wereDown } =
        unfinished?.limitMs === NEVER ? unfinished : { count: own.length - down.length, wereDown: down };
      this.#reconnections.set(peer, { count, wereDown, since: now, limitMs: NEVER });
    }
    return [];
  }

  #resetAt(now: number): number {
    const request = this.#request;
    if (request === undefined) return NEVER;
    // The node still has the turn of its previous reset, which this edit may be meant to repair.
    if (this.#reconnections.values().some(({ limitMs }) => limitMs === NEVER)) return now;
    const { turns, isHalted } = this.#status;
    if (isHalted) return NEVER;
    const isGranted =
      turns.length > 0 && turns.every((turn) => turn.node === this.#node && turn.request === request.id);
    if (isGranted) return this.#statusSince + SETTLE_MS;
    if (request.controller !== "old") return NEVER;
    return Math.max(this.#statusSince, request.id) + STALLED_MS + request.position * FALLBACK_INTERVAL_MS;
  }

  #awaitNewPeers(open: ReadonlyMap<string, OpenSession>, handedOver: readonly SessionReport[], now: number): void {
    const peersOf = (sessions: typeof open) => new Set(sessions.values().map(({ config }) => config.peer));
    const before = this.#open && peersOf(this.#open);
    for (const peer of peersOf(open)) {
      if (before?.has(peer) || this.#reconnections.has(peer)) continue;
      const count = before === undefined ? handedOver.filter((session) => session.peer === peer).length : NEVER;
      const limitMs = before === undefined ? HAND_OVER_LIMIT_MS : NEW_PEER_LIMIT_MS;
      if (count > 0) this.#reconnections.set(peer, { count, since: now, limitMs });
    }
  }

  /** Ends those that are complete or overdue. Returns the times at which the others need the next check. */
  #checkReconnections({ plan, sessions }: ResetInputs, now: number): readonly number[] {
    return [...this.#reconnections].flatMap(([name, reconnection]) => {
      const { count, wereDown, since, limitMs } = reconnection;
      const failing = plan.impossible.filter(({ reason }) => reason !== "DuplicatePeer");
      const wanted = [...plan.configs, ...failing].filter(({ peer }) => peer === name);
      // An edit that leaves only routers that were down has failed too.
      const expected =
        wanted.filter(({ address }) => !wereDown?.includes(address)).length || Math.min(wanted.length, 1);
      const up = sessions.filter(({ peer, hasSentRoutes }) => peer === name && hasSentRoutes).length;
      const isUp = up >= Math.min(count, expected);
      reconnection.upSince = isUp ? (reconnection.upSince ?? now) : undefined;
      reconnection.isFailed ||= !isUp && limitMs === NEVER && now >= since + RESET_FAILS_MS;
      const endAt = Math.min((reconnection.upSince ?? NEVER) + SETTLE_MS, since + limitMs);
      if (now < endAt) return [endAt, since + RESET_FAILS_MS];
      this.#reconnections.delete(name);
      return [];
    });
  }
}

/**
 * Whether an edit requires a reset of the session. A deleted BGPPeer is no edit, nor is a change of the node's labels,
 * gateways or interfaces.
 */
function isOutdated(
  open: OpenSession,
  allDesired: ReadonlyMap<string, OpenSession>,
  peer: BGPPeer | undefined,
): boolean {
  if (peer === undefined) return false;
  const desired = allDesired.get(sessionKey(open.config));
  // Another BGPPeer can take the router over without a change to this one.
  if (desired === undefined)
    return (
      peer.meta.generation !== open.generation ||
      allDesired.values().some(({ config }) => config.address === open.config.address)
    );
  // FRR and BIRD take the end of BFD for a failure.
  return needsReset(open.config, desired.config) || (open.bfd !== undefined && desired.bfd === undefined);
}

function positionOf(node: string, peers: readonly BGPPeer[]): number {
  const names = peers.flatMap(({ connectedNodes }) => connectedNodes.map(({ name }) => name));
  return new Set(names.filter((name) => name < node)).size;
}

function withWaitingSessions(plan: SessionPlan, kept: readonly OpenSession[]): SessionPlan {
  const keys = new Set(kept.map(({ config }) => sessionKey(config)));
  return {
    ...plan,
    impossible: plan.impossible.filter((session) => !keys.has(sessionKey(session))),
    warnings: new Map([...plan.warnings, ...kept.map(({ config }) => [config.peer, WAITING] as const)]),
  };
}
