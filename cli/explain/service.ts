/** Why a Service has its address, or none, and why nobody answers. */

import { vipsOfService } from "../../controller/books/ledger.ts";
import { withoutPrior } from "../../controller/books/prior-status.ts";
import { ASSIGNED_CONDITION } from "../../controller/books/published.ts";
import { addressWarning } from "../../controller/plan/address-warnings.ts";
import { findSplitKeys } from "../../controller/plan/split-keys.ts";
import { otherWriterMessage } from "../../controller/rules/other-writers.ts";
import { familiesOf } from "../../controller/rules/requests.ts";
import { unreadAnnotations } from "../../controller/rules/unread-annotations.ts";
import { isLed, NO_CONTROLLER } from "../../controller/view/view.ts";
import { findCondition, isTrouble } from "../../lib/model/conditions.ts";
import { LB_CLASS } from "../../lib/model/meta.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import { listed } from "../../lib/model/text.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { serviceEndpoints } from "../../speaker/candidates/endpoints.ts";
import { isOverwritten, type Snapshot } from "../snapshot.ts";
import { type Chain, chainOf, type Link } from "./chain.ts";
import { holderLink } from "./holder.ts";
import { poolLines } from "./pools.ts";

export function explainService(snapshot: Snapshot, service: Service): Chain {
  const subject = `Service ${serviceKey(service.meta)}`;
  const kind = kindLink(service);
  if (kind.state === "broken") return chainOf(subject, [kind], "");
  const vips = vipsOfService(snapshot.world.ledger, serviceKey(service.meta));
  const links = [
    kind,
    controllerLink(snapshot),
    ...vips.flatMap((vip) => warningLink(snapshot, vip) ?? []),
    addressLink(snapshot, service),
    ...sharingLinks(snapshot, vips),
    ...(isOverwritten(snapshot, service) ? [statusLink(service)] : []),
    endpointsLink(snapshot, service),
    ...vips.map((vip) => holderLink(snapshot, vip)),
  ];
  return chainOf(subject, links, reachText(service));
}

/** Ping is not answered: `docs/troubleshooting.md` says why. */
function reachText({ ingress, ports }: Service): string {
  const ip = ingress[0]?.ip ?? "";
  const port = ports[0];
  const host = ip.includes(":") ? `[${ip}]` : ip;
  const how =
    port?.protocol === "TCP" ? `run: curl http://${host}:${port.port}` : `connect to ${host} port ${port?.port}`;
  return `No problems found. To test from a machine on the same network, ${how}`;
}

function kindLink(service: Service): Link {
  const { type, loadBalancerClass, ipFamilies, externalTrafficPolicy, meta } = service;
  const what = "Service";
  if (type !== "LoadBalancer") {
    const patch = `kubectl -n ${meta.namespace} patch svc ${meta.name} -p '{"spec":{"type":"LoadBalancer"}}'`;
    return {
      what,
      state: "broken",
      lines: [`type is ${type}`],
      wayOut: `Only Services of type LoadBalancer get an address. To change the type, run: ${patch}`,
    };
  }
  if (loadBalancerClass !== undefined && loadBalancerClass !== LB_CLASS) {
    const wayOut = `spec.loadBalancerClass cannot be changed. Recreate the Service with class ${LB_CLASS} or without a class`;
    return {
      what,
      state: "broken",
      lines: [`spec.loadBalancerClass "${loadBalancerClass}" belongs to another load balancer`],
      wayOut,
    };
  }
  const unread = unreadAnnotations(service);
  const lines = [`${ipFamilies.join(" and ")}, externalTrafficPolicy ${externalTrafficPolicy}`];
  if (unread === undefined) return { what, state: "ok", lines };
  return { what, state: "open", lines: [...lines, unread], wayOut: unread };
}

export function controllerLink(snapshot: Snapshot): Link {
  const what = "Controller";
  if (isLed(snapshot)) return { what, state: "ok", lines: ["running"] };
  const lines = ["no active controller, so addresses are not being assigned"];
  return { what, state: "broken", lines, wayOut: NO_CONTROLLER };
}

function addressLink({ world }: Snapshot, service: Service): Link {
  const what = "Address";
  const told = findCondition(withoutPrior(service.conditions), ASSIGNED_CONDITION);
  const pools = poolLines(world, service);
  if (told === undefined) {
    const lines = ["the controller has not reported a status for this Service yet", ...pools];
    return {
      what,
      state: "broken",
      lines,
      wayOut: "No address is assigned yet. If this persists, check the controller logs",
    };
  }
  if (told.status === "True" && told.reason === "Assigned") return { what, state: "ok", lines: [told.message] };
  return {
    what,
    state: told.status === "True" ? "open" : "broken",
    lines: [told.message, ...pools],
    wayOut: told.message,
  };
}

/** Set for an address that left its pool or that the cluster itself uses. */
export function warningLink({ world }: Snapshot, vip: VirtualIP): Link | undefined {
  const warning = addressWarning(vip, world);
  if (warning === undefined) return undefined;
  const stillWorks = warning.reason === "AddressOutsidePool" && !vip.conditions.some(isTrouble);
  return { what: "Pool", state: stillWorks ? "open" : "broken", lines: [warning.message], wayOut: warning.message };
}

function sharingLinks({ world }: Snapshot, vips: readonly VirtualIP[]): readonly Link[] {
  const splits = findSplitKeys(world);
  const messages = vips.flatMap(({ meta }) => splits.get(meta.name)?.message ?? []);
  return messages.map((message) => ({ what: "Sharing", state: "open", lines: [message], wayOut: message }));
}

function statusLink({ ingress, ingressWriter }: Service): Link {
  const addresses = ingress.map(({ ip, hostname }) => ip || hostname);
  const line = `"${ingressWriter}" set the address to ${listed(addresses, 8)}`;
  return { what: "Status", state: "broken", lines: [line], wayOut: otherWriterMessage(ingressWriter, true) ?? line };
}

function endpointsLink({ slices }: Snapshot, service: Service): Link {
  const what = "Endpoints";
  const { namespace, name } = service.meta;
  const own = serviceEndpoints(slices.filter((one) => one.service === serviceKey(service.meta)));
  const families = familiesOf(service);
  const lines = families.map((family) => {
    const nodes = [...own[family].ready].sort();
    return own[family].anywhere ? `IPv${family}: ready on ${listed(nodes, 8)}` : `IPv${family}: no pod is ready`;
  });
  if (families.some((family) => own[family].anywhere)) return { what, state: "ok", lines };
  const labels = Object.entries(service.selector).map(([key, value]) => `${key}=${value}`);
  const wayOut =
    labels.length === 0
      ? `The Service has no selector and no endpoints. Create an EndpointSlice for ${name}`
      : `No pod is ready. Check the pods: kubectl -n ${namespace} get pods -l ${labels.join()}`;
  return { what, state: "broken", lines, wayOut };
}
