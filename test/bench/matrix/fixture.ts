/**
 * The fixture of the fault matrix: four Services (IPv4 and IPv6, externalTrafficPolicy Cluster and Local) whose
 * addresses one node holds, and their clients. Each Service gets a new connection every 10 ms, one long TCP stream and
 * one UDP flow.
 *
 * The clients keep the kernel's default neighbour settings, so their traffic confirms their cached entries, and an
 * unresponsive speaker on a live node does not affect them.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { isPodReady, type PodObject } from "../../e2e/api-objects.ts";
import { type Berth, MARK_PODS, target } from "../../e2e/berth.ts";
import { backend, LINGER_S, namespace, onlyOn, pool, service } from "../../e2e/manifests.ts";
import { type ConnectClient, failuresOf } from "../../lab/network/spawned.ts";
import { sum } from "../figures.ts";

export const ns = "bench-failover";
/** The node that has every address when a row begins. */
export const VICTIM = "n3";
const others = ["n1", "n2"] as const;
const MARKS_POOL = `${ns}-marks`;
const PINNED_POOL = `${ns}-pinned`;
const ATTEMPTS_MAX = 5;
/** Keeps backend shutdown and CPU starvation from affecting the measurement of the path to the address. */
const backendOptions = { lingerS: LINGER_S, cpu: "250m" };
const annotations = { "berth.dev/pool": ns };

export const SERVICES = ["v4-cluster", "v4-local", "v6-cluster", "v6-local"] as const;
export type ServiceName = (typeof SERVICES)[number];

export interface Outcome {
  /** The longest time without a successful new connection. */
  readonly outageMs: number;
  /**
   * New connections without a SYN-ACK within a second, which is before the SYN is retransmitted. This also reveals
   * shorter outages.
   */
  readonly lost: number;
  /** Connections that were open and were reset or stalled. */
  readonly cut: number;
  /**
   * The longest time without a reply in the UDP flow, from the last datagram answered before it to the first one after.
   */
  readonly udpMs: number;
  /**
   * Details for a failure message: when the longest outage began, relative to the fault, and the results of the
   * attempts.
   */
  readonly details: string;
}

interface Clients {
  readonly fresh: ConnectClient;
  readonly stream: ConnectClient;
  readonly flow: ConnectClient;
}

export class MatrixFixture {
  readonly berth: Berth;
  #addresses: Readonly<Record<string, string>> = {};
  #clients: Readonly<Record<string, Clients>> = {};
  #hasRun = false;
  /** The addresses that only the victim can hold. They have no clients, and serve to check the status. */
  pinnedAddresses: readonly string[] = [];

  constructor(berth: Berth) {
    this.berth = berth;
  }

  /** Creates the pool, the backends and the Services. Idempotent. */
  async build(): Promise<void> {
    const { berth } = this;
    await berth.apply(
      namespace(ns),
      this.#pool(VICTIM),
      // With policy Cluster no backend runs on the holder, so that only the path to the address is measured.
      backend("cluster", others, ns, backendOptions),
      backend("local", [...others, VICTIM], ns, backendOptions),
      pool(PINNED_POOL, ["10.99.0.242/32", "fd99::242/128"], { autoAssign: false, l2: onlyOn(VICTIM) }),
      ...(["IPv4", "IPv6"] as const).map((family) =>
        service(`pinned-${family.toLowerCase()}`, {
          namespace: ns,
          annotations: { "berth.dev/pool": PINNED_POOL },
          ipFamilies: [family],
          app: "cluster",
        }),
      ),
      ...SERVICES.map((name) => {
        const [family, policy] = name.split("-");
        const ipFamilies = [family === "v4" ? "IPv4" : "IPv6"] as const;
        const app = policy ?? "";
        return service(name, {
          namespace: ns,
          annotations,
          ipFamilies,
          app,
          policy: app === "local" ? "Local" : "Cluster",
        });
      }),
    );
    if (MARK_PODS) await this.#addMarkTargets();
    await Promise.all([berth.rollout("cluster", ns), berth.rollout("local", ns)]);
    const entries = await Promise.all(SERVICES.map(async (name) => [name, await berth.address(name, ns)] as const));
    this.#addresses = Object.fromEntries(entries);
    this.pinnedAddresses = await Promise.all(["pinned-ipv4", "pinned-ipv6"].map((name) => berth.address(name, ns)));
  }

