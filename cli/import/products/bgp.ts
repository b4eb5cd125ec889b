/** What is told of pools that another load balancer announces over BGP. */
import { type Report, tell } from "../input/report.ts";

const KEPT = "Berth does not support BGP, so it announces them only if a node has an interface in their subnet";

export function tellRouted(report: Report, about: string, product: string): void {
  const text = `${product} announces this pool's addresses over BGP. ${KEPT}. Keep Services that need BGP on ${product}`;
  tell(report, about, text);
}

/** Names alone: peers have passwords. */
export function tellPeering(report: Report, product: string, names: readonly string[]): void {
  if (names.length === 0) return;
  const text = `Not imported, because Berth does not support BGP: ${names.join(", ")}. Keep a copy if you uninstall ${product}`;
  tell(report, "", text);
}
