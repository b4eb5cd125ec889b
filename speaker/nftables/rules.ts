/**
 * Renders Berth's nftables table for one IP family, as a script for `nft -f`. The script contains only numbers and IP
 * addresses, and no interface name or other text of a user.
 *
 * An address's "ring" is its holder and its previous holders. A TCP packet that conntrack does not know is passed round
 * the ring until it reaches the node that knows it, which replies to the client directly. The packet's TTL counts the
 * remaining steps, so no loop lasts. If no node knows the packet, the last one treats it as it would without the table.
 *
 * A node can also have an outdated entry for a packet, because the client has reused the port of a closed connection
 * through another holder. Conntrack then finds the packet INVALID, or matches it to the closed connection, depending on
 * the sequence numbers. The node cannot tell it from a stray or last segment of its own connection, so it offers it to
 * the others: the packet makes a full round, and comes back unless another node knows it.
 *
 * Limit: after two moves within two minutes, an earlier holder may still have the entry of a closed connection from the
 * same client port. The open connection survives, but that entry can swallow its FIN or RST, most often with
 * nf_conntrack_tcp_be_liberal. If two nodes have such entries, the connection can break.
 */
import type { Family } from "../../lib/address/ip.ts";
import { chain, literal, SYNTAX, type Syntax, setOf } from "./syntax.ts";

export const TABLE_NAME = "berth";
/** Every rule applies only to the addresses in the set `live`, which expire unless a speaker rewrites the table. */
export const LIVE_SECONDS = 600;
/** A packet is not passed on once its TTL has fallen to this value. */
const LAST_TTL = 16;
/** A packet with a higher TTL comes from a client. The gap to LAST_TTL limits the size of a ring. */
const MAX_RING_TTL = 32;
/**
 * Marks an offered packet, so that no second node restarts its round. It is stored in the TCP urgent pointer, which has
 * no meaning without the flag URG.
 */
const OFFERED = 0xbe27;
/** Conntrack keeps a closing or closed connection for at most 120 s by default, and an open one for at least 300 s. */
const CLOSED_ENTRY_SECONDS = 120;

/** Where this node passes the unknown packets for some addresses. */
export interface Hop {
  readonly addresses: readonly string[];
  readonly interfaceIndex: number;
  /** The address of the next node in the ring. */
  readonly nextNode: string;
  readonly ringSize: number;
  /** This node is in the ring, so a packet that makes a full round comes back to it. */
  readonly isMember: boolean;
}

interface KeepConnectionsPlan {
  readonly hops: readonly Hop[];
  /** The interfaces that lead to clients or routers. */
  readonly interfaceIndexes: readonly number[];
  /** The sysctl nf_conntrack_tcp_loose is set, so conntrack picks up connections that it did not see start. */
  readonly isTcpLoose: boolean;
}

export interface PingPlan {
  /** One of this node's own addresses, for which the kernel replies. */
  readonly nodeAddress: string;
  /** The addresses that reply only to some sources. Each source is a range, `first-last`, and none overlap. */
  readonly restrictions: readonly { readonly addresses: readonly string[]; readonly sources: readonly string[] }[];
}

export interface TablePlan {
  readonly family: Family;
  readonly addresses: readonly string[];
  readonly keepConnections?: KeepConnectionsPlan | undefined;
  readonly answerPing?: PingPlan | undefined;
}

/**
 * A command that fails if the table is missing. Every script ends with it, because nft then reads only this table from
 * the kernel. Otherwise nft 1.0.6 reads all tables, and crashes on any set that the node's nft 1.1.3 or later created.
 */
export function renderCheck(family: Family, table = TABLE_NAME): string {
  return `list chain ${SYNTAX[family].ip} ${table} empty\n`;
}

/**
 * The script flushes and refills the table in one transaction. If it deleted the table instead, the hooks would be
 * missing for a moment, and one packet that slips through can break its connection. A flush keeps chains and named
 * sets, so their names are fixed.
 */
export function renderTable({ family, addresses, keepConnections, answerPing }: TablePlan): string {
  const syntax = SYNTAX[family];
  const table = `table ${syntax.ip} ${TABLE_NAME}`;
  const live = `${syntax.ip} ${TABLE_NAME} live`;
  return [
    `add ${table}`,
    `flush ${table}`,
    `add set ${live} { ${syntax.setType}; flags timeout; timeout ${LIVE_SECONDS}s; }`,
    `flush set ${live}`,
    ...(addresses.length === 0 ? [] : [`add element ${live} ${setOf(addresses)}`]),
    `${table} {`,
    ...(keepConnections === undefined ? [] : keepConnectionsChains(syntax, keepConnections)),
    ...(answerPing === undefined ? [] : pingChains(syntax, answerPing)),
    ...chain("empty", []),
    "}",
    renderCheck(family),
  ].join("\n");
}

