/**
 * The main thread's watchdog for the frame worker. A hung worker replies to nothing while the node's Lease is still
 * renewed, so addresses would be handed to this node again and again. The process must therefore exit, and the kubelet
 * restarts it.
 *
 * The watchdog counts ticks of the main thread's timer, not elapsed time. A process that was paused sees one tick
 * instead of a minute. On a loaded machine, where both threads wait for a CPU, the ticks are delayed as much as the
 * worker.
 */

/**
 * A tick is one second, and the worker posts a message every second. The worker's fence handles shorter stalls by
 * itself.
 */
export const MAX_MISSED_TICKS = 10;

export class WorkerWatchdog {
  /**
   * Ticks since the worker's last message. Undefined before its first message: until then the speaker is not ready and
   * has not requested its Lease. A worker that hangs before that is not restarted.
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
