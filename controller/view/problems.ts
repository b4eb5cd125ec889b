/** Groups what is wrong in the cluster by cause, for `kubectl berth status`, `doctor` and the web UI. */

import { parseUnreachable } from "../../lib/model/messages.ts";
import { usedByText, type VirtualIP } from "../../lib/model/virtual-ip.ts";

export interface Problem {
  /** The cause and its remedy. */
  readonly message: string;
  readonly affected: readonly Affected[];
}

export interface Affected {
  /** "" if the problem is not about one address, for example because the Service has none. */
  readonly address: string;
  /** Comma-separated `namespace/name`; "" for an address without a Service. */
  readonly services: string;
}

export function clusterProblem(message: string): Problem {
  return { message, affected: [] };
}

export function serviceProblem(service: string, message: string): Problem {
  return { message, affected: [{ address: "", services: service }] };
}

/** Takes the address out of the message, so that addresses with the same cause get equal messages. */
export function addressProblem({ address, services }: VirtualIP, message: string): Problem {
  // Only the first mention is replaced, because a later one may be part of a command.
  const mention = new RegExp(`(?<= |^)${address.replaceAll(".", "\\.")}(?=[.:,]?(?: |$))`);
  const general =
    parseUnreachable(message, address) ??
    message.replace(mention, (_, offset) => (offset === 0 ? "The address" : "the address"));
  return { message: general, affected: [{ address, services: usedByText(services) }] };
}

/** Merges problems with the same message, in the order of their first appearance. */
export function mergeProblems(problems: readonly Problem[]): readonly Problem[] {
  return [...Map.groupBy(problems, ({ message }) => message)].map(([message, group]) => {
    const byText = new Map(group.flatMap(({ affected }) => affected).map((entry) => [formatAffected(entry), entry]));
    return { message, affected: [...byText.values()] };
  });
}

/** Such as "10.0.0.10 (default/web)", or "default/web" without an address. */
export function formatAffected({ address, services }: Affected): string {
  return address !== "" && services !== "" ? `${address} (${services})` : address || services;
}

/** The problem as one line that names everything affected. */
export function formatProblem({ message, affected }: Problem): string {
  return affected.length === 0 ? message : `${affected.map(formatAffected).join(", ")}: ${message}`;
}
