/**
 * Sends seeded mutated, forged and some valid frames to the node as fast as it can. Arguments: interface index, the
 * node's MAC, seed, milliseconds. Prints the number sent: 0 at the start, and the total at the end.
 */
import { writeAnnouncement } from "../../../speaker/layer2/outgoing/outgoing-frames.ts";
import { BATCH_FRAMES, FrameBatch } from "../../../speaker/sockets/frame-batch.ts";
import { AF_PACKET, checkSyscall, libc, SOCK_RAW } from "../../../speaker/sockets/libc.ts";
import { hex } from "../layer2/packet/fixtures.ts";
import { FuzzRandom, mutateFrame, recordedFrames } from "../layer2/packet/fuzz.ts";
import { CLIENT_MAC } from "./namespaces.ts";
import { arpRequest, FREE4, solicitation, VIP4, VIP6 } from "./request-frames.ts";

const SLOT_BYTES = 1536;
const CORPUS = 4096;
/** Kept small, so that the test bridge does not learn a hundred thousand MACs. */
const MACS = 200;

const [index, node = "", seed, durationMs] = process.argv.slice(2);
const random = new FuzzRandom(Number(seed));
const mac = () => `02:66:00:00:00:${random.below(MACS).toString(16).padStart(2, "0")}`;
const plain = (text: string) => text.replaceAll(":", "");
const valid = [
  ...recordedFrames().values(),
  ...[VIP4, FREE4, "203.0.113.7"].map((address) =>
    hex(arpRequest(address, node).replaceAll(plain(CLIENT_MAC), plain(mac()))),
  ),
  hex(solicitation(node, { source: "2001:db8::9", target: VIP6, destination: VIP6 })),
];

function forged(): Uint8Array {
  const out = new Uint8Array(128);
  const kind = random.below(10);
  if (kind < 6) return mutateFrame(random, valid);
  if (kind === 6) return random.of(valid).slice();
  // Announce addresses that the node holds, and addresses that it only listens for.
  const address = random.of([VIP4, VIP6, "203.0.113.7", `203.0.113.${random.below(250)}`]);
  const form = address.includes(":") ? "advertisement" : random.of(["request", "reply"] as const);
  if (kind < 9) return out.slice(0, writeAnnouncement(form, address, mac(), out, 0));
  return Uint8Array.of(...hex("ffffffffffff0200000000660806"), ...random.bytes(1400));
}

/**
 * Addresses fifteen in sixteen frames to the node alone. Otherwise the flood would mostly load the other hosts'
 * sockets.
 */
function addressed(frame: Uint8Array): Uint8Array {
  if (frame.length < 14) return Uint8Array.of(...frame, ...random.bytes(14 - frame.length));
  frame.set(hex(random.below(16) === 0 ? "ffffffffffff" : node), 0);
  if (random.below(8) > 0) frame.set(hex(mac()), 6);
  return frame;
}

const corpus = Array.from({ length: CORPUS }, () => addressed(forged()));
const fd = checkSyscall("socket", libc.socket(AF_PACKET, SOCK_RAW, 0));
const address = new Uint8Array(20);
new DataView(address.buffer).setUint16(0, AF_PACKET, true);
new DataView(address.buffer).setInt32(4, Number(index), true);
checkSyscall("bind", libc.bind(fd, address, address.length));

const batch = new FrameBatch(SLOT_BYTES);
process.stdout.write(`${JSON.stringify({ sent: 0 })}\n`);
const until = Date.now() + Number(durationMs);
let sent = 0;
for (let next = 0; Date.now() < until; ) {
  for (let slot = 0; slot < BATCH_FRAMES; slot++, next++) {
    const frame = corpus[next % CORPUS] as Uint8Array;
    batch.frames.set(frame, slot * SLOT_BYTES);
    batch.setLength(slot, frame.length);
  }
  sent += Math.max(0, libc.sendmmsg(fd, batch.headers, BATCH_FRAMES, 0));
}
process.stdout.write(`${JSON.stringify({ sent })}\n`);
