/** The frame worker under a flood of malformed and forged frames; see frame-worker.e2e.ts. Needs root. */
import { afterAll, beforeAll, expect, jest, test } from "@jest/globals";
import { LOG_INTERVAL_MS } from "../../../speaker/layer2/io/drop-log.ts";
import {
  OTHER_ADDRESS_REPORT_LIMITS,
  OWN_ADDRESS_REPORT_LIMITS,
} from "../../../speaker/layer2/worker/report-limiter.ts";
import { medianOf } from "../../bench/figures.ts";
import { ensurePackages } from "../../lab/toolchain/packages.ts";
import type { AgentMessage } from "./agent.ts";
import {
  attempt,
  buildNamespaces,
  CLIENT_NS,
  FLOOD_NS,
  interfaceIndex,
  NamespaceProcess,
  NODE_MAC,
  NODE_NS,
  plugFlooder,
  removeNamespaces,
  sleep,
} from "./namespaces.ts";
import { VIP4, VIP6 } from "./request-frames.ts";

const FLOOD_MS = 3000;
/** If the main thread is never delayed by more than this, the machine also has a CPU free for the worker. */
const STEADY_MS = 50;
const WINDOW_MS = 200;
const SEED = process.env["BERTH_FUZZ_SEED"] ?? "1";
/** The drop reasons of frames that pass both the bridge (br_netfilter drops some) and the kernel's filter. */
const REASONS = [
  "nd-checksum",
  "nd-hop-limit",
  "nd-code",
  "nd-option-length",
  "arp-short",
  "unknown-address",
  "not-held-here",
  "heard-not-told",
  "mld-query",
  "mld-checksum",
];
let agent: NamespaceProcess<AgentMessage>;

jest.setTimeout(60_000);
beforeAll(() => ensurePackages(console.log), 600_000);
beforeAll(async () => {
  buildNamespaces();
  plugFlooder();
  agent = new NamespaceProcess(NODE_NS, "test/speaker/network/agent.ts", [], true);
  await agent.waitFor((m) => m.type === "links");
  const listened = Array.from({ length: 250 }, (_, i) => `203.0.113.${i}`);
  agent.send(JSON.stringify({ type: "listen", interfaces: ["eth0"], addresses: listened }));
  const entries = [VIP4, VIP6].map((address) => ({ address, interface: "eth0" }));
  agent.send(JSON.stringify({ type: "table", generation: 1, entries }));
  await agent.waitFor((m) => m.type === "applied");
});
afterAll(async () => {
  await agent?.end();
  removeNamespaces();
});

/** Counts replies with the node's MAC. The flood contains requests too, but their replies go to the flooder. */
const answered = (count: number) =>
  attempt(`ip netns exec ${CLIENT_NS} arping -c ${count} -W 0.2 -w 20 -i eth0 ${VIP4}`).split(`from ${NODE_MAC}`)
    .length - 1;
/** Resumes a fenced worker, as the speaker does after reading its records. */
function resume(from: number): void {
  for (const m of agent.messages.slice(from))
    if (m.type === "fenced") agent.send(JSON.stringify({ type: "resume", fence: m.fence }));
}
/** A stalled worker fences itself and misses some requests, but must recover soon. */
async function answersAll(from: number): Promise<boolean> {
  for (let tries = 0; tries < 20; tries++) {
    resume(from);
    await sleep(100);
    if (answered(3) >= 3) return true;
  }
  return false;
}
const ticks = async () => {
  const from = agent.messages.length;
  agent.send(JSON.stringify({ ticks: true }));
  const counted = await agent.waitFor((m) => m.type === "ticks", from);
  if (counted.type !== "ticks") throw new Error("no ticks");
  return counted;
};
/**
 * Floods through one of the flooder's interfaces. Returns the number of frames sent, the median share of the main
 * thread's timer ticks that fired per window, and their maximum delay.
 */
