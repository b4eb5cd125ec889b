/**
 * Formats text for API objects and keeps it within the API server's limits. A write with over-long text would be
 * rejected on every retry.
 */

/**
 * metav1.Condition and Berth's own schemas allow 32,768 characters. Counting bytes is safe, since text never has more
 * characters than bytes.
 */
export const MESSAGE_MAX_BYTES = 32_768;
/** The limit for the note of an events.k8s.io/v1 Event, which the API server counts in bytes. */
export const NOTE_MAX_BYTES = 1_024;

const ELLIPSIS = "…";
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/**
 * Truncates text to `maxBytes` of UTF-8, including a trailing ellipsis, without splitting a character. Text that fits
 * is returned unchanged.
 */
export function truncateToBytes(text: string, maxBytes: number): string {
  // A UTF-16 code unit takes at most three bytes in UTF-8.
  if (text.length * 3 <= maxBytes || byteLength(text) <= maxBytes) return text;
  const buffer = new Uint8Array(Math.max(0, maxBytes - byteLength(ELLIPSIS)));
  const { written } = encoder.encodeInto(text, buffer);
  // Decode a copy, because a slice would keep the whole original string in memory.
  return `${decoder.decode(buffer.subarray(0, written))}${ELLIPSIS}`;
}

/** The length of the text in UTF-8. */
export function byteLength(text: string): number {
  return encoder.encode(text).length;
}

/** Joins the first `max` strings, and adds "and N more" if any are left out. */
export function joinWithLimit(texts: readonly string[], max: number, separator: ", " | "; " = ", "): string {
  return joinFirst(texts.slice(0, max), texts.length, separator);
}

/** Like joinWithLimit, for a caller that has only the first texts of `total`. */
export function joinFirst(first: readonly string[], total: number, separator: ", " | "; " = ", "): string {
  const rest = total - first.length;
  const more = rest > 0 ? `${separator === "; " ? ";" : ""} and ${rest} more` : "";
  return `${first.join(separator)}${more}`;
}

/** Time as a Kubernetes MicroTime: RFC 3339 with exactly six decimals. */
export function microTime(wallMs: number): string {
  return new Date(wallMs).toISOString().replace("Z", "000Z");
}

/** The case-insensitive Levenshtein distance. It takes quadratic time, so use it only for names. */
export function editDistance(left: string, right: string): number {
  const [from, to] = [left.toLowerCase(), right.toLowerCase()];
  let row = Array.from({ length: to.length + 1 }, (_, index) => index);
  for (let i = 1; i <= from.length; i++) {
    const next = [i];
    for (let j = 1; j <= to.length; j++) {
      const substitution = (row[j - 1] ?? 0) + Number(from[i - 1] !== to[j - 1]);
      next.push(Math.min(substitution, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[to.length] ?? 0;
}
