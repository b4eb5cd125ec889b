/**
 * Works out which of the Services that currently share an address can continue to share it. Berth lets Services share
 * an address only if they have the same sharing key.
 */
import { commonPort, describeIncompatibility } from "../../../controller/ipam/rules/sharing.ts";
import { formatIp, type Ip } from "../../../lib/address/ip.ts";
import { addNote, type Report } from "../input/report.ts";
import { markAddressLost, type ServiceMigration, type ServiceRules } from "./migration.ts";

/**
 * Gives a sharing key to Services that share an address but have no key yet. Returns the addresses shared across
 * namespaces.
 */
export function resolveSharing(
  report: Report,
  migrations: readonly ServiceMigration[],
  serviceRules: ServiceRules,
): readonly Ip[] {
  return groupBySharedAddress(migrations).flatMap(([ip, users]) => {
    // If Berth reads the other load balancer's sharing annotations, all users keep the address without changes.
    const sharers = serviceRules.hasCompatibleAnnotations ? users : selectSharers(report, ip, users);
    return new Set(sharers.map(({ service }) => service.meta.namespace)).size > 1 ? [ip] : [];
  });
}

/** Returns each address that several Services use, together with those Services. */
function groupBySharedAddress(
  migrations: readonly ServiceMigration[],
): readonly (readonly [Ip, readonly ServiceMigration[]])[] {
  const users = new Map<string, [Ip, ServiceMigration[]]>();
  for (const migration of migrations) {
    for (const ip of migration.keptAddresses) {
      const entry = users.get(formatIp(ip)) ?? [ip, []];
      entry[1].push(migration);
      users.set(formatIp(ip), entry);
    }
  }
  return [...users.values()].filter(([, sharers]) => sharers.length > 1);
}

/**
 * Returns the Services that keep the address. `users` is ordered oldest first, and the oldest always keeps it. Each
 * later Service keeps it too if it is compatible with all those accepted so far.
 */
function selectSharers(report: Report, ip: Ip, users: readonly ServiceMigration[]): readonly ServiceMigration[] {
  const key = users.find(({ sharingKey }) => sharingKey !== undefined)?.sharingKey ?? formatIp(ip);
  const sharers: ServiceMigration[] = [];
  for (const user of users) {
    const conflict = sharers
      .map((sharer) => findSharingConflict(sharer, user, key))
      .find((reason) => reason !== undefined);
    if (conflict === undefined) sharers.push(user);
    else markAddressLost(report, user, ip, conflict);
  }
  if (sharers.length < 2) return sharers;
  for (const sharer of sharers) sharer.sharingKey ??= key;
  const text =
    "Add berth.dev/sharing-key to Services that share an address before the Berth controller starts. Otherwise only one of them keeps the address";
  addNote(report, "", text);
  return sharers;
}

/** Returns why the two Services cannot share an address, or undefined if they can. */
function findSharingConflict(first: ServiceMigration, second: ServiceMigration, key: string): string | undefined {
  const port = commonPort(first.service, second.service);
  if (port !== undefined) return `${first.noteSubject} already uses port ${port.port}/${port.protocol} on that address`;
  if (describeIncompatibility(second.service, first.service) !== undefined)
    return `${first.noteSubject} has a different externalTrafficPolicy, or uses Local with a different selector`;
  const hasDifferentKey = second.sharingKey !== undefined && second.sharingKey !== key;
  return hasDifferentKey ? `${first.noteSubject} uses a different sharing key` : undefined;
}
