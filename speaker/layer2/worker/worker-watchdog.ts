/**
 * The main thread's watchdog. A hung worker replies to nothing, but the main thread keeps renewing the node's Lease, so
 * the node looks healthy and would be given addresses again and again. The process must therefore exit, and the kubelet
 * restarts it.
 *
 * The watchdog counts ticks of the main thread's timer, not elapsed time, so that it does not fire when both threads
 * were delayed. A process that was paused for a minute sees a single tick. On a loaded machine, where both threads wait
 * for a CPU, the ticks are delayed as much as the worker.
 */

/**
 * A tick is one second, and the worker posts a message every second. The worker recovers from shorter stalls without a
 * restart.
 */
export const MAX_MISSED_TICKS = 10;

export class WorkerWatchdog {
  /**
   * Ticks since the worker's last message. Undefined before its first message. A worker that hangs that early is not
   * restarted, but the pod then never becomes ready or acquires its Lease, so it is given no addresses.
   */
  #missedTicks: number | undefined;

  onWorkerMessage(): void {
    this.#missedTicks = 0;
  }

  /** Counts a timer tick. Returns true exactly once, when the worker has missed too many. */
  tick(): boolean {
    if (this.#missedTicks === undefined) return false;
    this.#missedTicks += 1;
    return this.#missedTicks === MAX_MISSED_TICKS;
  }
}
