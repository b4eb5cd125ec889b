/**
 * `explain` reads API objects and opens no connection. When those show no fault, it ends with a test for the user to
 * run, which separates the pods, the announcement and the node.
 */
import type { AnnouncementMode } from "../../lib/model/bgp/rules.ts";
import { formatSelector, type PortMapping, type ServiceDetails } from "../cluster/service-details.ts";
import { buildExplanation, type Explanation, type Link, skippedLink } from "./explanation.ts";
import { groupPortLinks } from "./traffic.ts";

/** Where traffic for an address enters the cluster. The optional fields are missing if they are not known. */
export interface EntryPoint {
  readonly address: string;
  readonly mode?: AnnouncementMode;
  /** The announcing node, or for a BGP-only address one of them. */
  readonly holder?: NodeAddress & { readonly mac?: string };
  /** The holder's own IP is outside the subnets of its announcing interface, for example on a tunnel. */
  readonly isNodeIpElsewhere?: boolean;
  /** The node that would take over, or for a BGP-only address another announcing node. */
  readonly standby?: NodeAddress;
}

export interface NodeAddress {
  readonly node: string;
  /** The node's own IP in the family of the Service's address. */
  readonly ip: string | undefined;
}

/** Like `buildExplanation`, but adds a connection test if no link is broken. */
export function buildExplanationWithTest(
  subject: string,
  links: readonly Link[],
  service: ServiceDetails | undefined,
  entry: EntryPoint | undefined,
): Explanation {
  const port = service?.ports.find(({ protocol }) => protocol === "TCP") ?? service?.ports[0];
  const shown = groupPortLinks(links);
  // A label appears once for each Service and address.
  const passed = new Set(shown.map(({ what }) => what));
  for (const { what, state } of shown) if (state !== "ok") passed.delete(what);
  const summary = `No problems found in these checks: ${[...passed].join(", ")}`;
  if (
    service === undefined ||
    port === undefined ||
    entry === undefined ||
    links.some(({ state }) => state === "broken")
  )
    return buildExplanation(subject, links, summary);
  const devices = isRoutedOnly(entry) || entry.mode === "both" ? "switches, routers" : "switches";
  const unchecked = skippedLink(
    "Connection",
    `firewalls, policy routing, the CNI, ${devices}, and whether ${backendsOf(service)} listen`,
  );
  const test = `To test from a machine ${isRoutedOnly(entry) ? "behind the router" : "on the same network"}, ${connectInstruction(entry.address, port.port, port)}`;
  const explanation = buildExplanation(subject, [...links, unchecked], `${summary}. ${test}`);
  const hasWarning = links.some(({ wayOut }) => wayOut !== undefined);
  return { ...explanation, nextSteps: [...(hasWarning ? [test] : []), ...describeOutcomes(entry, service, port)] };
}

/** The endpoints of a Service without a selector, such as the API server's, need not be pods. */
function backendsOf({ selector }: ServiceDetails): string {
  return formatSelector(selector) === "" ? "the endpoints" : "the pods";
}

function describeOutcomes(entry: EntryPoint, service: ServiceDetails, port: PortMapping): readonly string[] {
  const { node = isRoutedOnly(entry) ? "an announcing node" : "the announcing node", ip = "NODE_IP" } =
    entry.holder ?? {};
  const refused = `If the connection is refused, check that ${backendsOf(service)} listen on targetPort ${port.targetPort}`;
  // The node's IP on the client's network is no substitute: in nftables mode, kube-proxy opens no NodePort on it.
  if (port.nodePort === undefined || entry.isNodeIpElsewhere) {
    return [
      refused,
      `If it times out, run ${captureInstruction(entry)}`,
      `If no packets arrive, ${announcementRemedy(entry)}`,
      `If packets arrive but get no reply, ${nodeRemedy(entry)}`,
    ];
  }
  const rangesHint =
    service.sourceRanges.length === 0 ? "" : "check the source ranges, which do not apply to it. Then ";
  return [
    refused,
    `If it times out, try the NodePort on ${node}, which does not depend on Berth. To do so, ${connectInstruction(ip, port.nodePort, port)}`,
    `If the NodePort works, ${rangesHint}${announcementRemedy(entry)}`,
    `If the NodePort fails too, ${nodeRemedy(entry)}`,
  ];
}

/** For traffic that does not reach the announcing node. Starts in lower case. */
export function announcementRemedy({ address, mode, holder }: EntryPoint): string {
  const checkRoute = `check that the router has a route to ${address}`;
  if (mode === "external")
    return `${checkRoute}. Berth only allocates the address, and another program must announce it`;
  const bgpRemedy = `${checkRoute}. If it has none, check its import policy, which Berth cannot see`;
  if (mode === "bgp") return bgpRemedy;
  const command = address.includes(":") ? `ndisc6 -m ${address} INTERFACE` : `arping -I INTERFACE ${address}`;
  const replier = holder === undefined ? "exactly one MAC" : `only ${holder.node} (MAC ${holder.mac})`;
  const layer2Remedy = `check that ${replier} replies for the address. On a machine in its network, run: ${command}`;
  if (mode === "layer2") return layer2Remedy;
  return `${layer2Remedy}. ${mode === "both" ? "For BGP" : "If the IPPool uses BGP instead"}, ${bgpRemedy}`;
}

/** For an announcing node that does not pass traffic on to the pods. Starts in lower case. */
export function nodeRemedy(entry: EntryPoint): string {
  const { address, holder, standby } = entry;
  const command = isRoutedOnly(entry) ? `drain ${holder?.node}` : `move ${address} --to ${standby?.node}`;
  const move = standby === undefined ? "" : `. To try another node, run: kubectl berth ${command}`;
  return `check that the firewall on ${holder?.node ?? "that node"} allows forwarded traffic, and check its bridges, the CNI, NetworkPolicies and its route to the client (ip route get CLIENT_IP)${move}`;
}

/** Completes "run …". With BGP, the router may send a connection to any of the announcing nodes. */
export function captureInstruction(entry: EntryPoint): string {
  const where = isRoutedOnly(entry) ? "each announcing node" : (entry.holder?.node ?? "the announcing node");
  return `on ${where}: tcpdump -ni any host ${entry.address}`;
}

/** Whether the address is known not to be announced by ARP or NDP. */
export function isRoutedOnly({ mode }: EntryPoint): boolean {
  return mode === "bgp" || mode === "external";
}

/** A reply to ping would not show that the Service works, so the test needs a port. */
function connectInstruction(ip: string, port: number, { protocol }: PortMapping): string {
  if (protocol !== "TCP") return `connect to ${ip} ${protocol} port ${port} with the application's client`;
  return `run: curl http://${ip.includes(":") ? `[${ip}]` : ip}:${port} --max-time 5`;
}
