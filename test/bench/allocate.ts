/**
 * Measures the cost of one allocation in a hard case: 1,000 pools, of which one has 65,536 addresses and is nearly full
 * and fragmented, and one is an IPv6 /64. In `allocate/65536` all other pools are full. In `allocate/refusing` they
 * have free addresses of both families and come first, but select Services with another label.
 *
 * The time covers planning a new dual-stack Service, including its messages, and assigning its two addresses, divided
 * by two. No API server is involved.
 */
import {
  type Allocations,
  beginCreation,
  createAllocations,
  endCreation,
  setPools,
  setVip,
} from "../../controller/ipam/allocation/allocations.ts";
import { planService } from "../../controller/ipam/assignment/plan.ts";
import { activePools, type Pools, setPool } from "../../controller/ipam/pools/pools.ts";
import { type Ip, parseIp, virtualIpName } from "../../lib/address/ip.ts";
import type { JsonObject } from "../../lib/model/decode.ts";
import { parseIPPool } from "../../lib/model/ip-pool.ts";
import { parseService, type Service, serviceKey } from "../../lib/model/service.ts";
import { parseVirtualIP } from "../../lib/model/virtual-ip.ts";
import type { Random } from "../../lib/runtime/random.ts";
import { seededRandom } from "../seeded-random.ts";
import type { Measurement } from "./figures.ts";

const POOLS = 1_000;
const SMALL = 4;
const LARGE = 65_536;
const FREE = 64;
const WARM_UP = 2_000;

interface Fixture {
  readonly allocations: Allocations;
  readonly pools: Pools;
  /** The addresses of the large pool that are in use. */
  readonly used: Ip[];
  readonly random: Random;
}

/** The state of the other pools. */
export type OtherPools = "full" | "refusing";

export function measureAllocation(samples: number, others: OtherPools): Measurement {
  const fixture = build(others);
  const values: number[] = [];
  for (let at = 0; at < WARM_UP + samples; at++) {
    const service = serviceOf(at);
    const started = performance.now();
    const assigned = allocate(fixture, service);
    const tookUs = (performance.now() - started) * 1_000;
    if (assigned.length !== 2) throw new Error(`expected 2 allocated addresses, got ${assigned.length}`);
    if (at >= WARM_UP) values.push(tookUs / assigned.length);
    replaceAddresses(fixture, assigned);
  }
  return { samples: values, also: { pools: POOLS, inUse: fixture.allocations.vips.size } };
}

function allocate({ allocations, pools }: Fixture, service: Service): readonly Ip[] {
  const context = { allocations, pools, namespaceLabels: () => undefined };
  const { effects } = planService({
    key: serviceKey(service.meta),
    service,
    context,
    classLess: true,
    wallMs: 0,
  });
  const assigned = effects.flatMap((effect) => (effect.type === "create-vip" ? [ipOf(effect.spec.address)] : []));
  for (const ip of assigned) beginCreation(allocations, ip, serviceKey(service.meta));
  return assigned;
}

/** Keeps the assigned addresses, and releases a random other address of the large pool to make up for them. */
function replaceAddresses({ allocations, used, random }: Fixture, assigned: readonly Ip[]): void {
  for (const ip of assigned) {
    setVip(allocations, virtualIpName(ip), vipOf(ip));
    endCreation(allocations, ip);
    if (ip.family === 6) continue;
    const at = Math.floor(random() * used.length);
    const released = used[at];
    if (released !== undefined) setVip(allocations, virtualIpName(released), undefined);
    used[at] = ip;
  }
}

function build(others: OtherPools): Fixture {
  const allocations = createAllocations();
  const random = seededRandom(1);
  let pools: Pools = new Map();
  const add = (name: string, addresses: readonly string[], rule: JsonObject = {}): void => {
    const spec = { addresses, ...rule };
    const pool = parseIPPool({ metadata: { name, uid: name, generation: 1, resourceVersion: "1" }, spec });
    if (pool !== undefined) pools = setPool(pools, name, pool);
  };
  const inUse: Ip[] = [];
  for (let at = 0; at < POOLS - 2; at++) {
    const name = `a${String(at).padStart(4, "0")}`;
    const first = `10.100.${Math.floor(at / 64)}.${(at % 64) * SMALL}`;
    if (others === "refusing") {
      add(name, [`${first}/30`, `2001:db8:1:${at}::/64`], { serviceSelector: { matchLabels: { team: name } } });
      continue;
    }
    add(name, [`${first}/30`]);
    const base = ipOf(first);
    for (let host = 0; host < SMALL; host++) inUse.push({ family: 4, value: base.value + BigInt(host) });
  }
  add("large", ["10.0.0.0/16"]);
  add("six", ["2001:db8::/64"]);
  const first = ipOf("10.0.0.0").value;
  const holes = new Set<number>();
  while (holes.size < FREE) holes.add(Math.floor(random() * LARGE));
  const used: Ip[] = [];
  for (let at = 0; at < LARGE; at++) if (!holes.has(at)) used.push({ family: 4, value: first + BigInt(at) });
  for (const ip of [...inUse, ...used]) setVip(allocations, virtualIpName(ip), vipOf(ip));
  setPools(allocations, activePools(pools));
  return { allocations, pools, used, random };
}

function vipOf(ip: Ip) {
  const name = virtualIpName(ip);
  const service = { namespace: "default", name, uid: name, externalTrafficPolicy: "Cluster", ports: [] };
  const address = ip.family === 4 ? name : name.replaceAll("-", ":");
  return parseVirtualIP({ metadata: { name, uid: name }, spec: { address, pool: "large", services: [service] } });
}

/** Each Service also has unique labels that no selector uses. */
function serviceOf(at: number): Service {
  const labels = { team: "none", "app.kubernetes.io/name": `web-${at}` };
  const service = parseService({
    metadata: { namespace: "default", name: `web-${at}`, uid: `uid-${at}`, resourceVersion: "1", labels },
    spec: {
      type: "LoadBalancer",
      ipFamilies: ["IPv4", "IPv6"],
      ipFamilyPolicy: "PreferDualStack",
      ports: [{ name: "http", protocol: "TCP", port: 80 }],
    },
  });
  if (service === undefined) throw new Error("cannot parse a benchmark Service");
  return service;
}

function ipOf(text: string): Ip {
  const ip = parseIp(text);
  if (!ip.ok) throw new Error(ip.reason);
  return ip.value;
}
