/** The source of time. Pure code receives `now` (monotonic milliseconds) as a parameter and never uses a Clock. */
export interface Clock {
  /** Monotonic milliseconds from an arbitrary start. Use this for all deadlines and ages. */
  monotonicMs(): number;
  /**
   * Milliseconds since 1970. Use this for timestamps in API objects, such as condition times. It can jump, so do not
   * use it to measure durations.
   */
  wallMs(): number;
}

export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
};
