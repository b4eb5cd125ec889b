/** A set of small non-negative integers, one bit each. An intersection takes one step per 32 numbers. */
export type BitSet = Readonly<Uint32Array>;

/** All members must be less than `size`. */
export function createBitSet(members: Iterable<number>, size: number): BitSet {
  const words = new Uint32Array(Math.ceil(size / 32));
  for (const member of members) words[member >> 5] = (words[member >> 5] ?? 0) | (1 << (member & 31));
  return words;
}

/** Returns a copy of the set with the member toggled. The whole bit array is copied. */
export function withBitFlipped(set: BitSet, member: number): BitSet {
  const words = new Uint32Array(set);
  words[member >> 5] = (words[member >> 5] ?? 0) ^ (1 << (member & 31));
  return words;
}

/** Yields the numbers that are in both sets, in ascending order. */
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
