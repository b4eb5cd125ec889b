/** Runs in the slowed process, so it must not refer to anything else in this file. */
function slowClock(factor: number): void {
  const now = performance.now.bind(performance);
  performance.now = () => now() / factor;
  for (const name of ["setTimeout", "setInterval"] as const) {
    const start: (run: () => void, delayMs: number) => unknown = globalThis[name];
    Object.assign(globalThis, { [name]: (run: () => void, delayMs = 0) => start(run, delayMs * factor) });
  }
}

/** A Node.js flag that makes the main thread's monotonic clock and global timers run `factor` times slower. */
export function slowClockFlag(factor: number): string {
  return `--import=data:text/javascript,${encodeURIComponent(`(${slowClock})(${factor})`)}`;
}
