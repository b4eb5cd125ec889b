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

export type PortRule = Pick<AffectedPort, "address" | "protocol" | "port" | "sources"> & {
  readonly live: readonly { readonly ip: string; readonly port: number }[];
};

/** Replaces the table in one transaction. `ports` must not be empty. With `isInert`, no rule matches any packet. */
export function renderSteering(family: Family, ports: readonly PortRule[], isInert = false): string {
  const { ip, setType } = SYNTAX[family];
  const table = `table ${ip} ${STEERING_TABLE}`;
  const elements = isInert ? "" : ` elements = ${addressSet(ports)};`;
  const targets = ports.map(
    (one, index) => `${literal(one.address)} . ${one.protocol} . ${one.port} : goto port_${index}`,
  );
  const isMarked = `meta mark & ${MASQUERADE_MARK} != 0 ct original ${ip} daddr @live`;
  return [
    `add ${table}`,
    `delete ${table}`,
    `${table} {`,
    `  set live { ${setType}; flags timeout; timeout ${STEERING_SECONDS}s;${elements} }`,
    ...ports.flatMap((port, index) => chain(`port_${index}`, portRules(family, port))),
    // Just before kube-proxy's translation (-100). Any packet that is not translated here goes on to that.
    ...chain("prerouting", [
      "type nat hook prerouting priority -101;",
      `${ip} daddr @live ${ip} daddr . meta l4proto . th dport vmap { ${targets.join(", ")} }`,
    ]),
    // Just after kube-proxy's masquerading (100), in case that uses another mark. Replies would then bypass this node.
    ...chain("postrouting", [
      "type nat hook postrouting priority 101;",
      `${isMarked} meta mark set meta mark ^ ${MASQUERADE_MARK} masquerade fully-random`,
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

/** Each pod is equally likely: the first of n is chosen with 1/n, the next with 1/(n - 1), and so on. */
function portRules(family: Family, { protocol, sources, live }: PortRule): readonly string[] {
  const dnat = live.map(({ ip, port }, index) => {
    const chance = index === live.length - 1 ? "" : `numgen random mod ${live.length - index} == 0 `;
    return `${chance}meta l4proto ${protocol} dnat to ${family === 6 ? `[${literal(ip)}]` : literal(ip)}:${port}`;
  });
  return [
    ...(sources === undefined ? [] : [`${SYNTAX[family].ip} saddr != ${setOf(sources)} return`]),
    `meta mark set meta mark | ${MASQUERADE_MARK}`,
    ...dnat,
  ];
}
