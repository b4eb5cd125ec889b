/** The cluster state of a random run, and helpers for reading and writing its API server. */
import type { Json, JsonObject } from "../../../lib/model/decode.ts";
import { parseIPPool } from "../../../lib/model/ip-pool.ts";
import { parseService, type Service } from "../../../lib/model/service.ts";
import { parseVirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { Random } from "../../../lib/runtime/random.ts";
import { MemoryApi, type Snapshot } from "../../lib/kube/memory-api.ts";
import { must } from "../../objects.ts";
import { seededRandom } from "../../seeded-random.ts";
import type { ControllerProcess } from "../crash/simulation.ts";

export const CORE = "/api/v1";
export const BERTH = "/apis/berth.dev/v1alpha1";
export const NAMESPACES = ["default", "shop"];
export const SERVICE_KEYS = ["default/s0", "default/s1", "default/s2", "default/s3", "shop/s4", "shop/s5", "shop/s6"];
export const QUOTAS = [1, 2, 3];
/** The class of another load balancer. */
export const FOREIGN_CLASS = "other.example/lb";
/** An address in no pool. */
export const FOREIGN_IP = "192.0.2.7";
/** A plan and its last call are almost always at most this many steps apart. */
export const RECENT_STEPS = 100;
export const POOLS = ["first", "second"];

export interface RandomRun {
  readonly api: MemoryApi;
  readonly random: Random;
  /**
   * True if only one controller acts at a time, as the leader Lease ensures. Otherwise two sometimes both act as
   * leader.
   */
  readonly hasSingleLeader: boolean;
  processes: ControllerProcess[];
  /** The allocation checker of each running controller. */
  readonly allocationCheckers: WeakMap<ControllerProcess, { update(): void }>;
  now: number;
  /** The number of edits that request another address, by uid and family. Each address change needs one. */
  readonly requestedChanges: Map<string, number>;
  /** Every sharing key that each Service has had. Two Services that share an address must have had one in common. */
  readonly keys: Map<string, Set<string>>;
  /** The rule violations found so far. */
  readonly violations: string[];
  steps: number;
  /** The number of times that a cache may have changed. */
  deliveries: number;
  /** The last step at which VirtualIPs were changed without the controllers' involvement. */
  disruptedAtStep: number;
  /** The number of events that a cache must have seen to know of that change. */
  disruptedBeforeEvent: number;
  /** `uid address` of each VirtualIP entry that was lost in an etcd restore and has not been recreated. */
  readonly lost: Set<string>;
  snapshot: Snapshot | undefined;
  restores: number;
}

export function createRandomRun(seed: number): RandomRun {
  const run: RandomRun = {
    api: new MemoryApi(),
    random: seededRandom(seed),
    hasSingleLeader: seed % 2 === 1,
    processes: [],
    allocationCheckers: new WeakMap(),
    now: 1_000,
    requestedChanges: new Map(),
    keys: new Map(),
    violations: [],
    steps: 0,
    deliveries: 0,
    disruptedAtStep: Number.NEGATIVE_INFINITY,
    disruptedBeforeEvent: 0,
    lost: new Set(),
    snapshot: undefined,
    restores: 0,
  };
  create(run, `${BERTH}/ippools`, { metadata: { name: "first" }, spec: { addresses: POOL_RANGES[0] ?? [] } });
  for (const name of NAMESPACES) create(run, `${CORE}/namespaces`, { metadata: { name, labels: { team: "a" } } });
  create(run, `${CORE}/nodes`, { metadata: { name: "n1" } });
  return run;
}

/** Objects and lists are never changed in place, so each is parsed once. */
function listOf<T>(resource: string, parse: (raw: Json) => T | undefined): (run: RandomRun) => readonly T[] {
  const parsed = new WeakMap<JsonObject, T>();
  const lists = new WeakMap<readonly JsonObject[], readonly T[]>();
  const read = (raw: JsonObject): T => {
    const known = parsed.get(raw) ?? must(parse(raw));
    parsed.set(raw, known);
    return known;
  };
  return ({ api }) => {
    const raw = api.list(resource);
    const known = lists.get(raw) ?? raw.map(read);
    lists.set(raw, known);
    return known;
  };
}

export const services = listOf("services", parseService);
export const vips = listOf("virtualips", parseVirtualIP);
export const pools = listOf("ippools", parseIPPool);

/** True for a LoadBalancer Service that does not have another load balancer's class. */
export function isOurs({ type, loadBalancerClass }: Service): boolean {
  return type === "LoadBalancer" && loadBalancerClass !== FOREIGN_CLASS;
}

/** Returns the addresses in a Service's status, without those that other clients wrote. */
export function ownIngress(service: Service): readonly string[] {
  const listed = service.ingress.map(({ ip }) => ip);
  return isOurs(service) ? listed.filter((ip) => ip !== FOREIGN_IP) : [];
}

export function berthConditionOf(service: Service) {
  return service.conditions.find((one) => one.type === "berth.dev/AddressAssigned");
}

/** Returns `uid address` for every Service that a VirtualIP lists. */
export function listVipEntries(run: RandomRun): ReadonlySet<string> {
  return new Set(vips(run).flatMap((vip) => vip.services.map(({ uid }) => `${uid} ${vip.address}`)));
}

export const POOL_RANGES = [
  ["10.0.0.1-10.0.0.5", "fd99::1-fd99::4"],
  ["10.0.0.3-10.0.0.8", "fd99::1-fd99::4"],
  ["10.0.0.0-10.0.0.2"],
  ["10.0.0.1-10.0.0.9", "fd99::3-fd99::6"],
];

/** Every address that a pool can contain. */
export const POSSIBLE_ADDRESSES = [4, 6].flatMap((family) =>
  Array.from({ length: 13 }, (_, at) => (family === 4 ? `10.0.0.${at}` : `fd99::${at.toString(16)}`)),
);

export function create(run: RandomRun, path: string, body: JsonObject): void {
  run.api.call({ verb: "create", path, body: JSON.parse(JSON.stringify(body)) });
}

export function patch(run: RandomRun, path: string, body: JsonObject): void {
  run.api.call({ verb: "patch", path, body: JSON.parse(JSON.stringify(body)), patch: "merge" });
}
