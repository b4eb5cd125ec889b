/** Ranges of other load balancers, in the form that an IPPool takes. */
import { formatIp } from "../../../lib/address/ip.ts";
import { cidrRange, formatRange, isUsableRange, parseCidr } from "../../../lib/address/range.ts";
import { parseRanges, type TypedRange } from "../../../lib/address/typed.ts";
import type { Json } from "../../../lib/model/decode.ts";
import { listOf, textOf } from "../input/fields.ts";
import { inside, type Place, type Report, refuse, tell } from "../input/report.ts";
import { rangeOfOne } from "./pools.ts";

/** What `10.0.0.200/24` means: all of 10.0.0.0/24, or from 10.0.0.200 to its end. */
export type HostBits = "whole-network" | "from-here";

const CIDR = /[0-9a-fA-F:.]+\/\d+/g;
/** Quotes and invisible characters that come with a text from a web page or a word processor. */
const TYPOGRAPHY = /[\u00A0\u00AD\u200B-\u200F\u2018-\u201F\u2060\uFEFF]/g;

const FILLED_IN: readonly { readonly mark: RegExp; readonly reason: string }[] = [
  {
    mark: /^ENC\[/,
    reason: "the value is encrypted with SOPS. Import the output of `sops -d`, or import from the cluster",
  },
  {
    mark: /\$\{|\$\(|\{\{|\}\}|<[^>]*>|^\$\w|%\w+%/,
    reason:
      "the value is an unresolved placeholder. Import the rendered file (`flux build kustomization`, `helm template`, `envsubst`), or import from the cluster",
  },
];

/** The ranges of one pool. What cannot be read is a problem each, and then the pool must not be written: who has an address there would lose it. */
export function readRanges(
  report: Report,
  about: string,
  at: Place,
  raw: Json | undefined,
  hostBits: HostBits = "whole-network",
): readonly TypedRange[] {
  const isList = Array.isArray(raw);
  const found = listOf(raw).flatMap((item, index) =>
    readRange(report, about, isList ? inside(at, index) : at, item, hostBits),
  );
  if (found.length === 0 && listOf(raw).length === 0) {
    refuse(report, at, "", "required value. Add addresses, or remove the pool");
  }
  return found;
}

function readRange(report: Report, about: string, at: Place, item: Json, hostBits: HostBits): readonly TypedRange[] {
  const text = textOf(item)?.replace(TYPOGRAPHY, " ");
  if (text === undefined) {
    refuse(report, at, "", "must be an address range, such as 10.0.0.200-10.0.0.220");
    return [];
  }
  const filledIn = FILLED_IN.find(({ mark }) => mark.test(text));
  if (filledIn !== undefined) {
    refuse(report, at, text, filledIn.reason);
    return [];
  }
  const read = parseRanges(text.replace(CIDR, (cidr) => withoutHostBits(report, about, cidr, hostBits)));
  if (!read.ok) {
    refuse(report, at, text, read.reason);
    return [];
  }
  for (const { range } of read.value) {
    const usable = isUsableRange(range);
    if (!usable.ok)
      refuse(report, at, text, `${usable.reason}, which cannot be assigned to Services. Remove them from the range`);
  }
  return read.value;
}

/** An IPPool refuses such a CIDR, since it is read in more than one way. */
function withoutHostBits(report: Report, about: string, text: string, hostBits: HostBits): string {
  const cidr = parseCidr(text);
  if (!cidr.ok) return text;
  const { address, prefixLength } = cidr.value;
  const network = cidrRange(cidr.value);
  if (network.first === address.value) return text;
  if (hostBits === "from-here") return formatRange({ ...network, first: address.value });
  const written = `${formatIp({ family: network.family, value: network.first })}/${prefixLength}`;
  const hint = `${text} was converted to ${written}, which is how the previous load balancer interpreted it. If ${formatIp(address)} belongs to a router or host, add excluded: [${rangeOfOne(address)}]`;
  tell(report, about, hint);
  return written;
}
