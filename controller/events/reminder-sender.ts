/** Keeps the reminders up to date with the cluster, and emits those that are due. */

import type { Cache } from "../../lib/kube/informer.ts";
import type { NodeAddressList } from "../../lib/model/node.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import type { ClusterState } from "../cluster/cluster-state.ts";
import { problemsReportedBySpeakers } from "../ipam/assignment/address-warnings.ts";
import type { Plan } from "../ipam/assignment/effects.ts";
import type { LeaseTracker } from "../leases/tracker.ts";
import { addressReminders, noSpeakerReminder, serviceReminders, vipReminders } from "./ongoing-warnings.ts";
import { type Reminder, Reminders } from "./reminders.ts";
import { serviceWarning, type Warning } from "./warning.ts";

interface ReminderSenderDeps {
  readonly clock: Clock;
  /** The namespace in which Berth is installed. */
  readonly namespace: string;
  readonly nodes: Cache<NodeAddressList>;
  readonly renewals: LeaseTracker;
  warn(warning: Warning): void;
}

/**
 * If no speaker's Lease is renewed for this long, no speaker is assumed to be running. This period spans several Lease
 * renewals, and is longer than a speaker takes to restart, in case the cluster has only one speaker.
 */
const NO_SPEAKER_MS = 30_000;

export class ReminderSender {
  readonly #cluster: ClusterState;
  readonly #deps: ReminderSenderDeps;
  readonly #reminders = new Reminders();
  #leaderSinceMs = 0;
  #lacksSpeakers = false;

  constructor(cluster: ClusterState, deps: ReminderSenderDeps) {
    this.#cluster = cluster;
    this.#deps = deps;
  }

  /** Call it on becoming leader. */
  begin(now: number): void {
    this.#leaderSinceMs = now;
    this.#lacksSpeakers = false;
  }

  clear(): void {
    this.#reminders.clear();
  }

  /** Call it with the plan of each reconcile of the Service. */
  updateService(key: string, service: Service | undefined, plan: Plan, now: number): void {
    const isGone = service === undefined || plan.outcome === "released" || plan.outcome === "not-ours";
    this.#reminders.set("service", key, isGone ? [] : serviceReminders(service, plan, now));
  }

  /** Call it on each reconcile of the VirtualIP. */
  updateVip(name: string): void {
    const vip = this.#cluster.vips.get(name);
    this.#reminders.set("announcement", name, vip === undefined ? [] : this.#announcementReminders(vip));
  }

  /** Call it periodically while this process is the leader. */
  sweep(now: number): void {
    const { renewals, nodes, warn } = this.#deps;
    const { services, vips } = this.#cluster;
    const speakerSeenMs = Math.max(renewals.latestRenewalMs, this.#leaderSinceMs);
    const lacksSpeakers = now - speakerSeenMs >= NO_SPEAKER_MS && nodes.list().length > 0;
    if (lacksSpeakers !== this.#lacksSpeakers) {
      this.#lacksSpeakers = lacksSpeakers;
      for (const name of this.#cluster.allocations.vips.keys()) this.updateVip(name);
    }
    this.#reminders.replaceAll("allocation", addressReminders(this.#cluster.planContext(), now));
    for (const { topic, name, reminder } of this.#reminders.takeDue(now)) {
      // A reminder about an address is sent to every Service that has it.
      const keys = topic === "service" ? [name] : (vips.get(name)?.services ?? []).map(serviceKey);
      for (const service of keys.flatMap((key) => services.get(key) ?? [])) warn(serviceWarning(service, reminder));
    }
  }

  #announcementReminders(vip: VirtualIP): readonly Reminder[] {
    const { clock, namespace } = this.#deps;
    const conditions = problemsReportedBySpeakers(vip, this.#cluster.planContext());
    return this.#lacksSpeakers
      ? [noSpeakerReminder(vip, namespace, clock.monotonicMs())]
      : vipReminders({ conditions }, clock.monotonicMs(), clock.wallMs());
  }
}
