/** The controller's caches, allocation state and BGP reconciler, in simulated time. */

import { BgpReconciler } from "../../../controller/bgp/reconciler.ts";
import { ClusterState } from "../../../controller/cluster/cluster-state.ts";
import type { QueueKey } from "../../../controller/cluster/queue-key.ts";
import { queueKeys } from "../../../controller/cluster/queue-key.ts";
import type { WatchEvent } from "../../../controller/watches.ts";
import { createWatches } from "../../../controller/watches.ts";
import type { PatchType } from "../../../lib/kube/api.ts";
import { createLoop, DONE } from "../../../lib/kube/reconcile-loop.ts";
import { BGP_ANNOTATION } from "../../../lib/model/bgp/report.ts";
import { fields, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { INTERFACES_ANNOTATION, speakerLeaseName } from "../../../lib/model/speaker-lease.ts";
import { silentLogger as log } from "../../../lib/runtime/log.ts";
import { FakeApi, FakeTime } from "../../lib/kube/fakes.ts";
import { serviceBody } from "../../objects.ts";
import { seededRandom } from "../../seeded-random.ts";
import {
  addressOf,
  BGP_RULES,
  bgpPeer,
  type Change,
  isLocal,
  NODES,
  nodeName,
  range,
  virtualIp,
} from "./bgp-cluster.ts";
import { INSTANCE, MeasuredSpeaker } from "./bgp-speaker.ts";

const NAMESPACE = "berth-system";
/** Longer than the controller's delays between status writes. */
const SETTLE_MS = 1_100;
const nodeAddress = (index: number) => `10.0.${index >> 7}.${1 + (index & 127)}`;

/** Keeps only the statuses, so that the heap shows the controller's share. */
class StatusApi extends FakeApi {
  writes = 0;
  readonly #indexes: ReadonlyMap<string, number>;
  readonly #statuses = new Map<string, string>();
  #version = 1;

  constructor(addresses: number) {
    super();
    this.#indexes = new Map(range(addresses).map((index) => [addressOf(index), index]));
  }

  override async patch(path: string, _: PatchType, body: Json): Promise<Json> {
    const [resource = "", name = ""] = path.split("/").slice(-3);
    const status = { ...JSON.parse(this.#statuses.get(name) ?? "{}"), ...fields(fields(body)["status"]) };
    this.#statuses.set(name, JSON.stringify(status));
    this.writes++;
    this.send(resource, { ...(resource === "bgppeers" ? bgpPeer() : virtualIp(this.#indexes.get(name) ?? 0)), status });
    return {};
  }

  /** Sends a watch event. As in production, the object is parsed from text. */
  send(resource: string, object: JsonObject): void {
    const metadata = { ...fields(object["metadata"]), resourceVersion: String(++this.#version) };
    const watch = this.watches.findLast(({ path }) => path.endsWith(`/${resource}`));
    watch?.handlers.onEvent("MODIFIED", JSON.parse(JSON.stringify({ ...object, metadata })));
  }
}

function lease(index: number, report: string, renewTime: number, mac = "02:00:00:00:00:01"): JsonObject {
  const address4 = nodeAddress(index);
  const eth0 = { name: "eth0", mac, subnets: ["10.0.0.0/16"], carrier: true, address4, addresses: [address4] };
  const annotations = { [INTERFACES_ANNOTATION]: JSON.stringify([eth0]), [BGP_ANNOTATION]: report };
  const metadata = { name: speakerLeaseName(nodeName(index)), namespace: NAMESPACE, annotations };
  return { metadata, spec: { holderIdentity: INSTANCE, renewTime: String(renewTime) } };
}

async function loadCluster(api: StatusApi, addresses: number, report: string): Promise<void> {
  for (const call of api.calls.splice(0)) await call.answer({ metadata: { resourceVersion: "1" }, items: [] });
  api.send("bgppeers", bgpPeer());
  api.send("ippools", { metadata: { name: "routed" }, spec: { addresses: ["10.100.0.0/16"], bgp: BGP_RULES } });
  for (const index of range(addresses)) {
    const status = { loadBalancer: { ingress: [{ ip: addressOf(index) }] } };
    api.send("services", { ...fields(serviceBody(`web-${index}`, { local: isLocal(index) })), status });
    api.send("virtualips", virtualIp(index));
  }
  for (const index of range(NODES)) {
    const status = { addresses: [{ type: "InternalIP", address: nodeAddress(index) }] };
    api.send("nodes", { metadata: { name: nodeName(index) }, status });
    api.send("leases", lease(index, report, -1));
  }
}

function startController(api: StatusApi, clock: FakeTime) {
  const deps = { clock, random: seededRandom(1), log, scheduler: clock };
  let isLeader = false;
  const ignore = () => {};
  const onWatchEvent = ({ resource, key, isRenewal = false }: WatchEvent): void => {
    if (!isLeader) return;
    if (resource === "virtualips") {
      bgp.onVip(key);
      cluster.onVip(key);
    } else if (resource === "leases") {
      cluster.onLease(key);
      bgp.onLease(key, isRenewal);
    } else if (resource === "bgppeers") bgp.onPeer(key);
  };
  const watches = createWatches(api, NAMESPACE, { onWatchEvent, onSynced: ignore }, deps);
  const reconcile = async (text: string) => {
    const key = queueKeys.parse(text);
    if (key.type === "pool") cluster.planContext();
    if (key.type === "bgp-peer") return bgp.reconcilePeer(key.name);
    if (key.type === "bgp-vip") return bgp.reconcileVip(key.name);
    if (key.type === "bgp-expiry") return bgp.expireLeases();
    return key.type === "bgp-scan" ? bgp.scan() : DONE;
  };
  const loop = createLoop({ name: "controller", concurrency: 32, reconcile, ...deps });
  const shared = {
    ...watches,
    api,
    clock,
    namespace: NAMESPACE,
    enqueue: (key: QueueKey) => loop.add(queueKeys.format(key)),
    warn: ignore,
  };
  const bgp = new BgpReconciler(shared);
  const cluster = new ClusterState(shared, () => []);
  watches.start();
  loop.start();
  const lead = () => {
    isLeader = true;
    bgp.load();
    cluster.load();
  };
  return { lead, bgp };
}

/** A speaker's report, and the same without one route. */
async function createReports(addresses: number): Promise<readonly [string, string]> {
  const speaker = await new MeasuredSpeaker().start(addresses);
  const { report } = speaker;
  await speaker.setPods("web-2", 0);
  return [report, speaker.report];
}

export async function controllerChanges(addresses: number): Promise<readonly Change[]> {
  const [report, shorterReport] = await createReports(addresses);
  const [api, time] = [new StatusApi(addresses), new FakeTime()];
  const { lead, bgp } = startController(api, time);
  await loadCluster(api, addresses, report);
  let renewals = 0;
  const renew = (index: number, text = report, mac?: string) => api.send("leases", lease(index, text, renewals++, mac));
  /** Spread over a third of a second. */
  const renewAll = async (text = report) => {
    for (const index of range(NODES)) {
      renew(index, text);
      await time.advance(1 / 3);
    }
  };
  const prepare = async () => {
    for (const index of range(NODES)) renew(index);
    await time.advance(SETTLE_MS);
    api.writes = 0;
  };
  /** `writes` counts the status writes of the last run. */
  const change = (name: string, runs: number, act: () => unknown): Change => ({
    name,
    runs,
    prepare,
    apply: async () => {
      await act();
      await time.advance(SETTLE_MS);
    },
    also: () => ({ writes: api.writes }),
  });
  lead();
  await prepare();
  return [
    { name: "renewal", runs: NODES, apply: (run) => renew(run) },
    change("one-route-on-one-node", 5, () => renew(500, shorterReport)),
    change("one-route-on-all-nodes", 2, () => renewAll(shorterReport)),
    change("speaker-restart", 3, () => renew(500, "")),
    change("interface-change", 3, () => renew(500, report, "02:00:00:00:00:02")),
    change("new-leader", 1, () => {
      bgp.clear();
      bgp.load();
      return renewAll();
    }),
  ];
}
