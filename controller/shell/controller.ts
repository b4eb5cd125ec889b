/** The shell around the plans: takes one key of the queue at a time, decides from what is known, and executes. */
import { virtualIpName } from "../../lib/address/ip.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import type { Outcome } from "../../lib/kube/loop.ts";
import { findCondition } from "../../lib/model/conditions.ts";
import { NEXT_ADDRESSES_ANNOTATION } from "../../lib/model/next-addresses.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { assertNever, BerthError } from "../../lib/runtime/errors.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import { claimantsOf, isClaimedBesides, reserve, unreserve } from "../books/ledger.ts";
import { nextAddressesIn } from "../books/next-addresses.ts";
import { ASSIGNED_CONDITION } from "../books/published.ts";
import { ipOfName } from "../books/vip-names.ts";
import * as metrics from "../metrics.ts";
import { speakerTroubles } from "../plan/address-warnings.ts";
import { creations, vipWrites } from "../plan/effects.ts";
import type { Warning } from "../plan/events.ts";
import { addressFacts, factsOfService, factsOfVip, noSpeakerFact } from "../plan/facts.ts";
import { isOurs, isRepair, planService } from "../plan/plan.ts";
import { planVipCondition } from "../plan/vip-condition.ts";
import { HOLDER_CHECK_MS, holderOf, judgeRelease } from "../plan/vip-release.ts";
import { type Fact, Reminders } from "../queue/reminders.ts";
import { Turns } from "../queue/turns.ts";
import { WaitingRoom } from "../queue/waiting-room.ts";
import { FIELD_MANAGER, otherWriterMessage } from "../rules/other-writers.ts";
import { isMoving } from "../rules/pool-source.ts";
import { isNobodys, remainingMs } from "../rules/quarantine.ts";
import { endPending, notePending } from "../rules/quota-use.ts";
import { ClusterState, type ClusterStateDeps } from "./cluster-state.ts";
import { type ExecutorDeps, execute } from "./executor.ts";
import { createHolders, type Holders } from "./holders.ts";
import { PoolWriter } from "./pool-writer.ts";
import { deleteVip, unmarkVip, writeVipCondition } from "./writes.ts";

export interface ControllerDeps extends ClusterStateDeps {
  readonly api: KubeApi;
  readonly clock: Clock;
  /** Asked before every write. */
  isLeader(): boolean;
  warn(warning: Warning): void;
  readonly log: Logger;
  /** Whether Services without loadBalancerClass are Berth's. */
  readonly classLess: boolean;
  /** Where the speakers' Leases are. */
  readonly namespace: string;
}

/** The wall clock may be set in between, so a long quarantine is looked at again now and then. */
const QUARANTINE_LOOK_MS = 600_000;
/** A VirtualIP that was emptied by hand, whose Service has not come back to it. */
const WANTED_LOOK_MS = 60_000;
const DONE: Outcome = { type: "done" };
/** A status that another controller goes on overwriting is set right at most this often, so that no write storm comes of it. */
const REPAIR_PERIOD_MS = 1_000;
/** So long it is remembered that it was: who does it again is no slip of somebody's hand. */
const REPAIR_KEPT_MS = 600_000;
/** Several renewals, and longer than the only speaker of a cluster takes to start again. */
const NO_SPEAKER_MS = 30_000;

export class Controller {
  readonly #deps: ControllerDeps;
  readonly #cluster: ClusterState;
  readonly #holders: Holders;
  readonly #poolWriter: PoolWriter;
  /** But for what belongs to one pass. */
  readonly #executor: Omit<ExecutorDeps, "isOutdated">;
  readonly #waiting = new WaitingRoom();
  readonly #reminders = new Reminders();
  readonly #turns = new Turns();
  /** When the status of a Service was last set right. BOUNDED: forgotten by the sweep. */
  readonly #repaired = new Map<string, number>();
  #active = false;
  /** When the Lease of any speaker last changed, or this process began to lead. */
  #speakerSeenMs = 0;
  #lacksSpeakers = false;
  /** So many times the API server's store went back. */
  #rollbacks = 0;

  constructor(deps: ControllerDeps) {
    this.#deps = deps;
    this.#poolWriter = new PoolWriter(deps);
    const enqueue = (key: string): void => {
      if (!this.#poolWriter.isQueued(key)) deps.enqueue(key);
    };
    this.#cluster = new ClusterState({ ...deps, enqueue }, (name) => this.#waiting.asking(name));
    this.#holders = createHolders(deps.api, deps.namespace, deps.clock);
    this.#executor = {
      api: deps.api,
      nowText: () => this.#nowText(),
      isLeader: () => this.#active && deps.isLeader(),
      saw: (seen) => this.#cluster.saw(seen, deps.clock.monotonicMs()),
      warn: ({ meta }, reason, message) =>
        deps.warn({ kind: "Service", apiVersion: "v1", meta, reason, action: "AssignAddress", message }),
      told: (service) => this.#logTold(service),
      released: (address) => this.#noteReleased(address, "released"),
    };
  }

