import { join } from "node:path";
import { root } from "../../scripts/image/names.ts";
import { inNamespace } from "../lab/host/run.ts";
import { Spawned } from "../lab/network/spawned.ts";

/** The logs of the last run. */
export const logDir = join(root, "build/test/guest-logs");

/**
 * Starts a daemon in a network namespace. It also gets its own PID and mount namespaces, so that its children and its
 * mounts disappear when it is killed or the test process dies.
 */
export function startDaemon(name: string, namespace: string, argv: readonly string[]): Spawned {
  const logged = ["sh", "-c", 'exec "$@" >>"$0" 2>&1', join(logDir, `${name}.log`)];
  const contained = ["setpriv", "--pdeathsig=KILL", "unshare", "--pid", "--mount-proc", "--kill-child"];
  return new Spawned([...logged, ...inNamespace(namespace, [...contained, ...argv])]);
}
