/**
 * Reaches the API server through `kubectl proxy`, so that every kubeconfig, login method and flag works as in kubectl.
 * One `kubectl get --raw` for each request would be simpler, but would log in each time. The proxy runs until the
 * command ends.
 */
import { randomUUID } from "node:crypto";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { KubeApi } from "../../lib/kube/api.ts";
import { createKubeApi } from "../../lib/kube/client.ts";
import { KubeError } from "../../lib/kube/errors.ts";
import { plainHttpConfig } from "../../lib/kube/kubeconfig.ts";
import type { HttpResponse } from "../../lib/kube/transport.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { toOneLine } from "../output/errors.ts";
import { IS_WINDOWS, type Kubectl, type KubectlServer, startKubectlServer } from "./kubectl.ts";
import { interceptRequests, USER_AGENT } from "./requests.ts";

/** A Unix socket's whole path is limited to 104 bytes on macOS and 108 on Linux. */
const MAX_TMPDIR_BYTES = 70;
/** How long after a broken connection kubectl's exit may become known. */
const EXIT_NOTICE_MS = 250;

interface RunningProxy extends KubectlServer {
  readonly api: KubeApi;
}

/**
 * Ctrl+C ends kubectl too, while `move` still has to cancel its request. So if kubectl has exited, the next request
 * starts it again, and an interrupted request is repeated once. All the CLI's writes are safe to repeat.
 * @param logIn Called after each start, before any other request.
 */
export async function connectThroughProxy(kubectl: Kubectl, logIn: (api: KubeApi) => Promise<void>): Promise<KubeApi> {
  let running: Promise<RunningProxy> | undefined;
  let latest: KubeApi;
  const ensureRunning = (): Promise<RunningProxy> => {
    running ??= startProxy(kubectl).then(async (proxy) => {
      latest = proxy.api;
      void proxy.exited.then(() => {
        running = undefined;
      });
      await logIn(proxy.api);
      return proxy;
    });
    return running;
  };
  await ensureRunning();
  return interceptRequests(
    () => {
      // A watch cannot wait for a restart. It fails, and its retry finds kubectl running.
      ensureRunning().catch(() => {});
      return latest;
    },
    async (send) => {
      const { api, exited } = await ensureRunning();
      try {
        return await send(api);
      } catch (thrown) {
        // Only an error of the connection to kubectl has a cause.
        const isDisconnected = thrown instanceof KubeError && thrown.cause !== undefined;
        if (!isDisconnected || (await Promise.race([exited, sleep(EXIT_NOTICE_MS)])) === undefined) throw thrown;
        return send((await ensureRunning()).api);
      }
    },
  );
}

/**
 * The proxy acts with the user's credentials, so other local users must not reach it. It listens on a Unix socket in a
 * private directory. Node.js has no Unix sockets on Windows, so there it serves only a secret path on a loopback port.
 * Windows, unlike Unix, hides the command line with that secret from other users.
 */
async function startProxy(kubectl: Kubectl): Promise<RunningProxy> {
  const directory = IS_WINDOWS ? undefined : createPrivateDirectory();
  const socketPath = directory && join(directory, "api");
  const prefix = `/${randomUUID()}/`;
  const listen = socketPath
    ? [`--unix-socket=${socketPath}`]
    : ["--address=127.0.0.1", "--port=0", `--api-prefix=${prefix}`];
  const args = ["proxy", "--append-server-path", ...listen];
  const server = await startKubectlServer(kubectl, args, /Starting to serve on (\S+)/, directory);
  const config = plainHttpConfig(socketPath ? "http://localhost" : `http://${server.address}${prefix}`);
  return { ...server, api: createKubeApi({ config, userAgent: USER_AGENT, socketPath, parseProxyError }) };
}

function createPrivateDirectory(): string {
  const parent = Buffer.byteLength(tmpdir()) <= MAX_TMPDIR_BYTES ? tmpdir() : "/tmp";
  try {
    return mkdtempSync(join(parent, "kubectl-berth-"));
  } catch (thrown) {
    const message = `cannot create a temporary directory (${BerthError.from(thrown).message}). Set TMPDIR to a writable directory`;
    throw new BerthError("os", message, { cause: thrown });
  }
}

/** kubectl reports its own failures as HTTP 500 in plain text. The API server's errors are JSON. */
function parseProxyError({ status, headers, text }: HttpResponse): KubeError | undefined {
  if (status !== 500 || !headers["content-type"]?.startsWith("text/plain")) return undefined;
  const message = toOneLine(text);
  return /^getting credentials|^oidc:|^failed to refresh token/.test(message)
    ? new KubeError("api-refused", message, { status: 401 })
    : new KubeError("api-unreachable", message);
}
