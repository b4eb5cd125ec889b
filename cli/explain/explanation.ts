/**
 * `kubectl berth explain` prints a chain of checks that follows the path of a connection to a Service. A link is one
 * such check. The field names and states are part of the `-o json` output.
 */
export interface Link {
  /** The label of the check, such as "Pool" or "Endpoints". */
  readonly what: string;
  /** "ok" means that the check passed, "open" is a warning or information, and "broken" means that it failed. */
  readonly state: "ok" | "open" | "broken";
  /** What the check found, as lines of output. */
  readonly lines: readonly string[];
  /**
   * The remedy. A "broken" link without this field gives its remedy in the first of `lines`. An "open" link without
   * this field needs no action.
   */
  readonly wayOut?: string;
  /** Set on an "open" link whose check was not made. `lines` says why. */
  readonly isSkipped?: true;
  /** When the announcing node last changed, in RFC 3339. `lines` gives only the age. */
  readonly since?: string;
}

export interface Explanation {
  /** What is being explained, such as "Service shop/web" or "Address 192.0.2.10". */
  readonly subject: string;
  readonly links: readonly Link[];
  /** What to do next. */
  readonly conclusion: string;
  /** How to test the connection, and what each outcome means. Absent if a link is broken. */
  readonly nextSteps?: readonly string[];
}

/**
 * Concludes with the remedy of the first broken link, or else of the first link that has a remedy. `defaultConclusion`
 * is used if there is nothing to fix.
 */
export function buildExplanation(subject: string, links: readonly Link[], defaultConclusion: string): Explanation {
  const first = links.find(({ state }) => state === "broken") ?? links.find(({ wayOut }) => wayOut !== undefined);
  return {
    subject,
    links,
    conclusion: first === undefined ? defaultConclusion : (first.wayOut ?? first.lines[0] ?? ""),
  };
}

export function skippedLink(what: string, reason: string): Link {
  return { what, state: "open", isSkipped: true, lines: [`not checked: ${reason}`] };
}

export function warningLink(what: string, message: string): Link {
  return { what, state: "open", lines: [message], wayOut: message };
}