function keepConnectionsChains(syntax: Syntax, plan: KeepConnectionsPlan): readonly string[] {
  const { ip, icmp, mtuError, loopback } = syntax;
  const external = setOf(plan.interfaceIndexes.map(String));
  return [
    // No rule jumps here. The chain reveals a kernel without `dup` before the first move does.
    ...chain("check_dup", [`dup to ${loopback} device 1`]),
    ...ringChains(syntax, plan.hops),
    // After the conntrack lookup (-200), and before kube-proxy.
    ...chain("unknown_packets", [
      "type filter hook prerouting priority -190;",
      `ct status confirmed ct expiration > ${CLOSED_ENTRY_SECONDS}s accept`,
      `${ip} daddr != @live accept`,
      "meta pkttype != host accept",
      "tcp flags & (syn | ack) == syn accept",
      `tcp flags & urg == 0 tcp urgptr ${OFFERED} goto offered`,
      "ct status confirmed goto offer",
      // With tcp_loose, an unknown connection's data is NEW, so this node has an entry for an INVALID segment. If that
      // were just passed on, the last node would pick the connection up. Without tcp_loose, unknown data is INVALID too.
      ...(plan.isTcpLoose ? ["ct state invalid tcp flags & (syn | fin | rst) == 0 goto offer"] : []),
      "meta l4proto tcp goto pass_on",
      `${icmp} type ${mtuError} goto pass_on`,
    ]),
    // After kube-proxy's translation (-100). In a rollout, the address can arrive up to a second before kube-proxy has
    // rules for the new pod. The previous holder's pod takes the new connections meanwhile.
    ...chain("untranslated_syn", [
      "type filter hook prerouting priority -90;",
      `tcp flags & (syn | ack) == syn ${ip} daddr @live meta pkttype host goto pass_on`,
    ]),
    // A packet that no node's kube-proxy translates would be routed back out. Its conntrack entry would keep kube-proxy
    // from translating the client's retries.
    ...chain("untranslated_packets", [
      "type filter hook forward priority 10;",
      `${ip} daddr != @live accept`,
      ...(plan.interfaceIndexes.length === 0 ? [] : [`iif ${external} oif ${external} drop`]),
    ]),
  ];
}

function ringChains({ ip, ttl }: Syntax, hops: readonly Hop[]): readonly string[] {
  const match = ({ interfaceIndex, addresses }: Hop) => `iif ${interfaceIndex} ${ip} daddr ${setOf(addresses)}`;
  const startRound = ({ ringSize }: Hop) => `${ttl} set ${LAST_TTL + ringSize}`;
  const send = ({ nextNode, interfaceIndex }: Hop) =>
    `counter dup to ${literal(nextNode)} device ${interfaceIndex} drop`;
  const passOn = (hop: Hop): readonly string[] => [
    `${match(hop)} ${ttl} > ${MAX_RING_TTL} ${startRound(hop)}`,
    `${match(hop)} ${ttl} > ${LAST_TTL} ${send(hop)}`,
  ];
  // FIN and RST stay here, so that closing this node's own connections never depends on another node.
  const offer = (hop: Hop): string =>
    `${match(hop)} tcp flags & (syn | fin | rst | urg) == 0 tcp urgptr set ${OFFERED} ${startRound(hop)} ${send(hop)}`;
  return [
    ...chain("pass_on", hops.flatMap(passOn)),
    ...chain("offer", hops.filter(({ isMember }) => isMember).map(offer)),
    // Even if the nodes briefly disagree about the ring, none picks up an offered packet as a new connection.
    ...chain("offered", ["ct status confirmed accept", "jump pass_on", "drop"]),
  ];
}

function pingChains({ ip, icmp }: Syntax, { nodeAddress, restrictions }: PingPlan): readonly string[] {
  const hook = (name: string): readonly string[] =>
    chain(`ping_${name}`, [
      `type nat hook ${name} priority -101;`,
      `${icmp} type echo-request ${ip} daddr @live goto ping`,
    ]);
  return [
    ...chain("ping", [
      ...restrictions.map(({ addresses, sources }) => {
        const exceptions = sources.length === 0 ? "" : ` ${ip} saddr != ${setOf(sources)}`;
        return `${ip} daddr ${setOf(addresses)}${exceptions} drop`;
      }),
      `dnat to ${literal(nodeAddress)}`,
    ]),
    ...hook("prerouting"),
    ...hook("output"),
  ];
}
