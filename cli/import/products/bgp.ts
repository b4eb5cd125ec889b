/**
 * Adds notes to the import's report for pools and settings that use BGP, for the products whose BGP settings the import does not convert. A note is
 * printed after its subject, such as "IPPool main". A general note has the subject "".
 */
import { addNote, type Report } from "../input/report.ts";

export function noteBgpPool(report: Report, noteSubject: string, product: string): void {
  const text = `${product} announces this pool's addresses over BGP. The import does not convert ${product}'s BGP settings, so Berth announces them only if a node has an interface in their subnet. To use BGP, add spec.bgp: {} to the IPPool and create a BGPPeer (see docs/bgp.md)`;
  addNote(report, noteSubject, text);
}

/** Lists only the names, because BGP peer settings can contain passwords. */
export function noteBgpSettings(report: Report, product: string, names: readonly string[]): void {
  if (names.length === 0) return;
  const text = `Not imported, because the import does not convert ${product}'s BGP settings: ${names.join(", ")}. Keep a copy if you uninstall ${product}`;
  addNote(report, "", text);
}
