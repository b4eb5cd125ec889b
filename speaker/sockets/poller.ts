/**
 * Wraps poll(2) for the frame worker. It also polls an eventfd, which the main thread writes to wake the worker after
 * posting a message to it.
 */
import { writeSync } from "node:fs";
import { checkSyscall, EINTR, errno, libc, POLLERR, POLLIN, SOCK_CLOEXEC, SOCK_NONBLOCK } from "./libc.ts";

const POLLFD_BYTES = 8;
/** Writing this to an eventfd makes it ready. */
export const EVENTFD_INCREMENT = Uint8Array.from([1, 0, 0, 0, 0, 0, 0, 0]);

export class Poller {
  readonly wakeFd: number;
  readonly #eventfdReadBuffer = new Uint8Array(new ArrayBuffer(8));
  #pollfds = new Uint8Array(new ArrayBuffer(POLLFD_BYTES));
  #view = new DataView(this.#pollfds.buffer);
  /** The index of each file descriptor in the pollfd array. */
  #slots: ReadonlyMap<number, number> = new Map();
  #readyCount = 0;

  constructor() {
    this.wakeFd = checkSyscall("eventfd", libc.eventfd(0, SOCK_NONBLOCK | SOCK_CLOEXEC));
  }

  /** Sets the descriptors to poll, in addition to the eventfd. None of them counts as ready until the next `wait`. */
  setFds(fds: readonly number[]): void {
    const all = [this.wakeFd, ...fds];
    this.#pollfds = new Uint8Array(new ArrayBuffer(POLLFD_BYTES * all.length));
    this.#view = new DataView(this.#pollfds.buffer);
    all.forEach((fd, slot) => {
      this.#view.setInt32(slot * POLLFD_BYTES, fd, true);
      this.#view.setInt16(slot * POLLFD_BYTES + 4, POLLIN, true);
    });
    this.#slots = new Map(all.map((fd, slot) => [fd, slot]));
  }

  /** Waits until a descriptor is ready or the timeout expires. Throws if poll(2) fails, except with EINTR. */
  wait(timeoutMs: number): void {
    this.#readyCount = libc.poll(this.#pollfds, this.#slots.size, timeoutMs);
    if (this.#readyCount < 0) {
      if (errno() !== EINTR) checkSyscall("poll", this.#readyCount);
      for (const slot of this.#slots.values()) this.#view.setInt16(slot * POLLFD_BYTES + 6, 0, true);
      this.#readyCount = 0;
    }
  }

  anyReady(): boolean {
    return this.#readyCount > 0;
  }

  isReady(fd: number): boolean {
    const slot = this.#slots.get(fd);
    if (slot === undefined) return false;
    return (this.#view.getInt16(slot * POLLFD_BYTES + 6, true) & (POLLIN | POLLERR)) !== 0;
  }

  /** Makes the eventfd ready for the next `wait`. */
  wake(): void {
    writeSync(this.wakeFd, EVENTFD_INCREMENT);
  }

  /** Call this before reading the messages, so that one posted meanwhile ends the next `wait`. */
  resetWake(): void {
    libc.read(this.wakeFd, this.#eventfdReadBuffer, this.#eventfdReadBuffer.length);
  }
}
