/**
 * `kubectl berth explain ADDRESS`: which Services use an address, and which node (its holder) announces it. A `vip` is
 * the VirtualIP object that records an assigned address.
 *
 * The result is a chain of checks, each called a link. A link has a label (`what`), a state and possibly a remedy
 * (`wayOut`). The state "open" means a warning or information.
 */

import { type Owner, ownerOf } from "../../controller/allocation/allocations.ts";
import { poolOf } from "../../controller/allocation/allocator.ts";
import { findReservedAddress } from "../../controller/pools/pools.ts";
import { formatIp, type Ip } from "../../lib/address/ip.ts";
import { serviceKey } from "../../lib/model/service.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import type { Snapshot } from "../snapshot.ts";
import { buildChain, type Chain, type Link } from "./chain.ts";
import { checkHolder } from "./holder.ts";
import { controllerLink, outsidePoolOrReservedLink } from "./service.ts";

export function explainAddress(snapshot: Snapshot, ip: Ip): Chain {
  // The controller's allocation state (the pools, and which addresses are in use), rebuilt from the cluster's objects.
  const { allocations } = snapshot.context;
  const owner = ownerOf(allocations, ip);
  // Warns if an assigned address is no longer in its pool, or if the cluster itself uses it, as a ClusterIP for
  // example.
  const warning = owner.type === "vip" ? outsidePoolOrReservedLink(snapshot, owner.vip) : undefined;
  const links = [warning ?? poolLink(snapshot, ip), controllerLink(snapshot), usageLink(owner)];
  const subject = `Address ${formatIp(ip)}`;
  if (owner.type !== "vip")
    return buildChain(subject, links, "A Service can request this address with the berth.dev/ips annotation");
  const serviceKeys = owner.vip.services.map(serviceKey);
  const defaultConclusion =
    serviceKeys.length === 0
      ? "The address is being released"
      : `See also: kubectl berth explain svc/${serviceKeys[0]}`;
  return buildChain(
    subject,
    [...links, ...(serviceKeys.length === 0 ? [] : [checkHolder(snapshot, owner.vip)])],
    defaultConclusion,
  );
}

function poolLink({ context }: Snapshot, ip: Ip): Link {
  const label = "Pool";
  const pool = poolOf(context.allocations.allocator, ip);
  if (pool === undefined) {
    const remedy = `${formatIp(ip)} is not in any IPPool. Add it to one if it is unused on your network`;
    return { what: label, state: "broken", lines: ["not in any IPPool"], wayOut: remedy };
  }
  const reserved = findReservedAddress(pool, ip);
  if (reserved === undefined) return { what: label, state: "ok", lines: [pool.name] };
  const remedy = `${formatIp(ip)} is ${reserved.description}, so it cannot be assigned to a Service`;
  return { what: label, state: "broken", lines: [`${pool.name} (reserved address)`], wayOut: remedy };
}

function usageLink(owner: Owner): Link {
  const label = "Used by";
  switch (owner.type) {
    case "nobody":
      return { what: label, state: "open", lines: ["<none>"] };
    // Assigned to a Service whose VirtualIP is still being created.
    case "creating":
      return { what: label, state: "open", lines: [owner.key] };
    // There is no VirtualIP, but a Service's status lists the address.
    case "claim":
      return { what: label, state: "open", lines: [`${owner.claim.key} (only in the Service status)`] };
    case "vip": {
      // A quarantined address is withheld from Services for a time, because a host outside the cluster uses it.
      const { quarantine, services } = owner.vip;
      if (quarantine === undefined) return { what: label, state: "ok", lines: services.map(serviceKey) };
      const remedy = `The host with MAC ${quarantine.mac} uses this address, so it is quarantined until ${quarantine.until}. Change that host's address`;
      return { what: label, state: "broken", lines: ["a host outside the cluster"], wayOut: remedy };
    }
    default:
      return assertNever(owner);
  }
}