async function flooded(through: string) {
  const args = [String(interfaceIndex(FLOOD_NS, through)), NODE_MAC, SEED, String(FLOOD_MS)];
  await ticks();
  const flooder = new NamespaceProcess<{ readonly sent: number }>(FLOOD_NS, "test/speaker/network/flooder.ts", args);
  await flooder.waitFor((m) => m.sent === 0);
  const starting = await ticks();
  const windows: { readonly share: number; readonly lateMs: number }[] = [];
  while (flooder.messages.length < 2) {
    await sleep(WINDOW_MS);
    windows.push(await ticks());
  }
  const sent = flooder.messages[1]?.sent ?? 0;
  await flooder.end();
  return {
    sent,
    share: medianOf(windows, ({ share }) => share),
    lateMs: Math.max(...[starting, ...windows].map((one) => one.lateMs)),
  };
}
/** How often each address was reported to the main thread. */
const reportCounts = (from: number, type: "heard" | "announced") => {
  const addresses = agent.messages
    .slice(from)
    .flatMap((m) => (m.type !== type ? [] : m.type === "announced" ? m.entries : [m]))
    .map((m) => m.address);
  return new Map([...Map.groupBy(addresses, (address) => address)].map(([address, all]) => [address, all.length]));
};

test("under a flood, keeps replying, keeps the main thread responsive, limits reports, counts each reason and logs once", async () => {
  expect(await answersAll(0)).toBe(true);
  // Baseline: flood the loopback interface, to measure the CPU that the flooder and other processes use.
  const beside = await flooded("lo");
  const from = agent.messages.length;
  const began = Date.now();
  const main = await flooded("eth0");
  const seconds = (Date.now() - began) / 1000;
  expect(main.sent).toBeGreaterThan(10_000);

  expect(await answersAll(from)).toBe(true);
  expect(attempt(`ip netns exec ${CLIENT_NS} ndisc6 -1 -r 3 -w 1000 ${VIP6} eth0`).toLowerCase()).toContain(NODE_MAC);
  // The main thread's timer kept up with the baseline, and it signalled to the worker in time.
  expect(main.share).toBeGreaterThan(beside.share / 2);
  const stops = agent.messages.slice(from).filter((m) => m.type === "fenced" || m.type === "failed");
  expect(stops.filter((m) => m.type === "failed" || m.reason === "main-silent")).toEqual([]);
  if (main.lateMs < STEADY_MS) expect(stops).toEqual([]);

  // The rate limit has one window per second, and the flood may overlap one more at each end.
  const windows = Math.ceil(seconds) + 2;
  const [heard, announced] = [reportCounts(from, "heard"), reportCounts(from, "announced")];
  expect([...heard.keys()].sort()).toEqual([VIP4, VIP6]);
  expect(Math.max(...heard.values())).toBeLessThanOrEqual(windows * OWN_ADDRESS_REPORT_LIMITS.perAddress);
  expect(announced.get("203.0.113.7")).toBeGreaterThan(0);
  expect(Math.max(...announced.values())).toBeLessThanOrEqual(windows * OTHER_ADDRESS_REPORT_LIMITS.perAddress);

  // Valid requests in the flood get replies too, if they fit into the queue.
  await agent.waitFor(
    (m) =>
      m.type === "counters" &&
      (m.counters["replies-sent"] ?? 0) > 100 &&
      REASONS.every((reason) => (m.counters[reason] ?? 0) > 0),
    from,
    25_000,
  );
  await agent.waitFor((m) => m.type === "logged", from);
  const logged = agent.messages.slice(from).filter((m) => m.type === "logged");
  expect(logged).toHaveLength(1);
  expect(Date.now() - began < LOG_INTERVAL_MS).toBe(true);
  expect(logged[0]).toMatchObject({
    fields: { frames: { "nd-checksum": expect.any(Number) }, lastSender: { "nd-checksum": expect.any(String) } },
  });
});
