/** Shows what avoidDeadNodes does: in this node's Lease, in metrics, in the log and in events. */
import type { KubeApi } from "../../../lib/kube/api.ts";
import type { EventToWrite } from "../../../lib/model/event.ts";
import { STEERED_ADDRESSES_MAX, type SteeringReport } from "../../../lib/model/steering.ts";
import { joinWithLimit } from "../../../lib/model/text.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { AvoidedNodes } from "../../avoided-nodes.ts";
import { writeEvent } from "../../write-event.ts";
import type { AffectedPort } from "../steering/plan.ts";
import { addressSteered, featureWorking, steeredPorts } from "./metrics.ts";
import { warnAboutNode } from "./node-event.ts";

const MAX_ADDRESSES_PER_MESSAGE = 10;
const MAX_UNSENT_EVENTS = 16;

export interface SteeringReporterOptions {
  readonly node: string;
  readonly instance: string;
  readonly podName: string;
  /** The setting is `all`. */
  readonly isAll: boolean;
  readonly api: Pick<KubeApi, "create">;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called with the serialised SteeringReport whenever it changes. */
  readonly onReport: (report: string) => void;
}

interface SteeringStatus {
  readonly isWorking: boolean;
  readonly problem: string | undefined;
  readonly deadNodes: AvoidedNodes;
  readonly steered: readonly AffectedPort[];
}

export class SteeringReporter {
  readonly #options: SteeringReporterOptions;
  /** By dead node, the addresses that are steered around it. */
  #addresses: ReadonlyMap<string, ReadonlySet<string>> = new Map();
  #report: SteeringReport | undefined;
  /** The dead node may have been the API server, so events are kept until they can be written. */
  #unsent: readonly EventToWrite[] = [];

  constructor(options: SteeringReporterOptions) {
    this.#options = options;
  }

  publish({ isWorking, problem: cause, deadNodes, steered }: SteeringStatus): void {
    const { instance, isAll, onReport } = this.#options;
    const addresses = new Map<string, Set<string>>();
    const counts = { "load-balancer": 0, "cluster-ip": 0, "pod-ip": 0 };
    for (const { kind, address, dead } of isWorking ? steered : []) {
      counts[kind] += 1;
      for (const { node } of dead) {
        const listed = addresses.getOrInsertComputed(node, () => new Set());
        // Every node steers the other kinds, of which there can be thousands, so they are only counted.
        if (kind === "load-balancer") listed.add(address);
      }
    }
    for (const [kind, count] of Object.entries(counts)) steeredPorts.set({ kind }, count);
    this.#reportChanges(addresses, deadNodes);
    featureWorking.set({ feature: "avoidDeadNodes" }, Number(isWorking));
    const problem = cause === undefined ? "" : `avoidDeadNodes does not work: ${cause}`;
    if (problem !== "" && problem !== this.#report?.problem) this.#warn("NftablesUnavailable", problem);
    const reported = [...addresses].map(([node, all]) => ({
      node,
      renewTime: deadNodes.get(node)?.renewTime ?? "",
      addresses: [...all].slice(0, STEERED_ADDRESSES_MAX),
      ...(deadNodes.get(node)?.state === "suspected" ? ({ isSuspected: true } as const) : {}),
    }));
    const report = { instance, isWorking, ...(isAll && { isAll }), problem, deadNodes: reported };
    if (JSON.stringify(report) !== JSON.stringify(this.#report)) onReport(JSON.stringify(report));
    this.#report = report;
  }

  #reportChanges(after: ReadonlyMap<string, ReadonlySet<string>>, deadNodes: AvoidedNodes): void {
    for (const [node, addresses] of this.#addresses) {
      for (const address of addresses) addressSteered.remove({ address, dead_node: node });
      if (!after.has(node)) this.#options.log.info({ deadNode: node }, "Stopped steering around the node's pods");
    }
    for (const [node, addresses] of after) {
      if (!this.#addresses.has(node))
        this.#options.log.info({ deadNode: node }, "Started steering around the node's pods");
      for (const address of addresses) addressSteered.set({ address, dead_node: node }, 1);
      const added = [...addresses.difference(this.#addresses.get(node) ?? new Set())];
      if (added.length === 0) continue;
      const list = joinWithLimit(added, MAX_ADDRESSES_PER_MESSAGE);
      const finding =
        deadNodes.get(node)?.state === "suspected"
          ? "may be rebooting or off (its kubelet accepts no connections)"
          : "seems dead";
      this.#warn(
        "AvoidingDeadNode",
        `Node ${node} ${finding}, so new connections to ${list} go to pods on other nodes`,
      );
    }
    this.#addresses = after;
  }

  #warn(reason: string, note: string): void {
    void this.#send(warnAboutNode(this.#options, reason, note));
  }

  /** Call it while the API server responds. */
  resendEvents(): void {
    const events = this.#unsent;
    this.#unsent = [];
    for (const event of events) void this.#send(event);
  }

  async #send(event: EventToWrite): Promise<void> {
    if ((await writeEvent(this.#options, event)) === "unreachable")
      this.#unsent = [...this.#unsent, event].slice(-MAX_UNSENT_EVENTS);
  }
}
