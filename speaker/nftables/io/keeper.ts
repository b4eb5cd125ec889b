/**
 * Keeps Berth's nftables tables in line with the cluster, and reports the features that do not work. It only observes
 * the election, which never waits for it. Only the process that holds the node's Lease writes the tables, and it leaves
 * them in place for the next one.
 */
import type { Family } from "../../../lib/address/ip.ts";
import type { KubeApi } from "../../../lib/kube/api.ts";
import type { NftablesFeature, NftablesReport } from "../../../lib/model/nftables-report.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { ProxyPresence } from "../../eligibility/proxy-health.ts";
import type { HeartbeatEvent } from "../../lease/heartbeat-types.ts";
import type { Protocol } from "../../protocol.ts";
import type { Link } from "../../sockets/link.ts";
import type { WatchEvent } from "../../watches.ts";
import { writeEvent } from "../../write-event.ts";
import { planPing, type ServedAddress, toServedAddress } from "../addresses.ts";
import { dataPlaneDoubt, dataPlaneProblem, describeNftError, missingAddressProblem } from "../problems.ts";
import { externalInterfaceIndexes, findUnaddressedInterface, type Layer2View, planHops } from "../rings.ts";
import { renderCheck, type TablePlan } from "../rules.ts";
import type { RunNft } from "./kernel.ts";
import { featureWorking } from "./metrics.ts";
import { warnAboutNode } from "./node-event.ts";
import { Table } from "./table.ts";
import { UpdateLoop } from "./update-loop.ts";

/** With thousands of addresses an update waits longer, to leave the main thread to the election. */
const DELAY_MS_PER_ADDRESS = 0.05;

export interface HostState {
  readonly links: readonly Link[];
  readonly proxy: ProxyPresence;
  readonly isTcpLoose: boolean;
}

interface NftablesKeeperOptions {
  /** The features that are turned on. */
  readonly features: readonly NftablesFeature[];
  readonly node: string;
  readonly instance: string;
  readonly podName: string;
  readonly api: KubeApi;
  readonly clock: Clock;
  readonly log: Logger;
  readonly runNft: RunNft;
  /** Resolves with a message if the VirtualIP CRD is too old for the features. */
  readonly checkCrd: () => Promise<readonly string[]>;
  readonly readLayer2: () => Layer2View;
  readonly readHost: () => HostState;
  /** Called with the serialised NftablesReport whenever it changes. */
  readonly onReport: (report: string) => void;
}

export class NftablesKeeper implements Protocol {
  readonly #options: NftablesKeeperOptions;
  readonly #tables: ReadonlyMap<Family, Table>;
  /** By VirtualIP name. */
  readonly #served = new Map<string, ServedAddress>();
  #lastView: readonly unknown[] = [];
  #report: NftablesReport | undefined;
  /** Undefined until the CRD has been checked. */
  #crdProblems: readonly string[] | undefined;
  #holdsLease = false;
  #isCheckDue = false;
  readonly #updates: UpdateLoop;

  constructor(options: NftablesKeeperOptions) {
    this.#options = options;
    this.#tables = new Map(([4, 6] as const).map((family) => [family, new Table(options.runNft, options.clock)]));
    const delayMs = (): number => this.#served.size * DELAY_MS_PER_ADDRESS;
    this.#updates = new UpdateLoop(() => this.#update(), options.log, delayMs);
  }

  onWatchEvent(event: WatchEvent): void {
    if (event.type !== "virtual-ip") return;
    const served = event.vip && toServedAddress(event.vip);
    if (served === undefined) this.#served.delete(event.name);
    else this.#served.set(event.name, served);
    void this.#requestUpdate();
  }

  /** A process acquires the Lease only after its watches have synced. */
  onHeartbeatEvent({ type }: HeartbeatEvent): void {
    if (type !== "acting" && type !== "handed-over" && type !== "lost") return;
    this.#holdsLease = type === "acting";
    void this.#requestUpdate();
  }

