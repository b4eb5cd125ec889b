/**
 * A hash of everything that the speakers sent and wrote in a run. If two versions of the code give the same hash for
 * the same seeds, they behaved identically on the network and at the API server, to a fraction of a millisecond.
 */
import { createHash } from "node:crypto";

/** Text is hashed in chunks, because a run sends tens of thousands of frames. */
const CHUNK_LENGTH = 65_536;

/** Serialises a value with sorted keys. */
export function stableStringify(value: unknown): string {
  return (
    JSON.stringify(value, (_, child: unknown) => {
      if (typeof child !== "object" || child === null || Array.isArray(child)) return child;
      return Object.fromEntries(Object.entries(child).sort(([left], [right]) => (left < right ? -1 : 1)));
    }) ?? ""
  );
}

export class Transcript {
  readonly #hash = createHash("sha256");
  #text = "";

  /** Appends one line. The parts must not contain line breaks. */
  append(...parts: readonly (string | number)[]): void {
    this.#text += `${parts.join(" ")}\n`;
    if (this.#text.length > CHUNK_LENGTH) this.#flush();
  }

  #flush(): void {
    this.#hash.update(this.#text);
    this.#text = "";
  }

  /** The hash so far. More lines may be appended afterwards. */
  get digest(): string {
    this.#flush();
    return this.#hash.copy().digest("hex");
  }
}
