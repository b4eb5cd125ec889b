/**
 * Runs the API side of many speakers in one process: the shipped watches and heartbeat, wired as in speaker/main.ts,
 * each with its own API client. There is no election and no BGP session. The process replies to each message from its
 * parent with the speakers' histories.
 *
 *     node api-speakers.ts KUBECONFIG FIRST_NODE COUNT SLOWDOWN
 */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import tls from "node:tls";
import type { Informer, KubeApi } from "../../../lib/kube/api.ts";
import { createKubeApi } from "../../../lib/kube/client.ts";
import { createInformer } from "../../../lib/kube/informer.ts";
import { loadKubeConfig } from "../../../lib/kube/kubeconfig.ts";
import { apiPath } from "../../../lib/kube/path.ts";
import { parseBGPPeer } from "../../../lib/model/bgp/peer.ts";
import { isInLayer2 } from "../../../lib/model/layer2-group.ts";
import { API_VERSION } from "../../../lib/model/meta.ts";
import { instanceId, type SpeakerLease, type SpeakerNodeInfo } from "../../../lib/model/speaker-lease.ts";
import { systemClock } from "../../../lib/runtime/clock.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { systemRandom } from "../../../lib/runtime/random.ts";
import { systemScheduler, WakeTimer } from "../../../lib/runtime/scheduler.ts";
import { Layer2Membership } from "../../../speaker/layer2/io/layer2-membership.ts";
import { FULL_RELIST_INTERVAL_MS } from "../../../speaker/layer2/node/state.ts";
import { Heartbeat } from "../../../speaker/lease/heartbeat-loop.ts";
import type { HeartbeatEvent } from "../../../speaker/lease/heartbeat-types.ts";
import { LeaseOwner } from "../../../speaker/lease/lease-owner.ts";
import { initialPeers, type PeersInput, type PeersState, stepPeers } from "../../../speaker/lease/peer-leases.ts";
import { Watches } from "../../../speaker/watches.ts";
import { NAMESPACE, nodeAddress, nodeName, ROUTED_RANGE, ROUTER } from "./api-cluster.ts";
import type { SpeakerHistory } from "./api-history.ts";

/** VirtualIPs, Nodes, Leases, EndpointSlices and BGPPeers. */
const WATCHES = 5;
/** The server rejects a watch with an expired resourceVersion only after it has opened. */
const WATCH_STABLE_MS = 2_000;
const MEMBERSHIP_POLL_MS = 5_000;
/** The node's kernel replies for no Service address. */
const KERNEL = { interfaces: [], local: new Map(), localRoutes: [], arpIgnore: new Map() };

const [kubeconfig = "", ...numbers] = process.argv.slice(2);
const [first = 0, count = 0, slowdown = 1] = numbers.map(Number);
const nowMs = (): number => Date.now() / slowdown;
const deps = { clock: systemClock, random: systemRandom, log: silentLogger };

class BenchSpeaker {
  readonly history: SpeakerHistory = { renewedMs: [], watchingMs: [], requests: 0, timeouts: 0, isInLayer2: true };
  readonly #node: string;
  readonly #heartbeat: Heartbeat;
  readonly #leaseOwner: LeaseOwner;
  readonly #membership: Layer2Membership;
  readonly #watches: Watches;
  readonly #bgpPeers: Informer<unknown>;
  readonly #openWatches = new Set<{ readonly openedMs: number }>();
  readonly #wakeTimer = new WakeTimer(systemScheduler, () => this.#checkLeaseWatch({ type: "tick" }));
  #peers: PeersState;
  #lastFullRelistMs = Number.NEGATIVE_INFINITY;

