/** Converts regular expressions for interface names into the globs (`*` and `?`) that an IPPool accepts. */

interface InterfaceGlobs {
  readonly globs: readonly string[];
  /** False if the globs also match names that the expression does not. */
  readonly isExact: boolean;
}

/** One character, class or escape, followed by an optional quantifier. */
const TERM = /(\[[^\]]+\]|\\[dw.-]|[\w.@:-])([*+?]|\{\d+(?:,\d*)?\})?/gy;
/** A group of alternatives that has no quantifier and contains no other group. */
const GROUP = /\((?:\?:)?([^()]*)\)(?![*+?{])/;
/** Both keep the expansion of groups small. */
const MAX_EXPRESSION_LENGTH = 256;
const MAX_GLOBS = 64;

/** The expression matches anywhere in a name unless it is anchored, as in Go. Returns undefined if it is too complex. */
export function regexToGlobs(expression: string): InterfaceGlobs | undefined {
  const alternatives = expression.length > MAX_EXPRESSION_LENGTH ? undefined : expandGroups(expression);
  const converted = alternatives?.flatMap((text) => text.split("|")).map(convertAlternative);
  if (!converted?.every((item) => item !== undefined)) return undefined;
  return { globs: [...new Set(converted.map(({ glob }) => glob))], isExact: converted.every(({ isExact }) => isExact) };
}

function expandGroups(expression: string): readonly string[] | undefined {
  let texts = [expression];
  // The loop ends because each iteration removes a pair of parentheses.
  while (texts.some((text) => GROUP.test(text))) {
    texts = texts.flatMap((text) =>
      (GROUP.exec(text)?.[1] ?? "").split("|").map((choice) => text.replace(GROUP, () => choice)),
    );
    if (texts.length > MAX_GLOBS) return undefined;
  }
  return texts;
}

function convertAlternative(text: string): { readonly glob: string; readonly isExact: boolean } | undefined {
  const body = text.replace(/^\^|\$$/g, "");
  const terms = [...body.matchAll(TERM)];
  if (terms.map(([term]) => term).join("") !== body) return undefined;
  let isExact = true;
  const parts = terms.map(([, atom = "", quantifier]) => {
    const isClass = /^(\[|\\[dw])/.test(atom);
    const single = isClass || atom === "." ? "?" : atom.replace("\\", "");
    isExact &&= quantifier === undefined ? !isClass : atom === "." && (quantifier === "*" || quantifier === "+");
    if (quantifier === undefined) return single;
    return quantifier === "+" ? `${single}*` : "*";
  });
  const glob = `${text.startsWith("^") ? "" : "*"}${parts.join("")}${text.endsWith("$") ? "" : "*"}`;
  return { glob: glob.replace(/\*+/g, "*") || "*", isExact };
}
