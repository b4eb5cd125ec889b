/**
 * `kubectl berth explain` for a user who may not read the whole cluster, typically one with the view role in a
 * namespace. It relies on the Service's condition, events and endpoints, and marks the other checks as skipped.
 */

import { announcementMode, usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { findCondition, isProblemCondition } from "../../lib/model/conditions.ts";
import { asText, fields, type Json } from "../../lib/model/decode.ts";
import { serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { ServiceDetails } from "../cluster/service-details.ts";
import type { Backends } from "../cluster/snapshot.ts";
import { formatAge } from "../output/age.ts";
import { ALLOCATE_ONLY } from "./bgp.ts";
import { leaseLinks } from "./dhcp.ts";
import { buildExplanation, type Explanation, type Link, skippedLink } from "./explanation.ts";
import { announcingHolder, describeAnnouncement } from "./holder.ts";
import { buildExplanationWithTest } from "./next-steps.ts";
import { addressLink, serviceSpecLink } from "./service.ts";
import { sourceRangesLink, trafficLinks } from "./traffic.ts";

/** Each part other than the Service is undefined or empty if the user may not read it. */
export interface NamespaceView {
  readonly service: ServiceDetails;
  readonly backends: Backends | undefined;
  /** The Service's core/v1 Events. */
  readonly events: readonly Json[] | undefined;
  /** Readable with the view role only if that is bound for the whole cluster. */
  readonly vips: readonly VirtualIP[];
  readonly wallMs: number;
}

const MAX_EVENTS = 5;

export function explainFromNamespace({ service, backends, events, vips, wallMs }: NamespaceView): Explanation {
  const subject = `Service ${serviceKey(service.meta)}`;
  const specLink = serviceSpecLink(service);
  if (specLink.state === "broken") return buildExplanation(subject, [specLink], "");
  const links = [
    specLink,
    addressLink(service, []),
    ...vips.flatMap((vip) => leaseLinks(vip, wallMs)),
    events === undefined ? skippedLink("Events", "you need permission to list events") : eventsLink(events, wallMs),
    ...(backends === undefined
      ? [sourceRangesLink(service), skippedLink("Endpoints", "you need permission to list EndpointSlices")]
      : trafficLinks(backends, service)),
    ...vips.filter(usesLayer2).map((vip) => reportedHolderLink(vip, wallMs)),
    ...vips.flatMap(skippedBgpLinks),
    skippedLink(
      "Berth",
      `${vips.length === 0 ? "the announcement, " : ""}pools, controller, speakers and return route. You need the ClusterRole berth-diagnose`,
    ),
  ];
  const address = service.ingress[0]?.ip;
  const vip = vips.find((other) => other.address === address);
  const holder = vip && announcingHolder(vip);
  const entry = {
    ...(vip && { mode: announcementMode(vip) }),
    ...(holder && { holder: { node: holder.node, mac: holder.mac, ip: undefined } }),
  };
  return buildExplanationWithTest(subject, links, service, address ? { address, ...entry } : undefined);
}

/** Shows the latest event of each reason, oldest first. Events outlive their cause, so they never break the chain. */
function eventsLink(rawEvents: readonly Json[], wallMs: number): Link {
  const events = rawEvents.map(fields).map(({ type, reason, message, series, lastTimestamp, eventTime }) => ({
    isWarning: type === "Warning",
    reason: asText(reason) ?? "",
    message: asText(message) ?? "",
    time: asText(fields(series)["lastObservedTime"] ?? lastTimestamp ?? eventTime) ?? "",
  }));
  const byTime = events.toSorted((left, right) => Date.parse(left.time) - Date.parse(right.time));
  const latest = byTime
    .filter((event) => event === byTime.findLast(({ reason }) => reason === event.reason))
    .slice(-MAX_EVENTS);
  const lines = latest.map(
    ({ isWarning, reason, message, time }) =>
      `${formatAge(time, wallMs)} ago, ${isWarning ? "Warning " : ""}${reason}: ${message}`,
  );
  const link: Link = { what: "Events", state: "open", lines: lines.length === 0 ? ["<none>"] : lines };
  const warning = latest.findLast(({ isWarning }) => isWarning);
  if (warning === undefined) return link;
  return {
    ...link,
    wayOut: `The latest warning, from ${formatAge(warning.time, wallMs)} ago, may still apply: ${warning.message}`,
  };
}

function skippedBgpLinks(vip: VirtualIP): readonly Link[] {
  const mode = announcementMode(vip);
  if (mode === "layer2") return [];
  return [skippedLink("BGP", mode === "external" ? ALLOCATE_ONLY : `which nodes announce ${vip.address}`)];
}

/** Without the speakers' Leases, there is no telling whether the VirtualIP's status is current. */
function reportedHolderLink(vip: VirtualIP, wallMs: number): Link {
  const problems = vip.conditions.filter(isProblemCondition).map(({ message }) => message);
  const lines = [...problems, `last report: ${describeAnnouncement(vip, wallMs)}`];
  if (problems.length > 0 || !announcingHolder(vip)) return { what: vip.address, state: "broken", lines };
  const announced = findCondition(vip.conditions, "Announced");
  return {
    what: vip.address,
    state: "open",
    lines,
    ...(announced?.status === "Unknown" && { wayOut: announced.message }),
  };
}
