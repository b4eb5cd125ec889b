/**
 * Checks that the holder sends replies to clients through the announcing interface. Replies that leave through another
 * one are often dropped by a router or firewall.
 *
 * A finding is only a warning. Berth does not know where the clients are, cannot see policy routing rules, and some
 * networks do deliver such replies.
 */

import { formatIp, type Ip, parseIp } from "../../lib/address/ip.ts";
import { cidrRange, parseCidr, rangeContains } from "../../lib/address/range.ts";
import { usesLayer2 } from "../../lib/model/bgp/rules.ts";
import type { InterfaceRoute, SpeakerInterface } from "../../lib/model/speaker-interface.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { listNodesWithSpeakers, type Snapshot } from "../cluster/snapshot.ts";
import { shellQuote } from "../output/text.ts";
import { type Link, skippedLink } from "./explanation.ts";
import { announcingHolder } from "./holder.ts";

const LABEL = "Return route";
const DEFAULT_ROUTES = { 4: "0.0.0.0/0", 6: "::/0" } as const;
const USUAL_PREFIX_LENGTHS = { 4: 24, 6: 64 } as const;

/** The holder's routes in the address's IP family. */
interface ReturnPath {
  readonly ip: Ip;
  readonly node: string;
  readonly announcing: SpeakerInterface;
  /** The routes into the announcing interface's segment, except those to other nodes' pods. */
  readonly routes: readonly InterfaceRoute[];
  /** The name of an interface with a default route, if there is one. */
  readonly defaultInterface: string | undefined;
}

/** Returns one check, or none if no running speaker announces the address in layer 2. */
export function returnRouteLinks(snapshot: Snapshot, vip: VirtualIP): readonly Link[] {
  if (!usesLayer2(vip)) return [];
  const parsed = parseIp(vip.address);
  const record = announcingHolder(vip);
  const holder = listNodesWithSpeakers(snapshot).find(({ name }) => name === record?.node);
  if (!parsed.ok || holder?.speaker === undefined || holder.speaker.expired) return [];
  const { interfaces } = holder.speaker;
  const announcing = interfaces.find(({ name }) => name === record?.interface);
  if (announcing === undefined) return [];
  if (announcing.routes === undefined)
    return [skippedLink(LABEL, `the speaker on ${holder.name} is too old to report its routes`)];
  const ip = parsed.value;
  const nodeAddresses = listNodeAddresses(snapshot);
  const routes = interfaces
    // Another interface in the address's subnet is on the same segment, so replies may use it too.
    .filter((iface) => iface === announcing || iface.subnets.some((subnet) => contains(subnet, ip)))
    .flatMap((iface) => iface.routes ?? [])
    .filter(({ to, via = "" }) => to.includes(":") === (ip.family === 6) && !nodeAddresses.has(via));
  const defaultInterface = interfaces.find((iface) => iface.routes?.some(({ to }) => to === DEFAULT_ROUTES[ip.family]));
  return [checkPath({ ip, node: holder.name, announcing, routes, defaultInterface: defaultInterface?.name })];
}

function checkPath(path: ReturnPath): Link {
  const { ip, node, announcing, routes, defaultInterface } = path;
  if (routes.some(({ to }) => to === DEFAULT_ROUTES[ip.family]))
    return {
      what: LABEL,
      state: "ok",
      lines: [`the routing table of ${node} has a default route on the network of ${announcing.name}`],
    };
  if (routes.length === 0) {
    const outcome = defaultInterface === undefined ? "cannot be sent" : `leave through ${defaultInterface}`;
    const line = `${node} has no IPv${ip.family} route through ${announcing.name}, so replies to clients ${outcome}`;
    return { what: LABEL, state: "open", lines: [line], wayOut: onLinkRemedy(path) };
  }
  const networks = [...new Set(routes.map(({ to }) => to))].join(", ");
  const lines = [`the routing table of ${node} has a route through ${announcing.name} to ${networks}`];
  if (defaultInterface === undefined) return { what: LABEL, state: "ok", lines };
  lines.push(`replies to other clients leave through ${defaultInterface}, unless policy routing redirects them`);
  // A route that no address of the interface implies shows that the administrator has set up the return path.
  const hasStaticRoute = routes.some(
    ({ to, via }) => via !== undefined || (contains(to, ip) && !announcing.subnets.includes(to)),
  );
  if (hasStaticRoute) return { what: LABEL, state: "ok", lines };
  const remedies = [...(routes.some(({ to }) => contains(to, ip)) ? [] : [onLinkRemedy(path)]), routerRemedy(path)];
  return { what: LABEL, state: "open", lines, wayOut: remedies.join(". ") };
}

/** The node has no address in the clients' subnet, so the prefix length is a guess. */
function onLinkRemedy({ ip, announcing }: ReturnPath): string {
  const prefixLength = USUAL_PREFIX_LENGTHS[ip.family];
  const { family, first } = cidrRange({ address: ip, prefixLength });
  const subnet = `${formatIp({ family, value: first })}/${prefixLength}`;
  return (
    `If clients on ${announcing.name} time out, add a route to their subnet on every node, and persist it. ` +
    `For a /${prefixLength}, run: ip route add ${subnet} dev ${shellQuote(announcing.name)}`
  );
}

function routerRemedy({ ip, announcing }: ReturnPath): string {
  return (
    `If clients behind a router time out on ${formatIp(ip)}, use policy routing (see "Return routes" in docs/networks.md), ` +
    `or run on every node, and persist: ip route add CLIENT_SUBNET via ROUTER dev ${shellQuote(announcing.name)}`
  );
}

function contains(cidr: string, ip: Ip): boolean {
  const parsed = parseCidr(cidr);
  return parsed.ok && rangeContains(cidrRange(parsed.value), ip);
}

/** A route whose next hop is one of these addresses leads to pods, not to clients. */
function listNodeAddresses({ nodes, speakers }: Snapshot): ReadonlySet<string> {
  const interfaces = speakers.flatMap(({ nodeInfo }) => nodeInfo.interfaces);
  const addresses = [
    ...nodes.flatMap((node) => node.addresses.map(({ address }) => address)),
    ...interfaces.flatMap((iface) => [...iface.addresses, iface.linkLocal]),
  ];
  return new Set(addresses.filter((address) => address !== ""));
}