  constructor(index: number) {
    const [node, instance] = [nodeName(index), instanceId(randomUUID(), randomUUID())];
    const api = this.#observe(createKubeApi({ config: loadKubeConfig(kubeconfig), userAgent: "berth-speaker" }));
    const common = { ...deps, api, namespace: NAMESPACE, node, instance };
    this.#node = node;
    this.#peers = initialPeers(node, systemClock.monotonicMs());
    this.#leaseOwner = new LeaseOwner(common);
    this.#heartbeat = new Heartbeat({ ...common, leaseSeconds: 10, onEvent: (event) => this.#onHeartbeatEvent(event) });
    this.#heartbeat.setNodeInfo(nodeInfoOf(index));
    this.#heartbeat.setReport("bgp", bgpReportOf(instance));
    this.#membership = new Layer2Membership({
      ...common,
      post: (event) => event.type === "synced" && this.#heartbeat.start(),
      readKernel: () => KERNEL,
      setScope: (scope) => this.#watches.setScope(scope),
      publish: (isMember) => this.#heartbeat.setInLayer2(isMember),
    });
    setInterval(() => this.#membership.poll(), MEMBERSHIP_POLL_MS);
    const ignore = (): void => undefined;
    this.#watches = new Watches({
      ...common,
      deps,
      post: (event) => this.#membership.onWatchEvent(event),
      onScope: (scope) => this.#membership.onScope(scope),
      onLease: (name, lease) => this.#onLease(name, lease),
      onLogLevel: ignore,
    });
    const peers = { path: apiPath(API_VERSION, "bgppeers"), isOptional: true, parse: parseBGPPeer };
    this.#bgpPeers = createInformer(api, { ...peers, onChange: ignore, onSynced: ignore }, deps);
    this.#watches.start();
    this.#bgpPeers.start();
  }

  #onLease(name: string, lease: SpeakerLease | undefined): void {
    if (name !== this.#node) return;
    this.#heartbeat.observeLease(lease);
    this.#leaseOwner.observeLease(lease);
    if (lease === undefined) return;
    this.#membership.onOwnLease(lease);
    this.#checkLeaseWatch({ type: "lease", lease });
    this.history.isInLayer2 = isInLayer2(lease);
    const { watchingMs } = this.history;
    const sinceMs = Math.max(...[...this.#openWatches].map(({ openedMs }) => openedMs));
    const isStable = this.#openWatches.size === WATCHES && nowMs() - sinceMs >= WATCH_STABLE_MS;
    if (isStable && watchingMs.at(-1) !== sinceMs) watchingMs.push(sinceMs);
  }

  #onHeartbeatEvent(event: HeartbeatEvent): void {
    if (event.type === "renewed") this.history.renewedMs.push(nowMs());
    if (event.type === "api-unresponsive") this.history.timeouts += 1;
    if (event.type === "renewed") this.#checkLeaseWatch(event);
    if (event.type === "api-unresponsive") this.#checkLeaseWatch({ type: "watch-outage" });
    this.#watches.onHeartbeatEvent(event);
  }

  /** Like the layer 2 main loop, relists when the speaker's own renewals do not come back through the watch. */
  #checkLeaseWatch(input: PeersInput): void {
    const now = systemClock.monotonicMs();
    const { state, effects, wakeAt } = stepPeers(this.#peers, input, now);
    this.#peers = state;
    this.#wakeTimer.set(wakeAt, now);
    if (effects.length === 0) return;
    const all = now - this.#lastFullRelistMs >= FULL_RELIST_INTERVAL_MS;
    this.#watches.relistIfStale(all);
    if (!all) return;
    this.#lastFullRelistMs = now;
    this.#bgpPeers.relistIfStale();
  }

  /** Counts the requests and tracks the open watches. */
  #observe(api: KubeApi): KubeApi {
    const counted =
      <Args extends unknown[], Result>(call: (...args: Args) => Result) =>
      (...args: Args): Result => {
        this.history.requests += 1;
        return call.apply(api, args);
      };
    const watch: KubeApi["watch"] = (path, query, { onEvent, onEnd }) => {
      const open = { openedMs: nowMs() };
      this.#openWatches.add(open);
      return api.watch(path, query, {
        onEvent,
        onEnd: (error) => {
          this.#openWatches.delete(open);
          onEnd(error);
        },
      });
    };
    return {
      ...{ get: counted(api.get), create: counted(api.create), replace: counted(api.replace) },
      ...{ patch: counted(api.patch), delete: counted(api.delete), watch: counted(watch) },
      closeConnections: () => api.closeConnections(),
    };
  }
}

/** A dual-stack node with one interface. */
function nodeInfoOf(index: number): SpeakerNodeInfo {
  const [address4, suffix] = [nodeAddress(index), (0x1000 + index).toString(16)];
  const eth0 = {
    name: "eth0",
    mac: `02:00:00:00:${suffix.slice(0, 2)}:${suffix.slice(2)}`,
    subnets: ["10.128.0.0/16", "fd00:128::/64"],
    gateways: [ROUTER.address, "fd00:128::1"],
    routes: [{ to: "0.0.0.0/0" }, { to: "::/0" }],
    carrier: true,
    linkLocal: `fe80::ff:fe00:${suffix}`,
    address4,
    addresses: [address4, `fd00:128::${suffix}`],
  };
  return {
    interfaces: [eth0],
    proxyReady: true,
    kernelOwnedAddresses: [],
    uplinkLost: [],
    segments: { eth0: nodeName(0) },
    connectivity: { eth0: true },
    announcesDespiteExcludeLabel: true,
  };
}

function bgpReportOf(instance: string): string {
  const session = { peer: ROUTER.name, address: ROUTER.address, isEstablished: true, reason: "", message: "" };
  return JSON.stringify({ instance, rank: 0, sessions: [session], announced: [ROUTED_RANGE] });
}

// The default key exchange costs a client 2 ms per connection. Real speakers spend that on their own nodes.
tls.DEFAULT_ECDH_CURVE = "X25519";
const speakers: BenchSpeaker[] = [];
process.on("message", () => process.send?.(speakers.map(({ history }) => history)));
process.on("disconnect", () => process.exit(0));
process.send?.([]);
// One at a time, as in a rolling update.
for (let index = first; index < first + count; index++) {
  const speaker = new BenchSpeaker(index);
  speakers.push(speaker);
  while (speaker.history.renewedMs.length === 0) await sleep(10);
}
