/**
 * Finds import cycles between files and between folders. Type imports count too, because the reader of one file still
 * has to read the other.
 */
import { withoutCircles } from "./policy.ts";
import { matchesAny, targetOf, type Violation } from "./rules.ts";
import type { Source } from "./source.ts";

/** One import, and the two files or folders that it connects. */
interface Tie {
  readonly from: string;
  readonly to: string;
  readonly file: string;
  readonly line: number;
  readonly target: string;
  readonly names: readonly string[];
}

/**
 * Reports the shortest path around each cycle. Folders are those directly below a program or lib/; a file at that level
 * counts as its own folder.
 */
export function importCircles(sources: readonly Source[]): Violation[] {
  const covered = sources.filter(({ path }) => matchesAny(path, withoutCircles));
  const files = circlesOf(tiesOf(covered, (path) => path));
  const folders = circlesOf(tiesOf(covered, folderOf));
  return [
    ...files.map((circle) => violation(circle, "files")),
    ...folders.map((circle) => violation(circle, "folders")),
  ];
}

function folderOf(path: string): string {
  return path.split("/").slice(0, 2).join("/");
}

function tiesOf(sources: readonly Source[], placeOf: (path: string) => string): readonly Tie[] {
  const paths = new Set(sources.map(({ path }) => path));
  return sources.flatMap(({ path, imports }) =>
    imports.flatMap((each) => {
      const target = targetOf(path, each);
      if (target === undefined || !paths.has(target)) return [];
      const [from, to] = [placeOf(path), placeOf(target)];
      return from === to ? [] : [{ from, to, file: path, line: each.line, target, names: each.taken }];
    }),
  );
}

/** Returns each cycle as its edges. A vertex that is already in a reported cycle does not start another. */
function circlesOf(ties: readonly Tie[]): readonly (readonly Tie[])[] {
  const told = new Set<string>();
  return [...new Set(ties.map(({ from }) => from))].sort().flatMap((place) => {
    const circle = told.has(place)
      ? undefined
      : wayBack(
          place,
          Map.groupBy(ties, ({ from }) => from),
        );
    for (const { from } of circle ?? []) told.add(from);
    return circle === undefined ? [] : [circle];
  });
}

/** Returns the shortest path from a vertex to itself. */
function wayBack(place: string, tiesFrom: ReadonlyMap<string, readonly Tie[]>): readonly Tie[] | undefined {
  const reached = new Set<string>();
  // Bounded, because every vertex is visited once.
  const ways: (readonly Tie[])[] = [[]];
  for (const way of ways) {
    for (const tie of tiesFrom.get(way.at(-1)?.to ?? place) ?? []) {
      if (tie.to === place) return [...way, tie];
      if (reached.has(tie.to)) continue;
      reached.add(tie.to);
      ways.push([...way, tie]);
    }
  }
  return undefined;
}

function violation(circle: readonly Tie[], what: "files" | "folders"): Violation {
  const [first] = circle;
  const ties = circle.map(({ file, target, names }) =>
    names.length === 0 ? `${file} imports ${target}` : `${file} takes ${names.join(", ")} from ${target}`,
  );
  return {
    file: first?.file ?? "",
    line: first?.line ?? 1,
    rule: `a circle of ${what}: ${ties.join("; ")}`,
    reason: "the files in an import cycle can only be read, moved and tested together",
    wayOut: "move the declaration to the file that owns it, or move what both need to a module below them",
  };
}
