/** Generates seeded malformed input, such as any host on the segment could send to a decoder. */
import { readdirSync } from "node:fs";
import { drawRandom } from "../../../../lib/runtime/random.ts";
import { validateIpv6 } from "../../../../speaker/layer2/packet/ipv6.ts";
import { writeChecksum } from "../../../../speaker/layer2/packet/ndp.ts";
import { ETHERNET_HEADER_BYTES } from "../../../../speaker/sockets/ethernet.ts";
import { IS_FULL } from "../../../scale.ts";
import { frame, toHex } from "./fixtures.ts";

/**
 * Set `BERTH_FUZZ_SEED=7 BERTH_FUZZ_RUNS=1000000` for a different and longer run. A failure prints the input as hex.
 */
export const SEED = Number(process.env["BERTH_FUZZ_SEED"] ?? 1);
export const RUNS = Number(process.env["BERTH_FUZZ_RUNS"] ?? (IS_FULL ? 10_000 : 2_500));

export class FuzzRandom {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** A whole number from 0 to `limit` - 1. */
  below(limit: number): number {
    const { value, next } = drawRandom(this.#state);
    this.#state = next;
    return Math.floor(value * limit);
  }

  bytes(length: number): Uint8Array {
    return Uint8Array.from({ length }, () => this.below(256));
  }

  of<T>(list: readonly T[]): T {
    return list[this.below(list.length)] as T;
  }
}

/** Every frame that was recorded, by name. */
export function recordedFrames(): ReadonlyMap<string, Uint8Array> {
  const names = readdirSync(new URL("./fixtures", import.meta.url)).filter((name) => name.endsWith(".hex"));
  return new Map(names.sort().map((name) => [name.slice(0, -4), frame(name.slice(0, -4))]));
}

/** Boundary values for length, type and count fields. */
const EDGES = [0, 1, 2, 3, 4, 5, 6, 7, 8, 16, 23, 24, 32, 40, 127, 128, 135, 136, 254, 255];

/**
 * Mutates a valid input: truncates or extends it, flips bits, sets boundary values, splices two inputs, or returns
 * noise.
 */
export function mutateBytes(random: FuzzRandom, valid: readonly Uint8Array[]): Uint8Array {
  const one = random.of(valid);
  switch (random.below(7)) {
    case 0:
      return random.bytes(random.below(160));
    case 1:
      return one.slice(0, random.below(one.length + 1));
    case 2:
      return Uint8Array.of(...one, ...random.bytes(random.below(64)));
    case 3: {
      const other = random.of(valid);
      const cut = random.below(one.length);
      return Uint8Array.of(...one.subarray(0, cut), ...other.subarray(Math.min(cut, other.length)));
    }
    case 4: {
      const bytes = one.slice();
      for (let flips = 1 + random.below(4); flips > 0; flips--) flip(bytes, random.below(bytes.length * 8));
      return bytes;
    }
    default: {
      const bytes = one.slice();
      for (let fields = 1 + random.below(3); fields > 0; fields--) bytes[random.below(bytes.length)] = random.of(EDGES);
      return bytes;
    }
  }
}

/**
 * Like `mutateBytes`, but half of the IPv6 frames get a valid checksum, so that the code after the checksum test is
 * reached.
 */
export function mutateFrame(random: FuzzRandom, valid: readonly Uint8Array[]): Uint8Array {
  const bytes = mutateBytes(random, valid);
  const isIpv6 = validateIpv6(bytes, ETHERNET_HEADER_BYTES, bytes.length) === undefined;
  if (isIpv6 && bytes.length >= ETHERNET_HEADER_BYTES + 44 && random.below(2) === 0)
    writeChecksum(bytes, ETHERNET_HEADER_BYTES);
  return bytes;
}

export function flip(bytes: Uint8Array, bit: number): void {
  bytes[bit >> 3] = (bytes[bit >> 3] as number) ^ (0x80 >> (bit & 7));
}

export interface EmbeddedInput {
  readonly bytes: Uint8Array;
  readonly at: number;
  readonly end: number;
}

/** Embeds the input in a larger buffer filled with `around`, which an out-of-bounds read would see. */
function embedInput(input: Uint8Array, around: number): EmbeddedInput {
  const bytes = new Uint8Array(input.length + 256).fill(around);
  bytes.set(input, 128);
  return { bytes, at: 128, end: 128 + input.length };
}

/** Decodes the input inside two differently filled buffers. The results differ if the decoder read out of bounds. */
export function decodeTwice<T>(input: Uint8Array, decode: (one: EmbeddedInput) => T): readonly [T, T] {
  return [decode(embedInput(input, 0x00)), decode(embedInput(input, 0xff))];
}

/** Calls `check` with many inputs, and adds the input to any error that it throws. */
export function forEachInput(
  make: (random: FuzzRandom) => Uint8Array,
  check: (input: Uint8Array) => void,
  runs = RUNS,
): void {
  const random = new FuzzRandom(SEED);
  for (let run = 0; run < runs; run++) {
    const input = make(random);
    try {
      check(input);
    } catch (thrown) {
      throw new Error(`seed ${SEED}, run ${run}, input ${toHex(input)}`, { cause: thrown });
    }
  }
}

/** Cheaper than `expect` for a hundred thousand comparisons. */
export function assertSame(left: unknown, right: unknown): void {
  const [one, other] = [JSON.stringify(left), JSON.stringify(right)];
  if (one !== other) throw new Error(`${one} is not ${other}`);
}

/** Throws unless `reason` is one of `reasons`. */
export function assertKnownReason(reasons: object, reason: string): void {
  assertSame([reason, reason in reasons], [reason, true]);
}
