/**
 * One open watch on the API server. Splits the response stream into lines, parses each line as an event, and passes it
 * to the handlers.
 */
import { asText, fields, type Json } from "../model/decode.ts";
import { BerthError } from "../runtime/errors.ts";
import type { WatchHandle, WatchHandlers } from "./api.ts";
import { errorFromThrown, KubeError } from "./errors.ts";
import { LineSplitter, MAX_LINE_BYTES } from "./line-splitter.ts";

/** Whatever happens to the connection, calls `onEnd` exactly once and delivers no events after that. */
export class OpenWatch implements WatchHandle {
  readonly #handlers: WatchHandlers;
  readonly #unregister: () => void;
  readonly #lines = new LineSplitter();
  #ended = false;
  #disconnect: () => void = () => {};

  /** `unregister` removes this watch from the API client's set of open watches. It is called when the watch ends. */
  constructor(handlers: WatchHandlers, unregister: () => void) {
    this.#handlers = handlers;
    this.#unregister = unregister;
  }

  get ended(): boolean {
    return this.#ended;
  }

  /** `disconnect` closes the underlying connection. It is called immediately if the watch has already ended. */
  attachConnection(disconnect: () => void): void {
    this.#disconnect = disconnect;
    if (this.#ended) disconnect();
  }

  close(): void {
    this.end(undefined);
  }

  end(error: BerthError | undefined): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#unregister();
    this.#disconnect();
    this.#handlers.onEnd(error);
  }

  handleChunk(chunk: Buffer): void {
    const lines = this.#lines.push(chunk);
    for (const line of lines.ok ? lines.value : []) {
      if (this.#ended) return;
      this.#handleLine(line);
    }
    if (!lines.ok) this.end(new KubeError("api-unreachable", `watch: line exceeds ${MAX_LINE_BYTES} bytes`));
  }

  /** An unreadable line or a handler that throws ends the watch, so that a lost event cannot go unnoticed. */
  #handleLine(line: string): void {
    try {
      const { type, object } = parseEvent(line);
      this.#handlers.onEvent(type, object);
    } catch (thrown) {
      this.end(BerthError.from(thrown));
    }
  }
}

/** Throws a KubeError if the line is not JSON. */
function parseEvent(line: string): { readonly type: string; readonly object: Json } {
  try {
    const { type, object } = fields(JSON.parse(line) as Json);
    return { type: asText(type) ?? "", object: object ?? null };
  } catch (thrown) {
    throw errorFromThrown(thrown, "watch: line is not valid JSON");
  }
}
