/** The building blocks of a script for `nft -f`. */
import type { Family } from "../../lib/address/ip.ts";

export const SYNTAX = {
  4: {
    ip: "ip",
    // If nft 1.1.3 or later declares a set with `type ipv4_addr`, an older nft on the node crashes when it reads it.
    setType: "typeof ip daddr",
    ttl: "ip ttl",
    icmp: "icmp",
    mtuError: "destination-unreachable",
    loopback: "127.0.0.1",
  },
  6: {
    ip: "ip6",
    setType: "typeof ip6 daddr",
    ttl: "ip6 hoplimit",
    icmp: "icmpv6",
    mtuError: "packet-too-big",
    loopback: "::1",
  },
} as const;
export type Syntax = (typeof SYNTAX)[Family];

export function chain(name: string, rules: readonly string[]): readonly string[] {
  return [`  chain ${name} {`, ...rules.map((rule) => `    ${rule}`), "  }"];
}

export function setOf(elements: readonly string[]): string {
  return `{ ${elements.map(literal).join(", ")} }`;
}

/** The callers have parsed every address. This check keeps a mistake there from becoming a way to inject rules. */
export function literal(text: string): string {
  if (!/^[0-9a-f.:-]+$/.test(text)) throw new RangeError(`${JSON.stringify(text)} is not an IP address or range`);
  return text;
}
