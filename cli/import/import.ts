/** The heart of `kubectl berth import`: objects of another load balancer in, those of Berth out. */
import { routersFrom } from "../../controller/pools/pool-config.ts";
import { compareIps, formatIp, type Ip } from "../../lib/address/ip.ts";
import type { IpRange } from "../../lib/address/range.ts";
import { parseService } from "../../lib/model/service.ts";
import { listed } from "../../lib/model/text.ts";
import { type Findings, findAll, type Marks, type SourceFile } from "./input/find.ts";
import { type Note, type Problem, type Report, refuse, tell, unique } from "./input/report.ts";
import {
  ADDRESSES_MAX,
  freeName,
  type NewPool,
  namePools,
  type PoolDraft,
  type PoolObject,
  poolObject,
  poolWith,
  rangeOfOne,
} from "./pools/pools.ts";
import { kubeVipHabits, kubeVipMarks, kubeVipPools } from "./products/kube-vip.ts";
import { metallbMarks, metallbPools } from "./products/metallb.ts";
import { metallbHabits } from "./products/metallb-services.ts";
import { openelbHabits, openelbMarks, openelbPools } from "./products/openelb.ts";
import { purelbHabits, purelbMarks, purelbPools } from "./products/purelb.ts";
import type { Habits } from "./services/movers.ts";
import { moveServices, type ServicePatch } from "./services/services.ts";
import { writeYaml } from "./write.ts";

export type Product = "metallb" | "openelb" | "purelb" | "kube-vip";

export interface Imported {
  /** IPPools to be applied, then merge patches for Services, in this order: both before Berth's controller starts. */
  readonly objects: readonly (PoolObject | ServicePatch)[];
  /** What is different in Berth, and what to do; the most important first. */
  readonly notes: readonly Note[];
  /** What kept something from being written. The objects are not complete then, and applying them gives Services other addresses. */
  readonly problems: readonly Problem[];
  /**
   * All of it as one file for `kubectl apply`, with notes, problems and the commands for Services as comments. With problems the IPPools
   * are comments too, so that a pipe into kubectl does no harm.
   */
  readonly yaml: string;
}

interface Source {
  readonly marks: Marks;
  readonly habits: Habits;
  readonly poolsOf: (report: Report, found: Findings) => readonly PoolDraft[];
  /** What prints the configuration of a cluster. */
  readonly command: string;
}

const SOURCES: Readonly<Record<Product, Source>> = {
  metallb: {
    marks: metallbMarks,
    habits: metallbHabits,
    poolsOf: metallbPools,
    command: "kubectl get ipaddresspools,l2advertisements,bgpadvertisements,services -A -o yaml",
  },
  openelb: {
    marks: openelbMarks,
    habits: openelbHabits,
    poolsOf: openelbPools,
    command: "kubectl get eips,services -A -o yaml",
  },
  purelb: {
    marks: purelbMarks,
    habits: purelbHabits,
    poolsOf: purelbPools,
    command: "kubectl get servicegroups,lbnodeagents,services -A -o yaml",
  },
  "kube-vip": {
    marks: kubeVipMarks,
    habits: kubeVipHabits,
    poolsOf: kubeVipPools,
    command: "kubectl -n kube-system get configmaps,daemonsets -o yaml; kubectl get services -A -o yaml",
  },
};

/** A message names so many. */
const KINDS_MAX = 5;

/** For addresses in use that no pool of the input has. */
const STRAYS = "kept-addresses";

/** Pure: equal files give equal results. Nothing that can be wrong in a file throws. */
export function importFrom(product: Product, files: readonly SourceFile[]): Imported {
  const { marks, habits, poolsOf, command } = SOURCES[product];
  const report: Report = { notes: [], problems: [] };
  const found = findAll(files, marks, report);
  const pools = namePools(report, poolsOf(report, found));
  const { patches, strays, sharedAcross } = moveServices(report, found.services, pools, habits);
  const objects = [...pools, ...strayPools(report, strays, pools)].map((pool) =>
    poolObject(
      pool,
      sharedAcross.some((ip) => poolWith([pool], ip) !== undefined),
    ),
  );
  if (objects.length + patches.length + report.problems.length === 0) {
    const at = { file: files.map(({ name }) => name).join(", ") || "the input", document: 1, object: "", path: "" };
    const others = listed([...found.kinds], KINDS_MAX);
    const what = others === "" ? "" : ` (the input contains ${others})`;
    refuse(report, at, "", `no ${habits.product} pools found${what}. Import the output of \`${command}\``);
  }
  const isAddressed = found.services.some(({ raw }) => (parseService(raw)?.ingress.length ?? 0) > 0);
  if (!isAddressed && objects.length > 0) tellUnlooked(report, pools, command);
  const [notes, problems] = [unique(report.notes), unique(report.problems)];
  return {
    objects: [...objects, ...patches],
    notes,
    problems,
    yaml: writeYaml(habits.product, objects, patches, notes, problems),
  };
}

/** Without the Services nobody knows who has what cannot be kept. */
function tellUnlooked(report: Report, pools: readonly NewPool[], command: string): void {
  const wayOut = `To check them, import the output of \`${command}\``;
  const text = `Existing Service addresses were not checked, because the input contains no Service with an address. ${wayOut}`;
  tell(report, "", text);
  for (const { newName, ranges } of pools) {
    const firsts = ranges.flatMap(({ range }) => firstOf64(range) ?? []);
    if (firsts.length === 0) continue;
    const text = `Berth never assigns the first address of a /64, which is reserved for routers. A Service that uses ${firsts.map(formatIp).join(" or ")} will get a new address`;
    tell(report, `IPPool ${newName}`, text);
  }
}

/** The lowest address in the range that is the first of a /64; load balancers that know no such rule give it out first. */
function firstOf64({ family, first, last }: IpRange): Ip | undefined {
  const value = routersFrom(first);
  return family === 6 && value <= last ? { family, value } : undefined;
}

/** Pools that give nothing unasked: their Services keep what they have, and nobody else gets it. */
function strayPools(report: Report, strays: readonly Ip[], pools: readonly NewPool[]): readonly NewPool[] {
  const ranges = strays.toSorted(compareIps).map((ip) => ({
    range: { family: ip.family, first: ip.value, last: ip.value },
    text: rangeOfOne(ip),
  }));
  const taken = new Set(pools.map(({ newName }) => newName));
  const made: NewPool[] = [];
  for (let from = 0; from < ranges.length; from += ADDRESSES_MAX) {
    const name = freeName(STRAYS, taken);
    taken.add(name);
    const at = { file: "", document: 1, object: "", path: "" };
    made.push({ at, name, newName: name, ranges: ranges.slice(from, from + ADDRESSES_MAX), autoAssign: false });
    const text =
      "This pool contains Service addresses that are not in any imported pool. Exclude them from your DHCP server's range. If a pool is missing from the input, import it too";
    tell(report, `IPPool ${name}`, text);
  }
  return made;
}
