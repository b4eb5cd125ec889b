/**
 * An immutable list with cheap single-entry updates, stored as a 32-way tree. An update copies the nodes on the path to
 * the entry and shares the rest with the old list.
 */
export interface PersistentList<T> {
  readonly length: number;
  /** The number of inner levels. Each uses 5 bits of the index, and the last 5 bits select the entry in a leaf. */
  readonly depth: number;
  readonly root: Branch<T>;
}

type Branch<T> = readonly T[] | readonly Branch<T>[];

const BITS = 5;
const WIDTH = 1 << BITS;

export function createPersistentList<T>(items: readonly T[]): PersistentList<T> {
  let depth = 0;
  let nodes: readonly Branch<T>[] = chunks(items);
  while (nodes.length > 1) {
    nodes = chunks(nodes);
    depth++;
  }
  return { length: items.length, depth, root: nodes[0] ?? [] };
}

/** Returns undefined if the index is out of range. */
export function entryAt<T>({ length, depth, root }: PersistentList<T>, index: number): T | undefined {
  if (index >= length) return undefined;
  let node: Branch<T> | undefined = root;
  for (let level = depth; level > 0 && node !== undefined; level--) {
    node = (node as readonly Branch<T>[])[(index >> (level * BITS)) & (WIDTH - 1)];
  }
  return (node as readonly T[] | undefined)?.[index & (WIDTH - 1)];
}

/** Returns a list with one entry replaced, in O(log n). The index must be in range. */
export function withEntry<T>(list: PersistentList<T>, index: number, entry: T): PersistentList<T> {
  return { ...list, root: replaceInBranch(list.root, list.depth, index, entry) };
}

function replaceInBranch<T>(node: Branch<T>, level: number, index: number, entry: T): Branch<T> {
  const slot = (index >> (level * BITS)) & (WIDTH - 1);
  if (level === 0) return (node as readonly T[]).with(slot, entry);
  const nodes = node as readonly Branch<T>[];
  return nodes.with(slot, replaceInBranch(nodes[slot] ?? [], level - 1, index, entry));
}

function chunks<E>(items: readonly E[]): readonly (readonly E[])[] {
  return Array.from({ length: Math.ceil(items.length / WIDTH) }, (_, chunk) =>
    items.slice(chunk * WIDTH, (chunk + 1) * WIDTH),
  );
}
