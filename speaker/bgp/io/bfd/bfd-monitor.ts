/**
 * The main thread's side of BFD. It runs the BFD worker while a BGP session needs it, restarts it if it dies, and turns
 * its reports into status, metrics and the end of BGP sessions.
 */
import { BlockList } from "node:net";
import { networkInterfaces } from "node:os";
import { isDeepStrictEqual } from "node:util";
import { Worker } from "node:worker_threads";
import type { BfdTimers } from "../../../../lib/model/bgp/peer.ts";
import { BerthError } from "../../../../lib/runtime/errors.ts";
import { type BfdReport, type BfdRequest, type BfdTarget, MULTIHOP_PORT, SINGLE_HOP_PORT } from "../../bfd/messages.ts";
import type { SessionStatus } from "../../engine.ts";
import { bfdPackets, bfdSessionDowns, bfdSessionUp } from "../metrics.ts";
import type { RunnerOptions, SessionRunner } from "../session-runner.ts";

/** How often the worker reports its counts and tries again to open a port. */
const SYNC_INTERVAL_MS = 1_000;
const WARNING_DELAY_MS = 5_000;
/** A worker that keeps dying is started at most this often. */
const RESTART_INTERVAL_MS = 5_000;
const EXIT_TIMEOUT_MS = 500;

type MonitorOptions = Pick<RunnerOptions, "clock" | "log" | "onChange">;

export interface BfdUser {
  readonly runner: SessionRunner;
  readonly timers: BfdTimers;
}

interface Watch {
  user: BfdUser;
  readonly labels: { readonly peer: string; readonly address: string };
  /** Unknown until the runner has a `bfdSource`. */
  path?: Pick<BfdTarget, "localAddress" | "port">;
  isUp: boolean;
  error?: string | undefined;
  /** Since when BGP has been established without BFD. */
  waitingSince?: number | undefined;
  warning: string;
}

export class BfdMonitor {
  readonly #options: MonitorOptions;
  /** By the key of the BGP session. A BFD session outlasts a reset of its BGP session. */
  readonly #watches = new Map<string, Watch>();
  #worker: Worker | undefined;
  #targets: readonly BfdTarget[] = [];
  #timer: NodeJS.Timeout | undefined;
  #startAt = 0;

  constructor(options: MonitorOptions) {
    this.#options = options;
  }

