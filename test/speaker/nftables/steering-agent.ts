/** A process for steering.e2e.ts. It acts as a client or as the holder's speaker. Given a name, it is a pod. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { createInterface } from "node:readline";
import type { Family } from "../../../lib/address/ip.ts";
import { deleteTable, runNft } from "../../../speaker/nftables/io/kernel.ts";
import { SteeringTable } from "../../../speaker/nftables/io/steering-table.ts";
import type { PortRule } from "../../../speaker/nftables/steering/rules.ts";
import { deleteConntrackEntries } from "../../../speaker/sockets/conntrack.ts";

export interface Flow {
  readonly protocol: "tcp" | "udp";
  readonly host: string;
  readonly port: number;
  readonly localAddress: string;
  readonly localPort: number;
}

export type Command =
  /** Results in each flow's reply, "POD SOURCE", or error code. TCP connections stay open for the next request. */
  | { readonly action: "request"; readonly flows: readonly Flow[] }
  | { readonly action: "check"; readonly family: Family }
  | {
      readonly action: "apply";
      readonly family: Family;
      readonly ports: readonly PortRule[];
      readonly deletions: readonly string[];
    };

/** Allows for several retransmissions. */
const TIMEOUT_MS = 10_000;
const kernel = { runNft, deleteTable, deleteConntrackEntries };
const tables = { 4: new SteeringTable(4, kernel), 6: new SteeringTable(6, kernel) };
const connections = new Map<number, Socket>();

async function request({ protocol, ...flow }: Flow): Promise<string> {
  const options = { signal: AbortSignal.timeout(TIMEOUT_MS) };
  if (protocol === "tcp") {
    const socket = connections.getOrInsertComputed(flow.localPort, () => connect(flow).on("error", () => undefined));
    socket.write("?");
    return String(await once(socket, "data", options));
  }
  const socket = createSocket(flow.host.includes(":") ? "udp6" : "udp4").bind(flow.localPort, flow.localAddress);
  // A connected socket accepts only replies that come from the Service's address.
  socket.connect(flow.port, flow.host, () => socket.send("?"));
  const [reply] = await once(socket, "message", options).finally(() => socket.close());
  return String(reply);
}

async function execute(command: Command): Promise<unknown> {
  if (command.action === "request")
    return Promise.all(command.flows.map((flow) => request(flow).catch((error) => error.code)));
  const table = tables[command.family];
  return command.action === "check" ? table.check() : table.apply(command.ports, new Set(command.deletions), true);
}

async function serve(name: string): Promise<void> {
  const reply = (source = "") => `${name} ${source.replace("::ffff:", "")}`;
  const tcp = createServer((socket) =>
    socket.on("data", () => socket.write(reply(socket.remoteAddress))).on("error", () => undefined),
  );
  const udp = createSocket("udp6").on("message", (_, { address, port }) => udp.send(reply(address), port, address));
  await Promise.all([once(tcp.listen(8080), "listening"), once(udp.bind(8080), "listening")]);
  console.log("{}");
}

if (process.argv[2] !== undefined) await serve(process.argv[2]);
for await (const line of createInterface({ input: process.stdin }))
  console.log(JSON.stringify({ result: await execute(JSON.parse(line)) }));
process.exit(0);
