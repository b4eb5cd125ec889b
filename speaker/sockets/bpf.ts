/**
 * A small assembler for socket filters in classic BPF (Linux Documentation/networking/filter.rst).
 *
 *     struct sock_filter: | u16 code | u8 jt | u8 jf | u32 k |   in host byte order
 */
import { BerthError } from "../../lib/runtime/errors.ts";

/** BPF_LD | BPF_ABS with the three widths, BPF_JMP | BPF_JEQ or BPF_JGT with BPF_K, BPF_RET | BPF_K. */
const OPCODES = { loadByte: 0x30, loadHalf: 0x28, loadWord: 0x20, jumpEqual: 0x15, jumpGreater: 0x25, return: 0x06 };
export const INSTRUCTION_BYTES = 8;
/** The kernel's BPF_MAXINSNS. */
const MAX_INSTRUCTIONS = 4096;

/** SKF_AD_OFF + SKF_AD_PKTTYPE: loads the packet type of packet(7) instead of a byte of the frame. */
export const PACKET_TYPE_OFFSET = 0xffff_f004;
/** SKF_AD_OFF + SKF_AD_IFINDEX: loads the index of the device that the kernel has currently assigned the frame to. */
export const INTERFACE_INDEX_OFFSET = 0xffff_f008;
/** PACKET_HOST 0, PACKET_BROADCAST 1 and PACKET_MULTICAST 2 pass; PACKET_OTHERHOST 3 and PACKET_OUTGOING 4 do not. */
const PACKET_MULTICAST = 2;

/** One line of a program. A jump without a label falls through to the next line. */
export type BpfLine =
  | { readonly op: "load"; readonly bytes: 1 | 2 | 4; readonly offset: number }
  | { readonly op: "equal" | "greater"; readonly value: number; readonly yes?: string; readonly no?: string }
  | { readonly op: "return"; readonly bytes: number }
  | { readonly op: "label"; readonly name: string };

/**
 * Turns the lines into `struct sock_filter[]`. Unknown, backward and too distant labels are programming errors and
 * throw.
 */
export function assemble(lines: readonly BpfLine[]): Uint8Array<ArrayBuffer> {
  const labels = new Map<string, number>();
  const code: Exclude<BpfLine, { op: "label" }>[] = [];
  for (const line of lines) {
    if (line.op === "label") labels.set(line.name, code.length);
    else code.push(line);
  }
  if (code.length > MAX_INSTRUCTIONS)
    throw new BerthError("internal", `BPF program is too long: ${code.length} instructions`);
  const out = new Uint8Array(code.length * INSTRUCTION_BYTES);
  const view = new DataView(out.buffer);
  code.forEach((line, index) => {
    const offset = index * INSTRUCTION_BYTES;
    view.setUint16(offset, opcodeOf(line), true);
    if (line.op === "equal" || line.op === "greater") {
      out[offset + 2] = jumpDistance(labels, line.yes, index);
      out[offset + 3] = jumpDistance(labels, line.no, index);
    }
    view.setUint32(offset + 4, line.op === "load" ? line.offset : line.op === "return" ? line.bytes : line.value, true);
  });
  return out;
}

function opcodeOf(line: Exclude<BpfLine, { op: "label" }>): number {
  switch (line.op) {
    case "load":
      return line.bytes === 1 ? OPCODES.loadByte : line.bytes === 2 ? OPCODES.loadHalf : OPCODES.loadWord;
    case "equal":
      return OPCODES.jumpEqual;
    case "greater":
      return OPCODES.jumpGreater;
    case "return":
      return OPCODES.return;
  }
}

function jumpDistance(labels: ReadonlyMap<string, number>, label: string | undefined, from: number): number {
  if (label === undefined) return 0;
  const to = labels.get(label);
  const jump = (to ?? -1) - from - 1;
  if (jump < 0 || jump > 255) throw new BerthError("internal", `BPF jump to ${label} from ${from} is out of range`);
  return jump;
}

/** Drops the frame unless it arrived on this interface and is addressed to this host, broadcast or multicast. */
export function requireForThisHost(interfaceIndex: number): BpfLine[] {
  return [
    ...requireField(INTERFACE_INDEX_OFFSET, 4, [interfaceIndex], "interface"),
    { op: "load", bytes: 1, offset: PACKET_TYPE_OFFSET },
    /** Jump over the drop if the packet type is host, broadcast or multicast. */
    { op: "greater", value: PACKET_MULTICAST, no: "this host" },
    { op: "return", bytes: 0 },
    { op: "label", name: "this host" },
  ];
}

/** Drops the frame unless the field has one of the values. `name` only serves to make the jump label unique. */
export function requireField(offset: number, bytes: 1 | 2 | 4, values: readonly number[], name: string): BpfLine[] {
  return [
    { op: "load", bytes, offset },
    ...values.map((value): BpfLine => ({ op: "equal", value, yes: `${name} ok` })),
    { op: "return", bytes: 0 },
    { op: "label", name: `${name} ok` },
  ];
}
