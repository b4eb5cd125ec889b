/** What `make install` checks before it changes anything. Each problem is one sentence and its remedy. */
import { listItems } from "../../cli/cluster/read.ts";
import type { Snapshot } from "../../cli/cluster/snapshot.ts";
import { type ClusterEnvironment, runChecks } from "../../cli/doctor/checks.ts";
import { formatList } from "../../cli/output/text.ts";
import { DISABLE_SERVICELB_HINT } from "../../controller/ipam/rules/other-writers.ts";
import { formatIp, type Ip, parseUsableIps } from "../../lib/address/ip.ts";
import { type Cidr, checkUsableRange, parseCidr, rangeContains, subnetContains } from "../../lib/address/range.ts";
import { type ParsedRange, parseRanges } from "../../lib/address/user-input.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { fields, textMap } from "../../lib/model/decode.ts";
import type { ObjectMeta } from "../../lib/model/meta.ts";
import { parseNode } from "../../lib/model/node.ts";
import { BerthError } from "../../lib/runtime/errors.ts";

export type Pool = "dhcp" | readonly ParsedRange[];

export interface LinuxNode {
  readonly name: string;
  readonly isReady: boolean;
  readonly addresses: readonly Ip[];
  readonly labels: ObjectMeta["labels"];
  /** status.nodeInfo. */
  readonly info: Readonly<Record<string, string>>;
}

export async function readNodes(api: KubeApi): Promise<readonly LinuxNode[]> {
  const nodes = await listItems(api, apiPath("v1", "nodes"), { labelSelector: "kubernetes.io/os=linux" });
  if (nodes.length === 0) throw new BerthError("not-found", "the cluster has no Linux node. Add one first");
  return nodes.flatMap((raw) => {
    const node = parseNode(raw);
    if (node === undefined) return [];
    const addresses = parseUsableIps(node.addresses.map(({ address }) => address));
    const info = textMap(fields(fields(raw)["status"])["nodeInfo"]);
    return { name: node.meta.name, isReady: node.ready, addresses, labels: node.meta.labels, info };
  });
}

function poolRemedy(nodes: readonly LinuxNode[]): string {
  const listed = formatList(nodes.map(({ name, addresses }) => [name, ...addresses.map(formatIp)].join(" ")));
  const all = nodes.flatMap(({ addresses }) => addresses).filter(({ family }) => family === 4);
  const [first] = all.map(({ value }) => value & ~255n);
  const start = [200n, 150n, 50n]
    .map((offset) => (first ?? 0n) + offset)
    .find((from) => !all.some(({ value }) => from <= value && value <= from + 20n));
  const example =
    first === undefined || start === undefined
      ? ""
      : `, such as POOL=${formatIp({ family: 4, value: start })}-${formatIp({ family: 4, value: start + 20n })}`;
  return `The nodes are ${listed}. Choose unused addresses from their subnet, outside your DHCP range${example}, or use POOL=dhcp`;
}

/** Throws "bad-flag" if the text is empty or invalid. */
export function parsePool(text: string, nodes: readonly LinuxNode[]): Pool {
  if (text === "") throw new BerthError("bad-flag", `POOL is required. ${poolRemedy(nodes)}`);
  if (text.toLowerCase() === "dhcp") return "dhcp";
  const ranges = parseRanges(text);
  if (!ranges.ok) throw new BerthError("bad-flag", `POOL: ${ranges.reason}, or POOL=dhcp`);
  for (const usable of ranges.value.map(({ range }) => checkUsableRange(range)))
    if (!usable.ok) throw new BerthError("bad-flag", `POOL: ${usable.reason}. ${poolRemedy(nodes)}`);
  return ranges.value;
}

/**
 * A Node has no prefix length, so unless speakers have reported their subnets, this assumes the usual /24 and /64. A
 * wider guess would accept the likeliest mistake: a range in 192.168.1.0/24 for nodes in 192.168.0.0/24.
 */
export function checkPool(pool: Pool, nodes: readonly LinuxNode[], speakerSubnets: readonly string[]): string[] {
  if (pool === "dhcp") return [];
  const reported = speakerSubnets.map(parseCidr).flatMap((cidr) => (cidr.ok ? cidr.value : []));
  const guessed = nodes
    .flatMap(({ addresses }) => addresses)
    .map((address): Cidr => ({ address, prefixLength: address.family === 4 ? 24 : 64 }));
  const subnets = reported.length > 0 ? reported : guessed;
  return pool.flatMap(({ range, text }) => {
    const { family, first, last } = range;
    const inside = nodes.filter(({ addresses }) => addresses.some((address) => rangeContains(range, address)));
    if (inside.length > 0)
      return `POOL ${text} contains the address of ${formatList(inside.map(({ name }) => name))}. ${poolRemedy(nodes)}`;
    const isOnLink = (value: bigint) =>
      subnets.some(({ address, prefixLength }) => subnetContains(address, prefixLength, { family, value }));
    if (isOnLink(first) && isOnLink(last)) return [];
    const assumption = subnets === guessed ? ` (assuming a /${family === 4 ? 24 : 64})` : "";
    return `POOL ${text} is outside the nodes' subnet${assumption}. ${poolRemedy(nodes)}`;
  });
}

/** The checks that `kubectl berth doctor` makes before Berth is installed. A trial accepts other load balancers. */
export function checkCluster(cluster: Snapshot, environment: ClusterEnvironment, isTrial = false): string[] {
  const findings = runChecks(cluster, { ...environment, isInstalled: false }, isTrial);
  const problems = findings.filter(({ isGood }) => !isGood).map(({ message }) => message);
  if (isTrial || problems.some((problem) => problem.includes(DISABLE_SERVICELB_HINT))) return problems;
  return [...problems, ...checkServiceLb(cluster.nodes.map(({ meta }) => meta))];
}

/** k3s's ServiceLB has no DaemonSet for doctor to find until there is a LoadBalancer Service. */
export function checkServiceLb(nodes: readonly Pick<ObjectMeta, "name" | "annotations">[]): string[] {
  const servers = nodes.filter(({ annotations }) => {
    const args = annotations["k3s.io/node-args"] ?? "";
    return args.startsWith('["server"') && !/servicelb[",]/.test(args);
  });
  const names = formatList(servers.map(({ name }) => name));
  return servers.length === 0
    ? []
    : [`k3s's ServiceLB is enabled on ${names}. To disable it, ${DISABLE_SERVICELB_HINT}`];
}
