/** Which interfaces have no sockets, told when that changes. */
import type { FromWorker } from "../frames/messages.ts";

export class SocketFailures {
  /** Message by interface. BOUNDED by the links of the node. */
  #current: ReadonlyMap<string, string> = new Map();

  get hasFailures(): boolean {
    return this.#current.size > 0;
  }

  /** What to tell the main thread now that these have failed. */
  update(failures: readonly { readonly name: string; readonly message: string }[]): readonly FromWorker[] {
    const before = this.#current;
    this.#current = new Map(failures.map(({ name, message }) => [name, message]));
    const messages: FromWorker[] = failures
      .filter(({ name, message }) => before.get(name) !== message)
      .map(({ name, message }) => ({ type: "failed", message: `${name}: ${message}`, fatal: false }));
    if (before.size > 0 && this.#current.size === 0) messages.push({ type: "recovered" });
    return messages;
  }
}
