import { assertNever } from "../../../lib/runtime/errors.ts";

/**
 * A rule that makes the lab's switch drop frames. `from` and `to` are host names. A frame is dropped if it enters from
 * one of `from` and would leave towards one of `to`. An omitted list matches any host.
 */
export interface Fault {
  /** Identifies the rule for removal. Several rules may share a label. */
  readonly label: string;
  readonly from?: readonly string[];
  readonly to?: readonly string[];
  /**
   * The frames to match, as an nftables expression of the bridge family, such as "arp operation request" or "ether type
   * ip6".
   */
  readonly match?: string;
  /** The percentage of matching frames to drop, 1 to 100. Defaults to 100. */
  readonly percent?: number;
}

const table = "table bridge berth_faults";

function portSet(names: readonly string[]): string {
  return `{ ${names.map((name) => `"v-${name}"`).join(", ")} }`;
}

function ruleOf(fault: Fault): string {
  const { percent = 100 } = fault;
  return [
    ...(fault.from === undefined ? [] : [`iifname ${portSet(fault.from)}`]),
    ...(fault.to === undefined ? [] : [`oifname ${portSet(fault.to)}`]),
    ...(fault.match === undefined ? [] : [fault.match]),
    ...(percent >= 100 ? [] : [`numgen random mod 100 < ${percent}`]),
    `counter drop comment "${fault.label.replaceAll('"', "")}"`,
  ].join(" ");
}

/** Renders a script for `nft`, which replaces the whole rule set in one transaction. */
export function renderFaults(faults: readonly Fault[]): string {
  const rules = faults.map((fault) => `    ${ruleOf(fault)}\n`).join("");
  const chain = `  chain forward {\n    type filter hook forward priority 0; policy accept;\n${rules}  }\n`;
  return `${table} {}\ndelete ${table}\n${table} {\n${chain}}\n`;
}

export type FaultChange =
  | { readonly kind: "add"; readonly faults: readonly Fault[] }
  | { readonly kind: "remove"; readonly label: string }
  | { readonly kind: "clear" };

/** Returns the rules after a change. Added rules replace existing ones with the same label. */
export function changeFaults(current: readonly Fault[], change: FaultChange): readonly Fault[] {
  switch (change.kind) {
    case "add": {
      const labels = new Set(change.faults.map((fault) => fault.label));
      return [...current.filter((fault) => !labels.has(fault.label)), ...change.faults];
    }
    case "remove":
      return current.filter((fault) => fault.label !== change.label);
    case "clear":
      return [];
    default:
      return assertNever(change);
  }
}

/** Drops all frames between two groups of hosts. Other hosts still reach both. */
export function partitionFaults(label: string, groupA: readonly string[], groupB: readonly string[]): Fault[] {
  return [
    { label, from: groupA, to: groupB },
    { label, from: groupB, to: groupA },
  ];
}

/** Drops frames on one host's link, in both directions. */
export function lossFaults(name: string, percent: number, match?: string): Fault[] {
  const common = { label: `loss ${name}`, percent, ...(match === undefined ? {} : { match }) };
  return [
    { ...common, from: [name] },
    { ...common, to: [name] },
  ];
}
