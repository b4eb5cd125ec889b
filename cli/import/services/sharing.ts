/** Services that have one address together today, and which of them can go on sharing it. */
import { collision, commonPort } from "../../../controller/rules/sharing.ts";
import { formatIp, type Ip } from "../../../lib/address/ip.ts";
import { type Report, tell } from "../input/report.ts";
import { type Habits, lose, type Mover } from "./movers.ts";

/** Gives a key to those who share without one; returns the addresses that Services of several namespaces have. */
export function shareOut(report: Report, movers: readonly Mover[], habits: Habits): readonly Ip[] {
  return byAddress(movers).flatMap(([ip, users]) => {
    const sharers = habits.isRead ? users : joined(report, ip, users);
    return new Set(sharers.map(({ service }) => service.meta.namespace)).size > 1 ? [ip] : [];
  });
}

/** Of the addresses that several have, each with those. */
function byAddress(movers: readonly Mover[]): readonly (readonly [Ip, readonly Mover[]])[] {
  const users = new Map<string, [Ip, Mover[]]>();
  for (const mover of movers) {
    for (const ip of mover.keeps) {
      const entry = users.get(formatIp(ip)) ?? [ip, []];
      entry[1].push(mover);
      users.set(formatIp(ip), entry);
    }
  }
  return [...users.values()].filter(([, all]) => all.length > 1);
}

/** The oldest stays; each other one that gets on with all before it stays too. */
function joined(report: Report, ip: Ip, users: readonly Mover[]): readonly Mover[] {
  const key = users.find(({ sharingKey }) => sharingKey !== undefined)?.sharingKey ?? formatIp(ip);
  const sharers: Mover[] = [];
  for (const user of users) {
    const refusal = sharers.map((one) => clash(one, user, key)).find((why) => why !== undefined);
    if (refusal === undefined) sharers.push(user);
    else lose(report, user, ip, refusal);
  }
  if (sharers.length < 2) return sharers;
  for (const sharer of sharers) sharer.sharingKey ??= key;
  const text =
    "Add berth.dev/sharing-key to Services that share an address before the Berth controller starts. Otherwise only one of them keeps the address";
  tell(report, "", text);
  return sharers;
}

/** Why the two cannot have one address; undefined if they can. */
function clash(first: Mover, second: Mover, key: string): string | undefined {
  const port = commonPort(first.service, second.service);
  if (port !== undefined) return `${first.about} already uses port ${port.port}/${port.protocol} on that address`;
  if (collision(second.service, first.service) !== undefined)
    return `${first.about} has a different externalTrafficPolicy, or uses Local with a different selector`;
  const isOtherKey = second.sharingKey !== undefined && second.sharingKey !== key;
  return isOtherKey ? `${first.about} uses a different sharing key` : undefined;
}
