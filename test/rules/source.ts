/**
 * Parses a source file into what the coding rules need: its imports and uses of globals, each with a line number.
 * It uses @swc/core, because TypeScript 7's syntax tree API is unstable.
 */
import { parseSync } from "@swc/core";

export interface Import {
  readonly specifier: string;
  readonly line: number;
  /** True for `import type` and for imports with only type specifiers, which have no effect at run time. */
  readonly typeOnly: boolean;
  /** The named imports other than types, by their exported names. Empty for a namespace or side-effect import. */
  readonly names: readonly string[];
  /** Like `names`, but including types, `default` and `*`. Empty for a side-effect import. */
  readonly taken: readonly string[];
}

/** A member or a call of a plain name: `Date.now`, `setTimeout()`. The rules know which names are globals. */
export interface GlobalUse {
  readonly name: string;
  readonly line: number;
}

export interface Source {
  readonly path: string;
  readonly imports: readonly Import[];
  readonly globals: readonly GlobalUse[];
}

/** A syntax tree node. Only the properties used here are declared. */
interface Node {
  readonly type: string;
  readonly span?: { readonly start: number; readonly end: number };
  readonly [key: string]: unknown;
}

/** Reads a TypeScript or JavaScript source. Throws where the source does not parse. */
export function readSource(path: string, text: string): Source {
  const program = parseSync(text, { syntax: "typescript", target: "es2024" }) as unknown as Node;
  const lineOf = lineCounter(text);
  const imports: Import[] = [];
  const globals: GlobalUse[] = [];
  const visit = (node: Node): void => {
    const line = lineOf(node.span?.start ?? 1);
    const imported = importOf(node);
    if (imported !== undefined) imports.push({ ...imported, line });
    const name = globalOf(node);
    if (name !== undefined) globals.push({ name, line });
    for (const child of childrenOf(node)) visit(child);
  };
  visit(program);
  return { path, imports, globals };
}

/** The parser's positions are byte offsets, starting at 1. */
function lineCounter(text: string): (position: number) => number {
  const starts = [0];
  const bytes = Buffer.from(text);
  for (let at = bytes.indexOf(0x0a); at >= 0; at = bytes.indexOf(0x0a, at + 1)) {
    starts.push(at + 1);
  }
  return (position) => {
    let low = 0;
    let high = starts.length - 1;
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if ((starts[middle] ?? 0) <= position - 1) {
        low = middle;
      } else {
        high = middle - 1;
      }
    }
    return low + 1;
  };
}

function isNode(value: unknown): value is Node {
  return typeof value === "object" && value !== null && "type" in value && typeof value.type === "string";
}

/** Children are nodes, arrays of nodes, or wrappers such as `{ spread, expression }` around them. */
function childrenOf(node: object): Node[] {
  return Object.values(node).flatMap((value: unknown): Node[] => {
    if (isNode(value)) return [value];
    if (Array.isArray(value)) return value.flatMap((each) => (isNode(each) ? [each] : childrenOf(each ?? {})));
    return typeof value === "object" && value !== null ? childrenOf(value) : [];
  });
}

function importOf(node: Node): Omit<Import, "line"> | undefined {
  const from = (value: unknown, typeOnly: boolean): Omit<Import, "line"> | undefined =>
    isNode(value) && value.type === "StringLiteral"
      ? {
          specifier: String(value["value"]),
          typeOnly,
          names: valueNames(node["specifiers"]),
          taken: takenNames(node["specifiers"]),
        }
      : undefined;
  switch (node.type) {
    case "ImportDeclaration":
    case "ExportNamedDeclaration":
    case "ExportAllDeclaration":
      return from(node["source"], node["typeOnly"] === true || onlyTypes(node["specifiers"]));
    case "CallExpression": {
      const callee = node["callee"] as Node;
      const loads = callee.type === "Import" || callee["value"] === "require" || callee["value"] === "createRequire";
      return loads ? from(argument(node, 0), false) : undefined;
    }
    case "NewExpression": {
      // new URL("./worker.ts", import.meta.url) is how a worker thread's entry point is referenced.
      const isUrl = (node["callee"] as Node)["value"] === "URL";
      const imported = isUrl ? from(argument(node, 0), false) : undefined;
      return imported?.specifier.endsWith(".ts") ? imported : undefined;
    }
    default:
      return undefined;
  }
}

/** Returns `a` for `import { a as b, type C } from`. A default or namespace import has no name to check. */
function valueNames(specifiers: unknown): string[] {
  const all = Array.isArray(specifiers) ? (specifiers as Node[]) : [];
  return all.filter((each) => each.type === "ImportSpecifier" && each["isTypeOnly"] !== true).map(exportedName);
}

function takenNames(specifiers: unknown): string[] {
  return Array.isArray(specifiers) ? (specifiers as Node[]).map(exportedName) : [];
}

/** Returns `a` for `import { a as b }` and `export { a as b } from`. */
function exportedName(specifier: Node): string {
  if (specifier.type === "ImportDefaultSpecifier") return "default";
  if (specifier.type === "ImportNamespaceSpecifier" || specifier.type === "ExportNamespaceSpecifier") return "*";
  return String(((specifier["imported"] ?? specifier["orig"] ?? specifier["local"]) as Node)["value"]);
}

function onlyTypes(specifiers: unknown): boolean {
  const all = Array.isArray(specifiers) ? (specifiers as Node[]) : [];
  return all.length > 0 && all.every((each) => each["isTypeOnly"] === true);
}

function argument(call: Node, index: number): unknown {
  const args = call["arguments"];
  return Array.isArray(args) ? (args[index] as { expression?: unknown } | undefined)?.expression : undefined;
}

/** `process.env` for a member of a name, `setTimeout()` for a call of a name, `new Date()` for the present time. */
function globalOf(node: Node): string | undefined {
  if (node.type === "MemberExpression") {
    const [object, property] = [node["object"], node["property"]];
    const isPlain = isNode(object) && object.type === "Identifier" && isNode(property);
    return isPlain ? `${String(object["value"])}.${String(property["value"] ?? "*")}` : undefined;
  }
  if (node.type === "NewExpression" && (node["callee"] as Node)["value"] === "Date") {
    const args = node["arguments"];
    return Array.isArray(args) && args.length > 0 ? undefined : "new Date()";
  }
  if (node.type === "CallExpression" && (node["callee"] as Node).type === "Identifier") {
    return `${String((node["callee"] as Node)["value"])}()`;
  }
  return undefined;
}
