/**
 * An immutable set of integers, stored as disjoint runs (inclusive ranges) in a treap. Priorities are derived from the
 * runs, so equal sets have equal trees whatever the order of the updates. Operations are O(log n) in the number of
 * runs, so a /64 costs no more than a /30.
 */
export interface Run {
  readonly first: bigint;
  readonly last: bigint;
}

interface RunNode extends Run {
  readonly priority: number;
  /** The number of integers in this subtree. */
  readonly total: bigint;
  readonly left: IntervalSet;
  readonly right: IntervalSet;
}

/** undefined is the empty set. */
export type IntervalSet = RunNode | undefined;

export function size(set: IntervalSet): bigint {
  return set?.total ?? 0n;
}

/** The lowest integer, or undefined in an empty set. */
export function lowest(set: IntervalSet): bigint | undefined {
  return firstRun(set)?.first;
}

/** The runs that hold the lowest `count` integers, limited to `maxRuns` runs. */
export function lowestRuns(set: IntervalSet, count: number, maxRuns: number): readonly Run[] {
  const found: Run[] = [];
  let remaining = BigInt(count);
  const visit = (current: IntervalSet): void => {
    if (current === undefined) return;
    visit(current.left);
    if (remaining === 0n || found.length === maxRuns) return;
    const last = smaller(current.last, current.first + remaining - 1n);
    found.push({ first: current.first, last });
    remaining -= last - current.first + 1n;
    visit(current.right);
  };
  visit(set);
  return found;
}

export function contains(set: IntervalSet, value: bigint): boolean {
  let current = set;
  while (current !== undefined) {
    if (value < current.first) current = current.left;
    else if (value > current.last) current = current.right;
    else return true;
  }
  return false;
}

/** Adds an inclusive range, which may overlap the set. */
export function add(set: IntervalSet, run: Run): IntervalSet {
  const [below, above] = cutOut(set, run);
  const before = lastRun(below);
  const after = firstRun(above);
  const touchesBefore = before !== undefined && before.last + 1n === run.first;
  const touchesAfter = after !== undefined && run.last + 1n === after.first;
  const merged = {
    first: touchesBefore ? before.first : run.first,
    last: touchesAfter ? after.last : run.last,
  };
  const left = touchesBefore ? split(below, before.first)[0] : below;
  const right = touchesAfter ? split(above, after.last + 1n)[1] : above;
  return join(join(left, createNode(merged)), right);
}

/** Removes an inclusive range, which need not be in the set. */
export function remove(set: IntervalSet, run: Run): IntervalSet {
  const [below, above] = cutOut(set, run);
  return join(below, above);
}

/** The runs in ascending order; no two of them touch. */
export function runs(set: IntervalSet): readonly Run[] {
  const sorted: Run[] = [];
  const visit = (current: IntervalSet): void => {
    if (current === undefined) return;
    visit(current.left);
    sorted.push({ first: current.first, last: current.last });
    visit(current.right);
  };
  visit(set);
  return sorted;
}

export function addAll(set: IntervalSet, toAdd: readonly Run[]): IntervalSet {
  return toAdd.reduce(add, set);
}

export function removeAll(set: IntervalSet, toRemove: readonly Run[]): IntervalSet {
  return toRemove.reduce(remove, set);
}

/** The runs of the set that lie within `run`. */
export function overlap(set: IntervalSet, run: Run): readonly Run[] {
  const found: Run[] = [];
  const visit = (current: IntervalSet): void => {
    if (current === undefined) return;
    if (run.first < current.first) visit(current.left);
    if (current.first <= run.last && run.first <= current.last) {
      found.push({ first: larger(current.first, run.first), last: smaller(current.last, run.last) });
    }
    if (run.last > current.last) visit(current.right);
  };
  visit(set);
  return found;
}

/** Returns the parts of the set below and above the run. Runs that cross its ends are trimmed. */
function cutOut(set: IntervalSet, { first, last }: Run): readonly [IntervalSet, IntervalSet] {
  const [low, rest] = split(set, first);
  const [middle, high] = split(rest, last + 1n);
  const crossing = lastRun(low);
  const inside = lastRun(middle);
  const end = larger(crossing?.last ?? -1n, inside?.last ?? -1n);
  const below =
    crossing !== undefined && crossing.last >= first
      ? join(split(low, crossing.first)[0], createNode({ first: crossing.first, last: first - 1n }))
      : low;
  const above = end > last ? join(createNode({ first: last + 1n, last: end }), high) : high;
  return [below, above];
}

/** Splits the set into the runs that start before `value` and the rest. */
function split(set: IntervalSet, value: bigint): readonly [IntervalSet, IntervalSet] {
  if (set === undefined) return [undefined, undefined];
  if (set.first < value) {
    const [low, high] = split(set.right, value);
    return [createNode(set, set.left, low), high];
  }
  const [low, high] = split(set.left, value);
  return [low, createNode(set, high, set.right)];
}

/** Every run of `low` lies before every run of `high`. */
function join(low: IntervalSet, high: IntervalSet): IntervalSet {
  if (low === undefined) return high;
  if (high === undefined) return low;
  if (low.priority > high.priority || (low.priority === high.priority && low.first < high.first)) {
    return createNode(low, low.left, join(low.right, high));
  }
  return createNode(high, join(low, high.left), high.right);
}

function createNode({ first, last }: Run, left?: IntervalSet, right?: IntervalSet): RunNode {
  const total = last - first + 1n + size(left) + size(right);
  return { first, last, priority: priorityOf(first), total, left, right };
}

/** Hashes a run's first integer, so that neighbouring addresses get unrelated priorities. */
function priorityOf(first: bigint): number {
  const folded = Number((first ^ (first >> 32n) ^ (first >> 64n) ^ (first >> 96n)) & 0xffff_ffffn);
  let mixed = Math.imul(folded ^ (folded >>> 16), 0x45d9f3b);
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x45d9f3b);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}

function firstRun(set: IntervalSet): Run | undefined {
  let current = set;
  while (current?.left !== undefined) current = current.left;
  return current;
}

function lastRun(set: IntervalSet): Run | undefined {
  let current = set;
  while (current?.right !== undefined) current = current.right;
  return current;
}

function larger(left: bigint, right: bigint): bigint {
  return left > right ? left : right;
}

function smaller(left: bigint, right: bigint): bigint {
  return left < right ? left : right;
}
