/** The NOTIFICATIONs with which the node ends a session although the router has made no mistake. */
import type { Notification } from "./messages.ts";

/**
 * The Cease subcodes (RFC 4486). A router drops the routes on any of them, and unlike after other errors, BIRD accepts a
 * new session at once.
 */
const CEASE_SUBCODES = { shutdown: 2, removed: 3, reconfigured: 6 } as const;
/** RFC 9384. */
export const CEASE_BFD_DOWN = 10;
const SHUTDOWN_TEXT = new TextEncoder().encode("the Berth speaker is stopping");

/** "restart" closes without a NOTIFICATION, which makes the router keep the routes (RFC 4724). */
export type StopCause = keyof typeof CEASE_SUBCODES | "restart";

/** Without graceful restart, a restart is a shutdown: the router drops the routes at once, and logs why. */
export function ceaseFor(cause: StopCause, hasGracefulRestart: boolean): Notification | undefined {
  if (cause === "restart") return hasGracefulRestart ? undefined : ceaseFor("shutdown", false);
  const data = cause === "shutdown" ? [SHUTDOWN_TEXT.length, ...SHUTDOWN_TEXT] : [];
  return { code: 6, subcode: CEASE_SUBCODES[cause], data };
}
