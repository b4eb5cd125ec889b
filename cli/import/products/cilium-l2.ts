/**
 * Reads CiliumL2AnnouncementPolicies. A policy selects Services and not pools, so it counts for every pool that could
 * have one of its Services.
 */

import type { LabelSelector } from "../../../lib/model/selector.ts";
import type { FieldReader } from "../input/field-reader.ts";
import type { Advertisement } from "../pools/advertisements.ts";
import { regexToGlobs } from "../pools/interface-globs.ts";
import { areDisjoint, coversSelector, readSelectors } from "../pools/selectors.ts";

const FIELDS = ["nodeSelector", "serviceSelector", "interfaces", "loadBalancerIPs", "externalIPs"];

/** Returns undefined for a policy that does not announce load balancer addresses, which is the default. */
export function readPolicy(spec: FieldReader): Advertisement | undefined {
  spec.noteUnknown(FIELDS);
  if (spec.isTrue("externalIPs")) {
    const text =
      "Berth does not announce spec.externalIPs. If Services use that field, keep this policy with loadBalancerIPs: false";
    spec.note(text);
  }
  if (!spec.isTrue("loadBalancerIPs")) {
    spec.note("Not imported, because loadBalancerIPs is not true");
    return undefined;
  }
  return {
    interfaces: readInterfaces(spec),
    nodes: readSelectors([spec.child("nodeSelector")]),
    preferred: [],
    services: readSelectors([spec.child("serviceSelector")]),
  };
}

/** Returns the policies for a pool. A policy that selects all of the pool's Services loses its Service selector. */
export function policiesFor(policies: readonly Advertisement[], poolServices: LabelSelector): readonly Advertisement[] {
  return policies
    .filter(({ services }) => !services.some((selector) => areDisjoint(selector, poolServices)))
    .map((policy) => ({
      ...policy,
      services: policy.services.filter((selector) => !coversSelector(selector, poolServices)),
    }));
}

/** Returns an empty list, which lets the subnet decide, if any expression cannot be converted or matches every name. */
function readInterfaces(spec: FieldReader): readonly string[] {
  const globs = spec.strings("interfaces").flatMap((expression) => {
    const converted = regexToGlobs(expression);
    if (converted === undefined) {
      const text = `The interfaces were not imported, because ${expression} cannot be converted to a glob. Berth announces each address on the interface whose subnet contains it. To use other interfaces, set spec.l2.interfaces`;
      spec.note(text);
    } else if (!converted.isExact) {
      const text = `The interface expression ${expression} was converted to ${converted.globs.join(", ")}, which matches more names. Check spec.l2.interfaces`;
      spec.note(text);
    }
    return converted?.globs ?? "*";
  });
  return globs.includes("*") ? [] : globs;
}
