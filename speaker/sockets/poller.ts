/**
 * Wraps poll(2) for the frame worker. It also polls an eventfd, which the main thread writes to wake the worker after
 * posting a message to it.
 */
import { checkSyscall, EINTR, errno, libc, POLLERR, POLLIN, SOCK_CLOEXEC, SOCK_NONBLOCK } from "./libc.ts";

const POLLFD_BYTES = 8;
/**
 * Check for messages from the main thread at least once in this many polls, even without a wake-up. At startup, the
 * main thread can post messages before it has been sent the eventfd's descriptor.
 */
const MESSAGE_CHECK_EVERY_POLLS = 16;

export class Poller {
  readonly wakeFd: number;
  readonly #eventfdReadBuffer = new Uint8Array(new ArrayBuffer(8));
  #pollfds = new Uint8Array(new ArrayBuffer(POLLFD_BYTES));
  #view = new DataView(this.#pollfds.buffer);
  /** The index of each file descriptor in the pollfd array. */
  #slots: ReadonlyMap<number, number> = new Map();
  #readyCount = 0;
  #pollCount = 0;

  constructor() {
    this.wakeFd = checkSyscall("eventfd", libc.eventfd(0, SOCK_NONBLOCK | SOCK_CLOEXEC));
  }

  /** Sets the descriptors to poll, in addition to the eventfd. None of them counts as ready until the next `wait`. */
  watch(fds: readonly number[]): void {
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
    this.#pollCount++;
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

  /**
   * Whether to check for messages from the main thread: it signalled the eventfd, no descriptor is ready, or the
   * periodic check is due. Resets the eventfd.
   */
  shouldCheckMessages(): boolean {
    if (this.isReady(this.wakeFd)) {
      libc.read(this.wakeFd, this.#eventfdReadBuffer, this.#eventfdReadBuffer.length);
      return true;
    }
    return this.#readyCount === 0 || this.#pollCount % MESSAGE_CHECK_EVERY_POLLS === 0;
  }
}
