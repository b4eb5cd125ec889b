/** Tracks the interfaces whose sockets could not be opened, and reports changes. */
import type { FromWorker } from "./messages.ts";

export class SocketFailures {
  /** Error messages by interface name. Bounded by the node's links. */
  #current: ReadonlyMap<string, string> = new Map();

  get hasFailures(): boolean {
    return this.#current.size > 0;
  }

  /** Replaces the current failures and returns the messages to send to the main thread. */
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
