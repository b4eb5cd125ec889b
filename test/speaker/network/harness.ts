/**
 * The shared setup of the network tests: the worker under test, a test host that captures its frames, and helpers that
 * send requests.
 */

import type { NdMessage } from "../../../speaker/layer2/packet/ndp-codec.ts";
import type { TableEntry } from "../../../speaker/layer2/responder/address-index.ts";
import type { FromWorker, ToWorker } from "../../../speaker/layer2/worker/messages.ts";
import { decodeNd } from "../layer2/packet/decoders.ts";
import { hex } from "../layer2/packet/fixtures.ts";
import type { AgentMessage } from "./agent.ts";
import {
  buildNamespaces,
  CLIENT_NS,
  interfaceIndex,
  NamespaceProcess,
  NODE_NS,
  removeNamespaces,
  sleep,
} from "./namespaces.ts";
import { ALL, arpRequest } from "./request-frames.ts";

export { ALL, arpRequest, FREE4, FREE6, frameOf, solicitation, VIP4, VIP4_B, VIP6 } from "./request-frames.ts";

export interface Frame {
  readonly ready?: true;
  readonly at: number;
  readonly hex: string;
}
export type WorkerMessageOf<Type extends FromWorker["type"]> = Extract<FromWorker, { type: Type }>;

export let agent: NamespaceProcess<AgentMessage>;
export let testHost: NamespaceProcess<Frame>;
export let generation = 0;

export const sendToWorker = (message: ToWorker | { readonly block: number } | { readonly ticks: true }) =>
  agent.send(JSON.stringify(message));

export async function hold(addresses: readonly string[]): Promise<void> {
  generation++;
  const wanted = generation;
  sendToWorker({ type: "table", generation, entries: addresses.map((address) => ({ address, interface: "eth0" })) });
  await agent.waitFor((m) => m.type === "applied" && m.generation === wanted);
}

const isReplyFor = (frame: string, ip: string) =>
  frame.slice(24, 44) === "08060001080006040002" && frame.slice(56, 64) === ip;
/** The ARP replies for this address among the frames captured from index `from` on. */
export const repliesFor = (address: string, from: number, since = 0) => {
  const ip = Buffer.from(address.split(".").map(Number)).toString("hex");
  return testHost.messages.slice(from).filter((f) => f.at >= since && isReplyFor(f.hex, ip));
};
/** Sends the frame, waits long enough for any reply, and returns the replies for the address. */
/** Omits gratuitous ARPs, which are broadcast, and which go on for seconds after a link has changed. */
export async function requestArp(address: string, frame = arpRequest(address)) {
  // Commands block this process, so frames captured meanwhile arrive late. Their timestamps show which are new.
  const since = Date.now();
  const from = testHost.messages.length;
  testHost.send(frame);
  await sleep(250);
  return repliesFor(address, from, since).filter(({ hex }) => !hex.startsWith("ffffffffffff"));
}
export async function requestNd(frame: string): Promise<{ readonly to: string; readonly message: NdMessage }[]> {
  const since = Date.now();
  const from = testHost.messages.length;
  testHost.send(frame);
  await sleep(250);
  return testHost.messages.slice(from).flatMap((f) => {
    if (!(f.at >= since)) return [];
    const bytes = hex(f.hex ?? "");
    const nd = decodeNd(bytes, 14, bytes.length);
    return nd.ok && nd.value.type === "advertisement" ? [{ to: f.hex.slice(0, 12), message: nd.value }] : [];
  });
}

/**
 * Creates the namespaces and starts the worker in one and the test host in another. The worker holds all three
 * addresses.
 */
export async function setUpNetwork(): Promise<void> {
  buildNamespaces();
  agent = new NamespaceProcess(NODE_NS, "test/speaker/network/agent.ts", [], true);
  testHost = new NamespaceProcess(CLIENT_NS, "test/speaker/network/test-host.ts", [
    String(interfaceIndex(CLIENT_NS, "eth0")),
  ]);
  await Promise.all([agent.waitFor((m) => m.type === "links"), testHost.waitFor((m) => m.ready === true)]);
  sendToWorker({ type: "listen", interfaces: ["eth0", "eth1"], addresses: [] });
  await hold(ALL);
}

export async function tearDownNetwork(): Promise<void> {
  await agent?.end();
  await testHost?.end();
  removeNamespaces();
}

/** Sets the worker's table to exactly these entries and waits for its confirmation. */
export async function holdEntries(entries: readonly TableEntry[]): Promise<void> {
  generation++;
  const wanted = generation;
  sendToWorker({ type: "table", generation, entries });
  await agent.waitFor((m) => m.type === "applied" && m.generation === wanted);
}
