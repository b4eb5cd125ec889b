/**
 * The coding rules. Each is a pure function that takes source files and returns violations with their location, reason
 * and remedy.
 */
import { matchesGlob, posix } from "node:path";
import {
  directions,
  entryPoints,
  impureGlobals,
  owners,
  productParts,
  programs,
  protocolFolders,
  pureImports,
  registryHosts,
  shells,
} from "./policy.ts";
import type { Import, Source } from "./source.ts";

export interface Violation {
  readonly file: string;
  readonly line: number;
  readonly rule: string;
  readonly reason: string;
  readonly remedy: string;
}

export function describeViolation({ file, line, rule, reason, remedy }: Violation): string {
  return `${file}:${line}: ${rule}\n  why: ${reason}\n  remedy: ${remedy}`;
}

const partOf = (path: string): string => path.split("/")[0] ?? "";
const isProduct = (path: string): boolean => productParts.includes(partOf(path));

export function matchesAny(path: string, globs: readonly string[]): boolean {
  return globs.some((glob) => matchesGlob(path, glob));
}

const isShell = (path: string): boolean => matchesAny(path, shells);

/** Returns the imported file's path relative to the repository, or undefined for a package or a Node.js module. */
export function targetOf(from: string, { specifier }: Import): string | undefined {
  return specifier.startsWith(".") ? posix.join(posix.dirname(from), specifier) : undefined;
}

/** Programs may import lib but not each other, and shipped code may not import tests or scripts. */
export function importDirections({ path, imports }: Source): Violation[] {
  const allowed = directions[partOf(path)];
  return imports.flatMap((each) => {
    const target = targetOf(path, each);
    if (target === undefined || allowed === undefined) return [];
    if (allowed.some((folder) => target.startsWith(`${folder}/`))) return [];
    return {
      file: path,
      line: each.line,
      rule: `${partOf(path)}/ may not import ${target}`,
      reason: "imports point one way, so that each program can be read, tested and shipped without the others",
      remedy: `move what both need to one of ${allowed.join(", ")}, or pass it as a parameter`,
    };
  });
}

export function protocolOf(path: string): string | undefined {
  return protocolFolders.find((folder) => path.startsWith(`${folder}/`));
}

/** Within the speaker, only main.ts may import a protocol's folder from outside. */
export function protocolBoundaries({ path, imports }: Source): Violation[] {
  if (partOf(path) !== "speaker" || path === "speaker/main.ts") return [];
  return imports.flatMap((each) => {
    const protocol = protocolOf(targetOf(path, each) ?? "");
    if (protocol === undefined || protocol === protocolOf(path)) return [];
    return {
      file: path,
      line: each.line,
      rule: `only speaker/main.ts may import ${protocol}/`,
      reason: "each protocol must work without the others, so the code that they share cannot depend on one of them",
      remedy: "move what is shared out of the protocol's folder, or pass it as a parameter",
    };
  });
}

/**
 * Each package, and each Node.js module that does I/O, may be imported only by the shipped files listed as its owners.
 */
export function packageOwners({ path, imports }: Source): Violation[] {
  if (!isProduct(path)) return [];
  return imports.flatMap((each) => {
    const name = packageOf(each.specifier);
    const owner = name === undefined ? undefined : owners[name];
    if (name === undefined || (owner === undefined && name.startsWith("node:"))) return [];
    if (owner !== undefined && matchesAny(path, owner.files)) return [];
    const files = owner?.files.join(", ");
    return {
      file: path,
      line: each.line,
      rule: files ? `${name} is imported by ${files} only` : `no shipped file imports ${name}`,
      reason:
        owner?.reason ?? "every dependency of the shipped programs must be listed, with the files that may import it",
      remedy: files
        ? `use what ${files} exports`
        : "do without it, or list the files that may import it in test/rules/policy.ts",
    };
  });
}

/** "a/b" of "a/b/c" for scoped packages, "a" of "a/b" for others; undefined for a relative path. */
function packageOf(specifier: string): string | undefined {
  if (specifier.startsWith(".") || specifier.startsWith("/")) return undefined;
  return specifier.split("/", specifier.startsWith("@") ? 2 : 1).join("/");
}

/**
 * A shipped file that is not a shell may import only pure files, and may not use a clock, timer, random source or log.
 */
export function purity({ path, imports, globals }: Source): Violation[] {
  if (!isProduct(path) || isShell(path)) return [];
  const remedyFor = (how: string): string => `${how}; if this file is a shell, list it in test/rules/policy.ts`;
  const fromImports = imports.flatMap((each) => {
    const target = targetOf(path, each) ?? packageOf(each.specifier) ?? "";
    const isPure = target.endsWith(".ts") && isProduct(target) && !isShell(target);
    const allowed = pureImports[target] ?? [];
    const isAllowed =
      allowed === "all" || (each.names.length > 0 && each.names.every((name) => allowed.includes(name)));
    if (each.typeOnly || isPure || isAllowed) return [];
    return {
      file: path,
      line: each.line,
      rule: `a pure file may not import ${target}`,
      reason:
        "the core is a pure function, (state, input, now) → {state, effects, wakeAt}, so its imports must be pure too",
      remedy: remedyFor("pass it as a parameter, or import only its types (`import type`)"),
    };
  });
  const fromGlobals = globals.flatMap(({ name, line }) => {
    const how = impureGlobals[name] ?? impureGlobals[`${name.split(".")[0]}.`];
    if (how === undefined) return [];
    return {
      file: path,
      line,
      rule: `a pure file may not use ${name}`,
      reason: "the same state, input and time must give the same decisions, in a test and in a cluster",
      remedy: remedyFor(how),
    };
  });
  return [...fromImports, ...fromGlobals];
}

/** Reports files that nothing starts or imports, and shipped files that only tests use. */
export function deadFiles(sources: readonly Source[]): Violation[] {
  const shipped = reachedFrom(programs, sources);
  const used = reachedFrom(entryPoints, sources);
  return sources.flatMap(({ path }) => {
    // The compiler finds declaration files without an import.
    if (path.endsWith(".d.ts")) return [];
    if (isProduct(path) ? shipped.has(path) : used.has(path)) return [];
    return {
      file: path,
      line: 1,
      rule: used.has(path) ? "only tests and scripts import this file" : "nothing imports this file",
      reason: "unused code still has to be read and maintained, and misleads readers",
      remedy:
        "import it from a program, move it to test/, or delete it; entry points are listed in test/rules/policy.ts",
    };
  });
}

/** Returns the files that match the globs, and all files that they import directly or indirectly. */
function reachedFrom(globs: readonly string[], sources: readonly Source[]): ReadonlySet<string> {
  const byPath = new Map(sources.map((source) => [source.path, source]));
  const reached = new Set<string>();
  // Bounded, because every file is expanded once.
  const queue = [...byPath.keys()].filter((path) => matchesAny(path, globs));
  for (let path = queue.pop(); path !== undefined; path = queue.pop()) {
    const source = byPath.get(path);
    if (source === undefined || reached.has(path)) continue;
    reached.add(path);
    queue.push(...source.imports.flatMap((each) => targetOf(source.path, each) ?? []));
  }
  return reached;
}

/** No file may name a package registry, because that is part of the machine's configuration. */
export function registryNames(path: string, text: string): Violation[] {
  return text.split("\n").flatMap((content, index) => {
    const host = registryHosts.find((each) => content.includes(each));
    if (host === undefined) return [];
    return {
      file: path,
      line: index + 1,
      rule: `${host} is a package registry`,
      reason: "machines may reach registries through their own mirrors",
      remedy: "name the package and let the client's configuration find it",
    };
  });
}
