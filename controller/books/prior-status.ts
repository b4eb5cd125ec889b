/**
 * What stood in the status of a Service before Berth had to do with it: addresses that another load balancer gave. They stay, and are
 * taken over as soon as a pool has them. A Service that waits is marked by Berth's condition, whose message notes them at its end;
 * what comes into the status after that mark is nobody's gift, and is undone: taken over, it would go round the pool's rules and the quota.
 */
import type { Ip } from "../../lib/address/ip.ts";
import { type DesiredCondition, findCondition } from "../../lib/model/conditions.ts";
import type { Condition } from "../../lib/model/meta.ts";
import type { Ingress, Service } from "../../lib/model/service.ts";
import { byteLength, MESSAGE_MAX_BYTES } from "../../lib/model/text.ts";
import { ASSIGNED_CONDITION, listedIps, publishedIps, withPublished } from "./published.ts";

/** k3s writes an address of every node there. Where this does not name them all, nothing is taken away: not each could be told from what came later. */
const MAX_NOTE_BYTES = 2_048;
/** What is told beside the note; it is never cut off for a long text. */
export const MAX_PROBLEM_BYTES = MESSAGE_MAX_BYTES - MAX_NOTE_BYTES;
const MANY = "many";
/** At the end of the message, as `noteText` writes it. */
const NOTE_PATTERN = / \(before: ([^()]+)\)$/;

/** The entries of the status that are older than Berth's mark; all of them while there is none. */
export function priorEntries(service: Service): readonly Ingress[] {
  const condition = findCondition(service.conditions, ASSIGNED_CONDITION);
  if (condition === undefined) return service.ingress;
  // What Berth publishes takes the place of everything else. A record that somebody has made unreadable says nothing.
  if (condition.status === "True") return publishedIps(service).length === 0 ? service.ingress : [];
  const noted = NOTE_PATTERN.exec(condition.message)?.[1];
  if (noted === undefined) return [];
  if (noted === MANY) return service.ingress;
  const notedNames = noted.split(", ");
  return service.ingress.filter((entry) => notedNames.includes(ipOrHostname(entry)));
}

/** The addresses among them. */
export function priorIps(service: Service): readonly Ip[] {
  return listedIps(priorEntries(service));
}

/** What the Service has, or had before Berth: not what somebody has written into its status since. */
export function publishedAndPriorIps(service: Service): readonly Ip[] {
  return withPublished(service, priorIps(service));
}

/** What is told to a Service without an address of Berth's, with the note of what is left in its status. */
export function withPriorNote(claim: DesiredCondition, remaining: readonly Ingress[]): DesiredCondition {
  if (remaining.length === 0) return claim;
  const note = formatNote(remaining.map(ipOrHostname).join(", "));
  return { ...claim, message: `${claim.message}${byteLength(note) > MAX_NOTE_BYTES ? formatNote(MANY) : note}` };
}

/** The conditions as they are told, without the note. */
export function withoutPriorNote(conditions: readonly Condition[]): readonly Condition[] {
  return conditions.map((condition) =>
    condition.type === ASSIGNED_CONDITION
      ? { ...condition, message: condition.message.replace(NOTE_PATTERN, "") }
      : condition,
  );
}

function formatNote(names: string): string {
  return ` (before: ${names})`;
}

function ipOrHostname({ ip, hostname }: Ingress): string {
  return ip === "" ? hostname : ip;
}
