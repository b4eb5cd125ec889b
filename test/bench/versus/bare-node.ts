/**
 * The baseline for the speaker's memory: the image's Node.js with the speaker's flags and environment, one idle worker
 * thread and one open TLS connection, but none of Berth's code or packages.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createServer } from "node:tls";
import { imageEnvironment, root } from "../../../scripts/image/names.ts";
import { memoryOfProcess, shippedNodeCommand } from "../processes.ts";

const CONNECT_TIMEOUT_MS = 10_000;
/** V8 shrinks an idle heap about eight seconds after the start. */
const SETTLE_MS = 15_000;

const fixture = (name: string): string => join(root, "test/lib/kube/fixtures", name);

/** Needs the built image, but neither root nor a lab. The TLS server runs in this process, on loopback. */
export async function measureBareNode(): Promise<{ anonymousMiB: number }> {
  const [key, cert] = ["new-server.key", "new-server.pem"].map((name) => readFileSync(fixture(name)));
  const server = createServer({ key, cert }, (socket) => socket.on("error", () => {}).resume());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const [node, ...flags] = shippedNodeCommand("speaker");
  const args = [...flags, join(import.meta.dirname, "bare-node.cjs"), String(port), fixture("new-ca.pem")];
  const child = spawn(node, args, { env: imageEnvironment, stdio: ["ignore", "ignore", "inherit"] });
  try {
    await once(child, "spawn");
    await once(server, "secureConnection", { signal: AbortSignal.timeout(CONNECT_TIMEOUT_MS) });
    await sleep(SETTLE_MS);
    if (child.pid === undefined || child.exitCode !== null) throw new Error("the bare Node.js process exited early");
    return { anonymousMiB: memoryOfProcess(child.pid).anon };
  } finally {
    child.kill("SIGKILL");
    server.close();
  }
}