  /** Starts, updates and stops BFD sessions to match `users`. */
  configure(users: ReadonlyMap<string, BfdUser>): void {
    for (const [key, { labels }] of this.#watches) {
      if (users.has(key)) continue;
      this.#watches.delete(key);
      bfdSessionUp.remove(labels);
      bfdSessionDowns.remove(labels);
      for (const direction of ["sent", "received"]) bfdPackets.remove({ ...labels, direction });
      this.#options.onChange();
    }
    for (const [key, user] of users) {
      const { peer, address } = user.runner.config;
      const labels = { peer, address };
      this.#watches.getOrInsertComputed(key, () => {
        bfdSessionUp.set(labels, 0);
        bfdSessionDowns.inc(labels, 0);
        this.#options.onChange();
        return { user, labels, isUp: false, warning: "" };
      }).user = user;
    }
    this.sync();
  }

  /** Call it when a runner's `bfdSource` may have changed. */
  sync(): void {
    const targets = [...this.#watches.values()].flatMap((watch) => this.#targetOf(watch) ?? []);
    if (isDeepStrictEqual(targets, this.#targets)) return;
    this.#targets = targets;
    if (targets.length === 0) void this.stop(false);
    else this.#request();
  }

  /** Adds the state of BFD to the status of a BGP session that uses it. */
  annotate(key: string, status: SessionStatus): SessionStatus {
    const watch = this.#watches.get(key);
    if (watch === undefined) return status;
    const message = [status.message, status.isEstablished ? watch.warning : ""].filter(Boolean).join(". ");
    return { ...status, message, isBfdUp: watch.isUp };
  }

  /** Ends the worker. With `isRestart`, the routers keep the sessions up for the next process. */
  async stop(isRestart: boolean): Promise<void> {
    clearTimeout(this.#timer);
    const worker = this.#worker;
    this.#worker = undefined;
    if (worker === undefined) return;
    worker.postMessage({ targets: [], isRestart } satisfies BfdRequest);
    const timer = setTimeout(() => void worker.terminate(), EXIT_TIMEOUT_MS);
    await new Promise((resolve) => worker.once("exit", resolve));
    clearTimeout(timer);
  }

  #targetOf(watch: Watch): BfdTarget | undefined {
    const { bfdSource: localAddress, config } = watch.user.runner;
    if (localAddress !== "" && localAddress !== watch.path?.localAddress) {
      try {
        const port = isOnLink(config.address, localAddress) ? SINGLE_HOP_PORT : MULTIHOP_PORT;
        watch.path = { localAddress, port };
      } catch (error) {
        this.#options.log.warn({ ...watch.labels, error }, "Failed to read the node's addresses for BFD");
      }
    }
    return watch.path && { ...watch.path, address: config.address, timers: watch.user.timers };
  }

  #request(): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#request(), SYNC_INTERVAL_MS);
    if (this.#worker === undefined && this.#options.clock.monotonicMs() >= this.#startAt) this.#startWorker();
    this.#worker?.postMessage({ targets: this.#targets, isRestart: false } satisfies BfdRequest);
    for (const watch of this.#watches.values()) this.#updateWarning(watch);
  }

  #startWorker(): void {
    const restartAt = this.#options.clock.monotonicMs() + RESTART_INTERVAL_MS;
    let failure: unknown = "it exited";
    const onDeath = () => {
      const error = `the BFD thread failed: ${BerthError.from(failure).message}`;
      this.#options.log.error({ error: failure }, "BFD thread failed and will be restarted");
      this.#worker = undefined;
      this.#startAt = restartAt;
      for (const watch of this.#watches.values()) this.#setState(watch, false, error);
    };
    try {
      // In the image, the worker is a separate bundle next to the speaker's.
      const url = new URL(import.meta.url.endsWith(".ts") ? "./bfd-worker.ts" : "./bfd-worker.js", import.meta.url);
      const worker = new Worker(url, { name: "berth-bfd" });
      this.#worker = worker;
      worker.on("message", (reports: readonly BfdReport[]) => worker === this.#worker && this.#receive(reports));
      worker.on("error", (error) => {
        failure = error;
      });
      worker.on("exit", () => {
        if (worker !== this.#worker) return;
        onDeath();
        this.#request();
      });
    } catch (thrown) {
      failure = thrown;
      onDeath();
    }
  }

  #receive(reports: readonly BfdReport[]): void {
    for (const watch of this.#watches.values()) {
      const { labels, path } = watch;
      const report = reports.find((one) => one.address === labels.address && one.localAddress === path?.localAddress);
      if (report === undefined) continue;
      bfdPackets.inc({ ...labels, direction: "sent" }, report.sent);
      bfdPackets.inc({ ...labels, direction: "received" }, report.received);
      bfdSessionDowns.inc(labels, report.failures);
      this.#setState(watch, report.isUp, report.error);
      if (report.failures > 0) watch.user.runner.onBfdDown();
    }
  }

  #setState(watch: Watch, isUp: boolean, error: string | undefined): void {
    watch.error = error;
    if (watch.isUp === isUp) return;
    watch.isUp = isUp;
    bfdSessionUp.set(watch.labels, Number(isUp));
    this.#options.log.info(watch.labels, `BFD session is ${isUp ? "up" : "down"}`);
    this.#updateWarning(watch);
    this.#options.onChange();
  }

  #updateWarning(watch: Watch): void {
    const now = this.#options.clock.monotonicMs();
    const isWaiting = watch.user.runner.status.isEstablished && !watch.isUp;
    watch.waitingSince = isWaiting ? (watch.waitingSince ?? now) : undefined;
    const warning = now - (watch.waitingSince ?? now) >= WARNING_DELAY_MS ? describeProblem(watch) : "";
    if (warning === watch.warning) return;
    watch.warning = warning;
    if (warning !== "") this.#options.log.warn(watch.labels, warning);
    this.#options.onChange();
  }
}

function describeProblem({ path, error }: Watch): string {
  if (error?.includes("EADDRINUSE"))
    return `BFD is down because another program on the node uses UDP port ${path?.port}; stop it, or remove spec.bfd`;
  if (error !== undefined) return `BFD is down (${error}); check the speaker's log`;
  const kind = path?.port === MULTIHOP_PORT ? "multihop" : "single-hop";
  return `BFD is down; enable ${kind} BFD without authentication on the router and allow UDP port ${path?.port}, or remove spec.bfd`;
}

/** Whether the router is in a subnet of the interface that has the local address. Throws if a system call fails. */
function isOnLink(router: string, localAddress: string): boolean {
  if (router.includes("%")) return true;
  const subnets = new BlockList();
  const own = Object.values(networkInterfaces()).find((entries) =>
    entries?.some((one) => one.address === localAddress),
  );
  for (const { address, cidr, family } of own ?? [])
    if (cidr !== null) subnets.addSubnet(address, Number(cidr.split("/")[1]), family === "IPv4" ? "ipv4" : "ipv6");
  return subnets.check(router, router.includes(":") ? "ipv6" : "ipv4");
}
