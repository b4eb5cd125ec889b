/** Sets of small whole numbers, a bit for each: those of two sets in common cost one step for 32 numbers. */
export type BitSet = Readonly<Uint32Array>;

/** Numbers below `size`. */
export function createBitSet(members: Iterable<number>, size: number): BitSet {
  const words = new Uint32Array(Math.ceil(size / 32));
  for (const member of members) words[member >> 5] = (words[member >> 5] ?? 0) | (1 << (member & 31));
  return words;
}

/** The set with the member if it was without, else without it. Copies an eighth of a byte for each number. */
export function withBitFlipped(set: BitSet, member: number): BitSet {
  const words = new Uint32Array(set);
  words[member >> 5] = (words[member >> 5] ?? 0) ^ (1 << (member & 31));
  return words;
}

/** Those that are in both, in ascending order. */
export function* intersection(left: BitSet, right: BitSet): Iterable<number> {
  for (let word = 0; word < left.length; word++) {
    let bits = (left[word] ?? 0) & (right[word] ?? 0);
    while (bits !== 0) {
      const lowest = bits & -bits;
      yield word * 32 + 31 - Math.clz32(lowest);
      bits ^= lowest;
    }
  }
}
