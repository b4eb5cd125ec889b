/**
 * Malformed rtnetlink messages must not crash the worker. They are generated from a seed
 * (test/speaker/layer2/packet/fuzz.ts).
 */
import { readdirSync } from "node:fs";
import { expect } from "@jest/globals";
import { usableInterfaces } from "../../../speaker/layer2/candidates/interfaces.ts";
import { createLinks, type LinksInput, listLinks, stepLinks } from "../../../speaker/sockets/link-state.ts";
import { parseNetlink } from "../../../speaker/sockets/netlink.ts";
import { longTest } from "../../long-test.ts";
import { toHex } from "../layer2/packet/fixtures.ts";
import { decodeTwice, FuzzRandom, mutateBytes, RUNS, SEED } from "../layer2/packet/fuzz.ts";
import { datagrams } from "./recorded.ts";

const names = ["", "guest/"].flatMap((directory) =>
  readdirSync(new URL(`./fixtures/${directory}`, import.meta.url))
    .filter((name) => name.endsWith(".hex"))
    .map((name) => `${directory}${name.slice(0, -4)}`),
);
// Use one message per input. Otherwise most flipped bits would land in bytes that are never read.
const messages = names.flatMap(datagrams).flatMap((datagram) => {
  const view = new DataView(datagram.buffer, datagram.byteOffset, datagram.byteLength);
  const one: Uint8Array[] = [];
  for (let at = 0; at < datagram.length; at += (view.getUint32(at, true) + 3) & ~3)
    one.push(datagram.slice(at, at + view.getUint32(at, true)));
  return one;
});
const REASONS = ["netlink-short", "netlink-length", "netlink-attribute"];

longTest("a mutated message is rejected with a reason or read within bounds, and the link list stays valid", () => {
  const random = new FuzzRandom(SEED);
  let [state, refused, read] = [createLinks(), 0, 0];
  for (let run = 0; run < RUNS; run++) {
    const input = mutateBytes(random, messages);
    try {
      const [one, other] = decodeTwice(input, ({ bytes, at, end }) => parseNetlink(bytes.subarray(at, end)));
      if (JSON.stringify(one) !== JSON.stringify(other)) throw new Error("read beyond its end");
      if (!one.ok && !REASONS.includes(one.reason)) throw new Error(one.reason);
      one.ok ? read++ : refused++;
      // Like the worker, request a new dump after an unreadable message.
      const inputs: readonly LinksInput[] = one.ok ? one.value : [{ type: "resync" }];
      for (const message of inputs) state = stepLinks(state, message).state;
      if (run % 500 === 0) state = createLinks();
      usableInterfaces(listLinks({ ...state, phase: "settled", dump: 1 }) ?? []);
    } catch (thrown) {
      throw new Error(`seed ${SEED}, run ${run}, input ${toHex(input)}`, { cause: thrown });
    }
  }
  expect(Math.min(refused, read)).toBeGreaterThan(RUNS / 20);
});
