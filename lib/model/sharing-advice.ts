import { joinWithLimit } from "./text.ts";

const MAX_SERVICES = 4;

/**
 * Why no node may be able to announce a shared address, and the remedy.
 * @param localServices The Services with externalTrafficPolicy Local, as `namespace/name`.
 */
export function formatSharingAdvice(localServices: readonly string[]): string {
  const names = joinWithLimit(localServices, MAX_SERVICES);
  return `Several Services share the address, so one node needs a ready pod of each Local Service that has any (${names}). Run those pods on one eligible node, set externalTrafficPolicy Cluster on all the Services, or give each its own address`;
}
