/** Loads the recorded rtnetlink messages in fixtures/ as inputs for the link state. */
import { readFileSync } from "node:fs";
import { type LinksInput, type LinksState, stepLinks } from "../../../speaker/sockets/link-state.ts";
import { parseNetlink } from "../../../speaker/sockets/netlink.ts";

/** The kernel's recorded datagrams, one per line. */
export function datagrams(name: string): Uint8Array[] {
  const text = readFileSync(new URL(`./fixtures/${name}.hex`, import.meta.url), "utf8");
  return text
    .split("\n")
    .filter((line) => line !== "" && !line.startsWith("#"))
    .map((line) => Uint8Array.from(Buffer.from(line, "hex")));
}

export function messages(name: string): LinksInput[] {
  return datagrams(name).flatMap((bytes) => {
    const parsed = parseNetlink(bytes);
    if (!parsed.ok) throw new Error(parsed.reason);
    return [...parsed.value];
  });
}

export function replay(state: LinksState, inputs: readonly LinksInput[]) {
  const effects: object[] = [];
  let now = state;
  for (const input of inputs) {
    const step = stepLinks(now, input);
    now = step.state;
    effects.push(...step.effects);
  }
  return { state: now, effects };
}
