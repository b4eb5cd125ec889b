/** What the commands say, as text. */
import { type Status, useText } from "../../controller/view/status.ts";
import type { Finding } from "../doctor/checks.ts";
import type { Chain, Link } from "../explain/chain.ts";
import { bar, plain, table } from "./text.ts";

/** Colours a text, or leaves it as it is where there is no terminal. */
export type Paint = (colour: "green" | "yellow" | "red" | "bold", text: string) => string;

const MARKS = {
  ok: ["green", "✓"],
  open: ["yellow", "•"],
  broken: ["red", "✗"],
} as const;

export function chainText({ subject, links, conclusion }: Chain, paint: Paint): string {
  const width = Math.max(...links.map((link) => link.what.length));
  const linkText = ({ what, state, lines }: Link): string => {
    const [colour, mark] = MARKS[state];
    const indent = " ".repeat(width + 6);
    return `  ${paint(colour, mark)} ${what.padEnd(width)}  ${lines.map(plain).join(`\n${indent}`)}`;
  };
  return [paint("bold", plain(subject)), ...links.map(linkText), "", `→ ${plain(conclusion)}`].join("\n");
}

export function findingsText(findings: readonly Finding[], paint: Paint): string {
  const lines = findings.map(({ isGood, message }) => {
    const [colour, mark] = MARKS[isGood ? "ok" : "broken"];
    return `${paint(colour, mark)} ${plain(message)}`;
  });
  return lines.join("\n");
}

export function statusText({ problems, pools, addresses, nodes }: Status, isWide: boolean, paint: Paint): string {
  const told = problems.map((one) => `${paint("red", "✗")} ${plain(one)}`);
  const poolRows = pools.flatMap(({ name, use, addresses: ranges }) =>
    use.length === 0
      ? [[name, "", "no usable addresses", ranges]]
      : use.map((one, at) => [at === 0 ? name : "", bar(one.share), useText(one), at === 0 ? ranges : ""]),
  );
  const addressRows = addresses.map((one) => [
    one.address,
    one.services || "<none>",
    one.node || "<none>",
    one.interface,
    one.since,
    ...(isWide ? [one.mac, one.pool, one.reason] : []),
  ]);
  const nodeRows = nodes.map(({ name, speaker, holds, notes }) => [name, speaker, String(holds), notes.join(", ")]);
  const wide = isWide ? ["MAC", "POOL", "REASON"] : [];
  const parts = [
    told.length === 0 ? [`${paint("green", "✓")} No problems found`] : told,
    table(["POOL", "", "IN USE", "ADDRESSES"], poolRows),
    table(["ADDRESS", "SERVICE", "NODE", "INTERFACE", "SINCE", ...wide], addressRows),
    table(["NODE", "SPEAKER", "ADDRESSES", ""], nodeRows),
  ];
  return parts
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join("\n"))
    .join("\n\n");
}