  /** Call it on becoming leader, once the caches are complete: nothing is given before every use is known. */
  begin(): void {
    this.#active = true;
    this.#speakerSeenMs = this.#deps.clock.monotonicMs();
    this.#lacksSpeakers = false;
    this.#cluster.open();
  }

  /** No longer the leader: everything is forgotten but the caches, which are not of this object, and the pools. */
  end(): void {
    this.#active = false;
    this.#cluster.close();
    this.#waiting.clear();
    this.#reminders.clear();
    this.#turns.clear();
    metrics.waiting.set({}, 0);
    this.#poolWriter.clear();
  }

  onService(key: string): void {
    if (this.#active) this.#cluster.onService(key);
  }

  onVip(name: string): void {
    if (this.#active) this.#cluster.onVip(name);
  }

  onPool(name: string): void {
    if (this.#active) this.#cluster.onPool(name);
    else this.#cluster.rememberPool(name);
  }

  onNamespace(name: string): void {
    if (this.#active) this.#cluster.onNamespace(name);
  }

  onNode(name: string): void {
    if (this.#active) this.#cluster.onNode(name);
  }

  onServiceCidr(): void {
    if (this.#active) this.#cluster.onServiceCidr();
  }

  onLease(key: string): void {
    this.#speakerSeenMs = this.#deps.clock.monotonicMs();
    if (this.#active) this.#cluster.onLease(key);
  }

  /** For the Lease of the controllers; undefined while this process gives nothing, and knows no better than who did before. */
  leaseNotes(probeFreeAddresses = true): Readonly<Record<string, string>> | undefined {
    if (!this.#active) return undefined;
    // An empty list replaces the one that an earlier leader published, and stops speakers of every version.
    return { [NEXT_ADDRESSES_ANNOTATION]: probeFreeAddresses ? nextAddressesIn(this.#cluster.world().ledger) : "[]" };
  }

  /** The API server's store went back: what this process has written may not be there any more. */
  rolledBack(): void {
    this.#rollbacks += 1;
    if (this.#active) this.#cluster.sweep(Number.POSITIVE_INFINITY);
  }

  /** Housekeeping; call it every ten seconds. */
  sweep(): void {
    const now = this.#deps.clock.monotonicMs();
    this.#holders.expire(now);
    for (const [key, at] of this.#repaired) if (now - at >= REPAIR_KEPT_MS) this.#repaired.delete(key);
    if (!this.#active) return;
    this.#cluster.sweep(now);
    const lacksSpeakers = now - this.#speakerSeenMs >= NO_SPEAKER_MS && this.#deps.nodes.list().length > 0;
    if (lacksSpeakers !== this.#lacksSpeakers) {
      this.#lacksSpeakers = lacksSpeakers;
      for (const name of this.#cluster.ledger.vips.keys()) this.#noteFacts(name, this.#cluster.vips.get(name));
    }
    this.#reminders.noteAll("address:", addressFacts(this.#cluster.world(), now));
    for (const { key, fact } of this.#reminders.due(now)) this.#remind(key, fact);
  }

  #noteFacts(name: string, vip: VirtualIP | undefined): void {
    const { clock, namespace } = this.#deps;
    const now = clock.monotonicMs();
    const conditions = vip === undefined ? [] : speakerTroubles(vip, this.#cluster.world());
    const facts =
      vip &&
      (this.#lacksSpeakers ? [noSpeakerFact(vip, namespace, now)] : factsOfVip({ conditions }, now, clock.wallMs()));
    this.#reminders.note(`vip:${name}`, facts ?? []);
  }

  /** Of an address every Service that has it is told. */
  #remind(key: string, { reason, message }: Fact): void {
    const { services, vips } = this.#cluster;
    const name = key.slice(key.indexOf(":") + 1);
    const keys = key.startsWith("service:") ? [name] : (vips.get(name)?.services ?? []).map(serviceKey);
    for (const service of keys.map((one) => services.get(one))) {
      if (service !== undefined) this.#executor.warn(service, reason, message);
    }
  }

  async reconcile(key: string): Promise<Outcome> {
    if (!this.#executor.isLeader()) return DONE;
    const at = key.indexOf(":");
    const name = key.slice(at + 1);
    switch (key.slice(0, Math.max(at, 0))) {
      case "service":
        return this.#reconcileService(name).finally(() => this.#wake(this.#turns.end(name)));
      case "vip":
        return this.#reconcileVip(name);
      case "pool":
        return this.#poolWriter.reconcile(name, this.#cluster.world(), this.#nowText());
      case "freed":
        return this.#wake(this.#waiting.wake());
      default:
        return this.#wake(this.#waiting.all());
    }
  }

  #wake(keys: readonly string[]): Outcome {
    for (const key of keys) this.#deps.enqueue(`service:${key}`);
    return DONE;
  }

  async #reconcileService(key: string): Promise<Outcome> {
    const started = this.#deps.clock.monotonicMs();
    const world = this.#cluster.world();
    const { ledger } = world;
    const service = this.#cluster.services.get(key);
    const wallMs = this.#deps.clock.wallMs();
    const plan = planService({ key, service, world, classLess: this.#deps.classLess, wallMs });
    metrics.passes.inc({ outcome: plan.outcome });
    const { outcome, waiting: waits, effects } = plan;
    this.#deps.log.debug(
      { service: key, outcome, waits, effects: effects.map(({ type }) => type) },
      "Reconciled Service",
    );
    const isGone = service === undefined || plan.outcome === "released" || plan.outcome === "not-ours";
    this.#reminders.note(`service:${key}`, isGone ? [] : factsOfService(service, plan, started));
    const { kind = "", asks = [] } = plan;
    const waited = this.#waiting.size;
    const waiting = plan.waiting ? { key, since: service?.meta.creationTimestamp ?? "", kind, asks } : undefined;
    for (const name of this.#waiting.note(key, waiting)) {
      // Who has that address and asks for one too may be told of the way out of waiting for each other.
      const users = (ledger.vips.get(name)?.services ?? []).map(serviceKey);
      this.#wake(users.filter((one) => one !== key && this.#waiting.isAsking(one)));
    }
    this.#wake(this.#waiting.looked(key, plan.waiting && plan.effects.length === 0));
    if (waited !== this.#waiting.size) metrics.waiting.set({}, this.#waiting.size);
    if (plan.effects.length === 0) return DONE;
    const written = vipWrites(plan.effects);
    const names = written.map((one) => one.name);
    if (!this.#turns.take(key, names)) return DONE;
    if (service !== undefined && isRepair(service, plan)) {
      const due = (this.#repaired.get(key) ?? Number.NEGATIVE_INFINITY) + REPAIR_PERIOD_MS;
      if (started < due) return { type: "requeue", afterMs: due - started };
      this.#tellOfOther(service, this.#repaired.has(key));
      this.#repaired.set(key, started);
    }
    // Between this line and the first call nothing else runs, so no other pass can choose the same address or the last of a quota.
    const reserved = creations(plan.effects);
    for (const { ip, sharingKey } of reserved) reserve(ledger, ip, key, sharingKey);
    notePending(ledger, key, written);
    try {
      const end = await execute(this.#passDeps(), key, service, plan.effects);
      return end === "again" ? { type: "retry", error: new BerthError("conflict", `${key} has changed`) } : DONE;
    } finally {
      for (const { ip } of reserved) this.#cluster.countAgain(virtualIpName(ip));
      const freed = reserved.map(({ ip }) => unreserve(ledger, ip)).includes(true);
      const isAwaited = reserved.some(({ ip, sharingKey }) => sharingKey !== "" || isClaimedBesides(ledger, ip, key));
      if (endPending(ledger, key) || freed || isAwaited) this.#deps.enqueue("freed");
      metrics.passSeconds.observe({}, (this.#deps.clock.monotonicMs() - started) / 1000);
    }
  }

  /** Whatever else is said of a Service is a warning, and logged as one. */
  #logTold({ meta, ingress, conditions }: Service): void {
    const said = findCondition(conditions, ASSIGNED_CONDITION);
    if (said !== undefined && said.reason !== "Assigned") return;
    const fields = { service: serviceKey(meta), addresses: ingress.map(({ ip }) => ip) };
    if (said === undefined)
      this.#deps.log.info({ ...fields, reason: "released" }, "Service is no longer managed by Berth");
    else this.#deps.log.info({ ...fields, reason: said.reason }, said.message);
  }

  /** Whoever writes into the status of Berth's Services takes their addresses away for a moment, again and again. */
  #tellOfOther(service: Service, isRepeated: boolean): void {
    const { meta, ingress, ingressWriter } = service;
    if (ingressWriter === FIELD_MANAGER || (ingress.length > 0 && ingressWriter === undefined)) return;
    const message = otherWriterMessage(ingressWriter, isRepeated);
    if (message === undefined) return;
    const action = "AssignAddress";
    this.#deps.warn({ kind: "Service", apiVersion: "v1", meta, reason: "StatusOverwritten", action, message });
  }

  /** For one pass. An answer that was on its way when the store went back tells of what may never have been. */
  #passDeps(): ExecutorDeps {
    const before = this.#rollbacks;
    const isOutdated = () => this.#rollbacks !== before;
    const saw: ExecutorDeps["saw"] = (seen) => {
      if (!isOutdated()) this.#executor.saw(seen);
    };
    return { ...this.#executor, isOutdated, saw };
  }

  async #reconcileVip(name: string): Promise<Outcome> {
    const vip = this.#cluster.vips.get(name);
    this.#noteFacts(name, vip);
    if (vip === undefined) return DONE;
    const verdict = judgeRelease(vip);
    switch (verdict.type) {
      case "stays":
        return vip.meta.deletionTimestamp === undefined ? this.#tell(vip) : DONE;
      case "unmark":
        return this.#unlessChanged(unmarkVip(this.#deps.api, vip));
      case "quarantined": {
        const { ledger, pools } = this.#cluster.world();
        const restMs = remainingMs(verdict.quarantine, this.#deps.clock.wallMs());
        const pool = pools.get(vip.pool)?.pool;
        // Excluded since, as the condition of the pool advises: nobody gets it anyway.
        const isOut = isNobodys(ledger, vip);
        if (restMs === 0 || isOut || pool === undefined || pool.meta.deletionTimestamp !== undefined) {
          return this.#release(vip);
        }
        return { type: "requeue", afterMs: Math.min(restMs, QUARANTINE_LOOK_MS) };
      }
      case "released":
        return this.#isWanted(vip) ? { type: "requeue", afterMs: WANTED_LOOK_MS } : this.#release(vip);
      default:
        return assertNever(verdict);
    }
  }

  async #tell(vip: VirtualIP): Promise<Outcome> {
    const { ledger } = this.#cluster.world();
    const claim = planVipCondition(vip, ledger);
    if (claim === undefined) return DONE;
    // It would not be true any more in a moment. Should the move not come about, the next look says it.
    const moves = isMoving(vip, (key) => this.#cluster.services.get(key), ledger);
    if (moves) return { type: "requeue", afterMs: HOLDER_CHECK_MS };
    await this.#unlessChanged(writeVipCondition(this.#deps.api, vip, claim, this.#nowText()));
    return DONE;
  }

  /** Somebody has emptied it by hand: a Service that has published the address is named in it again by its own pass. */
  #isWanted({ meta }: VirtualIP): boolean {
    const { ledger, services } = this.#cluster;
    const ip = ipOfName(meta.name);
    if (ip === undefined || meta.deletionTimestamp !== undefined) return false;
    const listed = claimantsOf(ledger, ip).flatMap(({ key }) => services.get(key) ?? []);
    // One of another class has the address from elsewhere and is never named in it.
    const claims = listed.filter((service) => isOurs(service, this.#deps.classLess));
    this.#wake(claims.map((service) => serviceKey(service.meta)));
    return claims.length > 0 || ledger.reserved.has(meta.name);
  }

  /** Another version meanwhile: the watch brings it, and with it the next look. */
  async #unlessChanged(write: Promise<void>): Promise<Outcome> {
    try {
      await write;
    } catch (thrown) {
      if (BerthError.from(thrown).code !== "conflict") throw thrown;
      return { type: "requeue", afterMs: HOLDER_CHECK_MS };
    }
    return DONE;
  }

  /** The address is free when the object is gone: not before its holder is silent. */
  async #release(vip: VirtualIP): Promise<Outcome> {
    const { api, clock } = this.#deps;
    const node = holderOf(vip);
    const because = node === undefined ? "released" : await this.#holders.look(node, clock.monotonicMs());
    if (because === "holding") return { type: "requeue", afterMs: HOLDER_CHECK_MS };
    if (!this.#executor.isLeader()) return DONE;
    const isDeleting = vip.meta.deletionTimestamp !== undefined;
    const outcome = await this.#unlessChanged(isDeleting ? unmarkVip(api, vip) : deleteVip(api, vip.meta));
    if (outcome.type === "done") this.#noteReleased(vip.address, because, node);
    return outcome;
  }

  #noteReleased(address: string, because: string, holder = ""): void {
    metrics.released.inc({ because });
    this.#deps.log.info({ address, reason: because, holder }, "Released address");
  }

  #nowText(): string {
    return new Date(this.#deps.clock.wallMs()).toISOString();
  }
}