  /**
   * Adds a Service whose pod on the victim may be marked as not ready, and one whose only pod is there. The victim
   * never holds their addresses, so they add nothing to the frames that the rows count.
   */
  async #addMarkTargets(): Promise<void> {
    const options = { namespace: ns, annotations: { "berth.dev/pool": MARKS_POOL } };
    await this.berth.apply(
      pool(MARKS_POOL, ["10.99.0.246/31"], { autoAssign: false, l2: onlyOn("n1") }),
      backend("pair", ["n2", VICTIM], ns, backendOptions),
      backend("single", [VICTIM], ns, backendOptions),
      service("pair", options),
      service("single", options),
    );
    for (const name of ["pair", "single"]) await this.berth.rollout(name, ns);
  }

  async untilPodsReady(): Promise<void> {
    const { lab } = this.berth;
    const areReady = async () => {
      const { items } = await lab.get<{ items: PodObject[] }>(`/api/v1/namespaces/${ns}/pods`);
      return items.every(isPodReady);
    };
    await lab.waitUntil("every pod to be ready", areReady, { timeoutMs: 120_000, everyMs: 250 });
  }

  async clear(): Promise<void> {
    await this.berth.deleteNamespace(ns);
    await this.berth.kubectl("delete", "ippool", ns, MARKS_POOL, PINNED_POOL, "--ignore-not-found");
  }

  #pool(node: string | undefined): object {
    return pool(ns, ["10.99.0.240/31", "fd99::240/127"], { autoAssign: false, l2: onlyOn(node) });
  }

  addressOf(name: ServiceName): string {
    return this.#addresses[name] ?? "";
  }

  get addresses(): readonly string[] {
    return SERVICES.map((name) => this.addressOf(name));
  }

  /** Removes all faults, moves every address to the victim, and then makes the other nodes eligible again. */
  async moveAllToVictim(): Promise<void> {
    const { berth } = this;
    await berth.lab.heal();
    await berth.kubectl("wait", "--for=condition=Ready", "nodes", "--all", "--timeout=120s");
    await Promise.all([berth.ready(), berth.rollout("cluster", ns), berth.rollout("local", ns)]);
    await berth.refreshSpeaker(VICTIM);
    // After a fault the victim's speaker lists everything again. If it became the holder before that, it would not
    // announce in time, and the other nodes would not take over from it quickly for the next 30 s.
    if (this.#hasRun) await sleep(3_000);
    this.#hasRun = true;
    for (let attempt = 1; ; attempt += 1) {
      await berth.apply(this.#pool(VICTIM));
      const all = [...this.addresses, ...this.pinnedAddresses];
      await Promise.all(all.map((address) => berth.holder(address, (node) => node === VICTIM, 90_000)));
      await berth.apply(this.#pool(undefined));
      // The other nodes must have seen that they are eligible, and their detectors must have had a reply from the
      // victim for each address. A node that was seen announcing is also trusted for five seconds, which would delay a
      // planned move until after a new speaker had started on the node.
      await sleep(6_500);
      const now = await this.holders();
      if (now.every((node) => node === VICTIM)) return;
      // A victim that has just returned may become the holder before it is ready, and then loses the address again.
      if (attempt === ATTEMPTS_MAX)
        throw new Error(`${VICTIM} did not keep the addresses; the holders are ${now.join(", ")}`);
    }
  }

  /**
   * Starts the clients, without earlier rows' conntrack entries. If an address moves and its pod is deleted, as in
   * `drain`, the interrupted connections stay in LAST_ACK on the old holder for 30 s. A new connection from one of their
   * ports would go to the deleted pod and count as lost.
   */
  async connect(): Promise<void> {
    const { lab } = this.berth;
    await Promise.all(this.addresses.map((address) => this.berth.deleteConntrackEntries(address)));
    const entries = SERVICES.map((name) => {
      const address = this.addressOf(name);
      const client = name.startsWith("v4") ? "c1" : "c2";
      const clients: Clients = {
        fresh: lab.connect(client, target(address)),
        stream: lab.connect(client, target(address, 9000), { mode: "stream", everyMs: 50 }),
        flow: lab.connect(client, target(address, 9000), { mode: "udp", everyMs: 50 }),
      };
      return [name, clients] as const;
    });
    this.#clients = Object.fromEntries(entries);
    await this.waitForConnections(50);
  }

  /** Waits until each client has made `count` more successful connections. */
  async waitForConnections(count: number, timeoutMs = 90_000): Promise<void> {
    await Promise.all(Object.values(this.#clients).map(({ fresh }) => fresh.untilOk(count, timeoutMs)));
  }

  /** Stops the clients and returns what they saw. `faultMs` is when the fault began, since the Unix epoch. */
  async finish(faultMs: number): Promise<Readonly<Record<ServiceName, Outcome>>> {
    const entries = await Promise.all(
      Object.entries(this.#clients).map(async ([name, { fresh, stream, flow }]) => {
        const [all, held, datagrams] = await Promise.all([fresh.finish(), stream.finish(), flow.finish()]);
        const { cut: cutFresh } = failuresOf(all);
        const cut = cutFresh + Math.max(0, (held.connections ?? 1) - 1);
        const lost = all.failed - cutFresh;
        const longest = all.gaps.find(({ durationMs }) => durationMs === all.longestGapMs);
        const details =
          longest === undefined
            ? ""
            : `from ${Math.round(longest.startMs - faultMs)} ms on, ${JSON.stringify(all.errors)}`;
        const outcome = { outageMs: all.longestGapMs, lost, cut, udpMs: datagrams.longestGapMs, details };
        return [name, outcome] as const;
      }),
    );
    this.#clients = {};
    return Object.fromEntries(entries) as Record<ServiceName, Outcome>;
  }

  /** The nodes that the records name, one for each address. */
  async holders(): Promise<readonly string[]> {
    return Promise.all(this.addresses.map((address) => this.berth.holder(address, undefined, 90_000)));
  }
}

/** Sums the failure detector verdicts in all speakers' metrics. */
export async function countVerdicts(berth: Berth): Promise<number> {
  const metrics = await Promise.all(berth.lab.nodes.map(({ name }) => berth.speakerMetrics(name)));
  return sum(
    metrics.map((text) => Number(/^berth_speaker_frames_total\{what="verdicts"\} (\d+)$/m.exec(text)?.[1] ?? 0)),
  );
}