  onLayer2Step(): void {
    const { interfaces, placements, peers, verdicts } = this.#options.readLayer2();
    const view = [interfaces, placements, peers, verdicts];
    if (view.some((part, index) => part !== this.#lastView[index])) void this.#requestUpdate();
    this.#lastView = view;
  }

  /**
   * Ends forwarding on time, renews the tables, and restores them after a firewall reload has deleted them. A moved
   * connection that sends before they are restored is reset. Resolves when the tables are up to date.
   */
  poll(): Promise<void> {
    this.#isCheckDue = true;
    if (this.#crdProblems?.length !== 0) void this.#checkCrd();
    return this.#requestUpdate();
  }

  async #checkCrd(): Promise<void> {
    this.#crdProblems = await this.#options.checkCrd().catch(() => this.#crdProblems);
  }

  #requestUpdate(): Promise<void> {
    return this.#holdsLease ? this.#updates.request() : Promise.resolve();
  }

  async #update(): Promise<void> {
    if (!this.#holdsLease) return;
    if (this.#isCheckDue) await this.#findMissingTables();
    const { readHost, readLayer2, log } = this.#options;
    const host = readHost();
    const crdProblem = this.#crdProblems?.[0];
    const causes = new Map<NftablesFeature, string | undefined>([
      ["keepConnections", crdProblem ?? dataPlaneProblem(host.proxy, host.links)],
      ["answerPing", crdProblem],
    ]);
    const features = this.#options.features.filter((feature) => causes.get(feature) === undefined);
    for (const [family, table] of this.#tables) {
      const served = [...this.#served.values()].filter((address) => address.family === family);
      // The IPv4 table is written even without addresses, so that a problem shows before the first Service exists.
      if (family === 6 && served.length === 0 && !table.exists) continue;
      const plan = this.#plan(family, served, host);
      await table.write(plan, features);
      const unaddressed = findUnaddressedInterface(served, readLayer2(), family);
      for (const feature of features) {
        const error = table.errorOf(feature);
        if (error !== undefined) log.debug({ family, feature, error }, "nft failed");
        const cause = error ? describeNftError(feature, error) : missingAddressProblem(feature, plan, unaddressed);
        causes.set(feature, causes.get(feature) ?? cause);
      }
    }
    this.#publishReport(causes, host);
  }

  async #findMissingTables(): Promise<void> {
    const { runNft, log } = this.#options;
    this.#isCheckDue = false;
    for (const [family, table] of this.#tables) {
      if (!table.exists) continue;
      const check = await runNft(renderCheck(family));
      if (check.ok || check.reason.kind === "aborted") continue;
      log.warn({ family }, "Restoring an nftables table that is missing");
      table.markMissing();
    }
  }

  #plan(family: Family, served: readonly ServedAddress[], { links, isTcpLoose }: HostState): TablePlan {
    const { readLayer2, clock } = this.#options;
    const view = readLayer2();
    const hops = planHops(served, view, links, { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() });
    const interfaceIndexes = externalInterfaceIndexes(view, links);
    return {
      family,
      addresses: served.map(({ address }) => address),
      keepConnections: { hops, interfaceIndexes, isTcpLoose },
      answerPing: planPing(family, served, links),
    };
  }

  #publishReport(causes: ReadonlyMap<NftablesFeature, string | undefined>, { proxy, links }: HostState): void {
    const { features, instance, onReport } = this.#options;
    const hasRules = features.includes("keepConnections") && !causes.get("keepConnections");
    const doubt = hasRules ? dataPlaneDoubt(links) : undefined;
    const isConfirmed = (feature: NftablesFeature): boolean =>
      feature !== "keepConnections" || (proxy === "present" && doubt === undefined);
    const working = features.filter((feature) => !causes.get(feature) && isConfirmed(feature));
    const problems = features
      .filter((feature) => causes.get(feature))
      .map((feature) => `${feature} does not work: ${causes.get(feature)}`)
      .concat(doubt ?? []);
    for (const feature of features) featureWorking.set({ feature }, Number(working.includes(feature)));
    for (const problem of problems.filter((one) => !this.#report?.problems.includes(one)))
      void writeEvent(this.#options, warnAboutNode(this.#options, "NftablesUnavailable", problem));
    const report = { instance, working, problems };
    if (JSON.stringify(report) !== JSON.stringify(this.#report)) onReport(JSON.stringify(report));
    this.#report = report;
  }
}
