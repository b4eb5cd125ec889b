/** Splits a watch stream into lines, each of which is one JSON event. A line may span several chunks. */
import { fail, ok, type Result } from "../runtime/result.ts";

/** An object is at most 1.5 MiB in etcd, but its JSON can be several times larger. */
export const MAX_LINE_BYTES = 16 * 1024 * 1024;
const NEWLINE = 10;

export class LineSplitter {
  /** The chunks of the current incomplete line. Bounded by MAX_LINE_BYTES in total. */
  #parts: Buffer[] = [];
  #bytes = 0;

  /**
   * Returns the non-empty lines that this chunk completes, without newlines. Fails with "line-too-long" if a line
   * exceeds MAX_LINE_BYTES, after which the rest of the stream is unusable.
   */
  push(chunk: Buffer): Result<readonly string[], "line-too-long"> {
    const lines: string[] = [];
    let from = 0;
    for (let end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE, from)) {
      const text = this.#completeLine(chunk.subarray(from, end));
      if (text.trim() !== "") lines.push(text);
      from = end + 1;
    }
    if (from < chunk.length) this.#bufferPartialLine(chunk.subarray(from));
    return this.#bytes > MAX_LINE_BYTES ? fail("line-too-long") : ok(lines);
  }

  #completeLine(last: Buffer): string {
    // Nearly all lines fit in one chunk and need no copy. Otherwise the bytes are joined before decoding, so that no
    // multi-byte character is split.
    if (this.#parts.length === 0) return last.toString("utf8");
    const text = Buffer.concat([...this.#parts, last]).toString("utf8");
    this.#parts = [];
    this.#bytes = 0;
    return text;
  }

  #bufferPartialLine(rest: Buffer): void {
    this.#parts.push(rest);
    this.#bytes += rest.length;
  }
}
