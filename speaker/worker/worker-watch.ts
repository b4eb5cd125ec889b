/**
 * The main thread's eye on the frame worker. One that hangs answers nothing, while the Lease beats on and promises that it does: addresses
 * would be offered to this node, and handed to it, again and again. So the process must end, and the kubelet starts it anew.
 *
 * Counted are turns of the main thread's own timer, not time: whoever was stopped and goes on finds one turn, not a minute, and on a
 * loaded machine, where both threads wait for a processor, the turns are as late as the worker.
 */

/** Of a second each. The worker speaks every second; its fence calls a tenth of this time a long gap, and mends that by itself. */
export const MAX_MISSED_TICKS = 10;

export class WorkerWatchdog {
  /**
   * Turns since its last word; undefined before the first: until then the speaker is not ready, and its Lease not asked for. One that hangs before
   * that is not started anew.
   */
  #missedTicks: number | undefined;

  onWorkerMessage(): void {
    this.#missedTicks = 0;
  }

  /** A turn of the timer is over; true once, when the worker has been silent for too many of them. */
  tick(): boolean {
    if (this.#missedTicks === undefined) return false;
    this.#missedTicks += 1;
    return this.#missedTicks === MAX_MISSED_TICKS;
  }
}
