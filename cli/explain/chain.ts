/** The way of a connection to a Service, link by link, and the first one that is broken. */
export interface Link {
  readonly what: string;
  readonly state: "ok" | "open" | "broken";
  readonly lines: readonly string[];
  /** What to do. A broken link without it says so in its first line; an open one without it asks for nothing. */
  readonly wayOut?: string;
}

export interface Chain {
  readonly subject: string;
  readonly links: readonly Link[];
  /** One sentence: what to do. */
  readonly conclusion: string;
}

/** `whole` is what to say where there is nothing to do. */
export function buildChain(subject: string, links: readonly Link[], defaultConclusion: string): Chain {
  const first = links.find(({ state }) => state === "broken") ?? links.find(({ wayOut }) => wayOut !== undefined);
  return {
    subject,
    links,
    conclusion: first === undefined ? defaultConclusion : (first.wayOut ?? first.lines[0] ?? ""),
  };
}
