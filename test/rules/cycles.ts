/**
 * Finds import cycles between files and between folders. Type imports count too, because the reader of one file still
 * has to read the other.
 */
import { acyclicPaths } from "./policy.ts";
import { matchesAny, protocolOf, targetOf, type Violation } from "./rules.ts";
import type { Source } from "./source.ts";

/** One import, and the two files or folders that it connects. */
interface Edge {
  readonly from: string;
  readonly to: string;
  readonly file: string;
  readonly line: number;
  readonly target: string;
  readonly names: readonly string[];
}

/**
 * Reports the shortest path around each cycle. Folders are those directly below a program, a protocol's folder or
 * lib/; a file at that level counts as its own folder.
 */
export function importCycles(sources: readonly Source[]): Violation[] {
  const covered = sources.filter(({ path }) => matchesAny(path, acyclicPaths));
  const files = findCycles(edgesOf(covered, (path) => path));
  const folders = findCycles(edgesOf(covered, folderOf));
  return [...files.map((cycle) => violation(cycle, "files")), ...folders.map((cycle) => violation(cycle, "folders"))];
}

function folderOf(path: string): string {
  return path
    .split("/")
    .slice(0, protocolOf(path) === undefined ? 2 : 3)
    .join("/");
}

function edgesOf(sources: readonly Source[], vertexOf: (path: string) => string): readonly Edge[] {
  const paths = new Set(sources.map(({ path }) => path));
  return sources.flatMap(({ path, imports }) =>
    imports.flatMap((each) => {
      const target = targetOf(path, each);
      if (target === undefined || !paths.has(target)) return [];
      const [from, to] = [vertexOf(path), vertexOf(target)];
      return from === to ? [] : [{ from, to, file: path, line: each.line, target, names: each.taken }];
    }),
  );
}

/** Returns each cycle as its edges. A vertex that is already in a reported cycle does not start another. */
function findCycles(edges: readonly Edge[]): readonly (readonly Edge[])[] {
  const reported = new Set<string>();
  const edgesFrom = Map.groupBy(edges, ({ from }) => from);
  return [...edgesFrom.keys()].sort().flatMap((vertex) => {
    const cycle = reported.has(vertex) ? undefined : shortestCycle(vertex, edgesFrom);
    for (const { from } of cycle ?? []) reported.add(from);
    return cycle === undefined ? [] : [cycle];
  });
}

/** Returns the shortest path from a vertex to itself. */
function shortestCycle(vertex: string, edgesFrom: ReadonlyMap<string, readonly Edge[]>): readonly Edge[] | undefined {
  const reached = new Set<string>();
  // Bounded, because every vertex is visited once.
  const routes: (readonly Edge[])[] = [[]];
  for (const route of routes) {
    for (const edge of edgesFrom.get(route.at(-1)?.to ?? vertex) ?? []) {
      if (edge.to === vertex) return [...route, edge];
      if (reached.has(edge.to)) continue;
      reached.add(edge.to);
      routes.push([...route, edge]);
    }
  }
  return undefined;
}

function violation(cycle: readonly Edge[], what: "files" | "folders"): Violation {
  const [first] = cycle;
  const edges = cycle.map(({ file, target, names }) =>
    names.length === 0 ? `${file} imports ${target}` : `${file} imports ${names.join(", ")} from ${target}`,
  );
  return {
    file: first?.file ?? "",
    line: first?.line ?? 1,
    rule: `a cycle of ${what}: ${edges.join("; ")}`,
    reason: "the files in an import cycle can only be read, moved and tested together",
    remedy: "move the declaration to the file that owns it, or move what both need to a module below them",
  };
}
