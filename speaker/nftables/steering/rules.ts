/**
 * Renders the table for avoidDeadNodes, for one IP family. It is separate from the table of the other features, which
 * is flushed as a whole. The script contains only numbers and IP addresses.
 *
 * It translates in the same hooks as kube-proxy, so NetworkPolicies and host firewalls see the same packets.
 */
import type { Family } from "../../../lib/address/ip.ts";
import { renderCheck, TABLE_NAME } from "../rules.ts";
import { chain, literal, SYNTAX, setOf } from "../syntax.ts";
import type { AffectedPort } from "./plan.ts";

export const STEERING_TABLE = `${TABLE_NAME}_steering`;
/** The rules apply only to the addresses in the set `live`, so they end by themselves unless a speaker renews them. */
export const STEERING_SECONDS = 30;
/** kube-proxy's default mark for masquerading. In iptables mode it also passes a FORWARD chain whose policy is DROP. */
const MASQUERADE_MARK = "0x4000";

/** All ports for ClusterIPs have the same `sources`, and so have all ports for pod IPs. */
export type PortRule = Pick<AffectedPort, "kind" | "address" | "protocol" | "port" | "sources"> & {
  readonly live: readonly { readonly ip: string; readonly port: number }[];
};

/** Replaces the table in one transaction. `ports` must not be empty. With `isInert`, no rule matches any packet. */
export function renderSteering(family: Family, ports: readonly PortRule[], isInert = false): string {
  const { ip, setType } = SYNTAX[family];
  const table = `table ${ip} ${STEERING_TABLE}`;
  const elements = isInert ? "" : ` elements = ${addressSet(ports)};`;
  const isMarked = `meta mark & ${MASQUERADE_MARK} != 0 ct original ${ip} daddr @live`;
  return [
    `add ${table}`,
    `delete ${table}`,
    `${table} {`,
    `  set live { ${setType}; flags timeout; timeout ${STEERING_SECONDS}s;${elements} }`,
    ...translationChains(family, ports),
    // Just before kube-proxy's translation (-100). Any packet that is not translated here goes on to that.
    ...chain("prerouting", [
      "type nat hook prerouting priority -101;",
      `${ip} daddr != @live return`,
      "jump load-balancer",
      ...(["cluster-ip", "pod-ip"] as const).flatMap((kind) => {
        const sources = ports.find((port) => port.kind === kind)?.sources ?? [];
        return sources.length === 0 ? [] : `${ip} saddr ${setOf(sources)} jump ${kind}`;
      }),
    ]),
    ...(ports.some(({ kind }) => kind === "cluster-ip") ? outputChain(family) : []),
    // Just after kube-proxy's masquerading (100), in case that uses another mark. Replies would then bypass this node.
    ...chain("postrouting", [
      "type nat hook postrouting priority 101;",
      `${isMarked} meta mark set meta mark ^ ${MASQUERADE_MARK} masquerade fully-random`,
      ...hairpinRules(family, ports),
    ]),
    ...chain("empty", []),
    "}",
    renderCheck(family, STEERING_TABLE),
  ].join("\n");
}

/** Restarts the expiry, which is much cheaper than replacing the table. Fails if the table is missing. */
export function renderRenewal(family: Family, ports: readonly PortRule[]): string {
  const live = `${SYNTAX[family].ip} ${STEERING_TABLE} live`;
  return `flush set ${live}\nadd element ${live} ${addressSet(ports)}\n${renderCheck(family, STEERING_TABLE)}`;
}

function addressSet(ports: readonly PortRule[]): string {
  return setOf([...new Set(ports.map(({ address }) => address))]);
}

/** A chain for each kind, which goes to the port's rules. Ports with the same rules share their chain. */
function translationChains(family: Family, ports: readonly PortRule[]): readonly string[] {
  const names = new Map<string, string>();
  const byKind = (["load-balancer", "cluster-ip", "pod-ip"] as const).flatMap((kind) => {
    const targets = ports
      .filter((port) => port.kind === kind)
      .map((port) => {
        const name = names.getOrInsert(portRules(family, port).join("\n"), `port_${names.size}`);
        return `${literal(port.address)} . ${port.protocol} . ${port.port} : goto ${name}`;
      });
    const lookUp = `${SYNTAX[family].ip} daddr . meta l4proto . th dport vmap { ${targets.join(", ")} }`;
    return chain(kind, targets.length === 0 ? [] : [lookUp]);
  });
  return [...[...names].flatMap(([rules, name]) => chain(name, rules.split("\n"))), ...byKind];
}

/** Steers the node's own processes, masqueraded as by kube-proxy. Only an untranslated packet returns from the jump. */
function outputChain(family: Family): readonly string[] {
  const toggleMark = `meta mark set meta mark ^ ${MASQUERADE_MARK}`;
  return chain("output", [
    "type nat hook output priority -101;",
    `${SYNTAX[family].ip} daddr != @live return`,
    `meta mark & ${MASQUERADE_MARK} != 0 return`,
    `${toggleMark} jump cluster-ip`,
    toggleMark,
  ]);
}

/** A pod keeps its source address, on which NetworkPolicies depend, unless it reaches itself. */
function hairpinRules(family: Family, ports: readonly PortRule[]): readonly string[] {
  const { ip } = SYNTAX[family];
  const pods = ports.flatMap(({ kind, live }) => (kind === "load-balancer" ? [] : live.map((pod) => pod.ip)));
  const pairs = [...new Set(pods)].map((pod) => `${literal(pod)} . ${pod}`);
  const isSteered = `ct status dnat ct original ${ip} daddr @live`;
  return pairs.length === 0
    ? []
    : [`${isSteered} ${ip} saddr . ${ip} daddr { ${pairs.join(", ")} } masquerade fully-random`];
}

/** Each pod is equally likely: the first of n is chosen with 1/n, the next with 1/(n - 1), and so on. */
function portRules(family: Family, { kind, protocol, sources, live }: PortRule): readonly string[] {
  const dnat = live.map(({ ip, port }, index) => {
    const chance = index === live.length - 1 ? "" : `numgen random mod ${live.length - index} == 0 `;
    return `${chance}meta l4proto ${protocol} dnat to ${family === 6 ? `[${literal(ip)}]` : literal(ip)}:${port}`;
  });
  if (kind !== "load-balancer") return dnat;
  return [
    ...(sources === undefined ? [] : [`${SYNTAX[family].ip} saddr != ${setOf(sources)} return`]),
    `meta mark set meta mark | ${MASQUERADE_MARK}`,
    ...dnat,
  ];
}
