/**
 * The exec startup probe of the controller and speaker pods. It waits for the program to start instead of failing at
 * once, so the kubelet normally has to launch this Node.js process only once. If the probe fails, the kubelet copies
 * its output into an event, where `kubectl berth doctor` finds it.
 */
import { STARTUP_SOCKET_VARIABLE, waitForStartup } from "./startup-socket.ts";

/** Must stay below the probe's timeoutSeconds in the manifest, or the output is lost. */
const WAIT_MS = 20_000;

function finish(problem: string | undefined): void {
  if (problem === undefined) return;
  console.log(problem);
  process.exitCode = 1;
}

const name = process.env[STARTUP_SOCKET_VARIABLE];
if (name) void waitForStartup(name, WAIT_MS).then(finish);
else finish(`${STARTUP_SOCKET_VARIABLE} is not set: set it to the pod's metadata.uid, or remove the startupProbe`);
