/** Services of MetalLB: Berth reads their annotations, so only what the two take differently is written. */
import { formatIp, sameIp } from "../../../lib/address/ip.ts";
import { parseAddresses } from "../../../lib/address/typed.ts";
import { type Report, tell } from "../input/report.ts";
import type { NewPool } from "../pools/pools.ts";
import type { Annotations, Habits, Mover } from "../services/movers.ts";
import { askedPool } from "../services/wishes.ts";

const WORDS = ["address-pool", "loadBalancerIPs", "allow-shared-ip"];
const NEW = "metallb.io/";
const OLD = "metallb.universe.tf/";

export const metallbHabits: Habits = {
  product: "MetalLB",
  isTheirs: ({ meta }) => Object.keys(meta.annotations).some((name) => name.startsWith(NEW) || name.startsWith(OLD)),
  wishesOf: () => ({}),
  isRead: true,
  repair,
  // Berth tells of misspelt ones by itself.
  annotations: { all: /^$/, quiet: /^$/ },
};

function repair(report: Report, mover: Mover, pools: readonly NewPool[]): Annotations {
  const { annotations } = mover.service.meta;
  const changes: Record<string, string | null> = {};
  for (const word of WORDS) {
    const [fresh, old] = [annotations[NEW + word]?.trim() ?? "", annotations[OLD + word]?.trim() ?? ""];
    if (fresh === "" || old === "" || fresh === old) continue;
    changes[OLD + word] = null;
    const text = `The patch removes ${OLD}${word}: ${old}. MetalLB uses ${NEW}${word}: ${fresh}, and Berth rejects conflicting values`;
    tell(report, mover.about, text);
  }
  for (const prefix of [NEW, OLD]) {
    const [pool, ips] = [`${prefix}address-pool`, `${prefix}loadBalancerIPs`];
    if (!(pool in changes)) Object.assign(changes, renamedPool(report, mover, pool, pools));
    if (!(ips in changes)) Object.assign(changes, withoutLost(mover, ips));
  }
  return changes;
}

function renamedPool(
  report: Report,
  { service, about }: Mover,
  annotation: string,
  pools: readonly NewPool[],
): Annotations {
  const wish = service.meta.annotations[annotation]?.trim() ?? "";
  const pool = wish === "" ? undefined : askedPool(report, about, wish, pools);
  if (pool === undefined || pool.newName === wish) return {};
  const text = `Requests pool "${wish}", which was renamed to "${pool.newName}". Update the Service's manifest too`;
  tell(report, about, text);
  return { [annotation]: pool.newName };
}

/** Who asks for an address that Berth never gives out would have none at all. */
function withoutLost({ service, loses }: Mover, annotation: string): Annotations {
  const read = parseAddresses(service.meta.annotations[annotation] ?? "");
  if (!read.ok || !read.value.some((ip) => loses.some((lost) => sameIp(lost, ip)))) return {};
  const left = read.value.filter((ip) => !loses.some((lost) => sameIp(lost, ip)));
  return { [annotation]: left.length === 0 ? null : left.map(formatIp).join(",") };
}
