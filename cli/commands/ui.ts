/**
 * `kubectl berth ui`: forwards a local port to the controller's web UI, which messages call the status page. Each
 * connection goes to a controller pod that is ready at that moment.
 */
import { createServer, type Socket } from "node:net";
import { WEB_UI_PORT } from "../../controller/view/view.ts";
import { KubeError } from "../../lib/kube/errors.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { parseConditions } from "../../lib/model/conditions.ts";
import { fields, type Json, parseMeta } from "../../lib/model/decode.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { DEFAULT_NAMESPACE, findBerthNamespace, listItems, unlessForbidden } from "../cluster/read.ts";
import type { Session } from "../connect/session.ts";

const SELECTOR = "app.kubernetes.io/name=berth,app.kubernetes.io/component=controller";

/** Serves until the process exits. Port 0 lets the kernel choose a free port. */
export async function serveUi(session: Session, port: number, printLine: (line: string) => void): Promise<void> {
  const namespace = (await findBerthNamespace(session.api)) ?? (await guessNamespace(session));
  let lastError = "";
  let isReachable = false;
  const server = createServer((socket) => {
    // A failed connection is simply closed. The browser reconnects by itself, and the new connection selects a
    // controller pod afresh.
    socket.on("error", () => socket.destroy());
    forwardToController(session, namespace, socket).catch((thrown: unknown) => {
      const { message } = BerthError.from(thrown);
      if (isReachable && message !== lastError) printLine(message);
      lastError = message;
      socket.destroy();
    });
  });
  const listening = new Promise((resolve, reject) => server.once("listening", resolve).once("error", reject));
  server.listen(port, "127.0.0.1");
  await listening.catch((thrown: unknown) => {
    const message = `cannot listen on local port ${port} (${BerthError.from(thrown).message}). Use --port to choose another port`;
    throw new BerthError("os", message, { cause: thrown });
  });
  const bound = server.address();
  const url = `http://localhost:${typeof bound === "object" ? bound?.port : port}/`;
  isReachable = await fetch(url).then(
    ({ ok }) => ok,
    () => false,
  );
  if (!isReachable) throw new BerthError("not-found", lastError || disabledMessage(namespace));
  printLine(`${url} serves the Berth status page. Press Ctrl+C to stop`);
}

/** For an account that has permissions only in Berth's namespace, which the user then names with -n. */
async function guessNamespace({ api, namespace }: Session): Promise<string> {
  const pods = await unlessForbidden(listControllerPods(api, namespace));
  return pods?.length ? namespace : DEFAULT_NAMESPACE;
}

function listControllerPods(api: Session["api"], namespace: string): Promise<readonly Json[]> {
  return listItems(api, apiPath("v1", "pods", { namespace }), { labelSelector: SELECTOR });
}

function disabledMessage(namespace: string): string {
  return `the status page is disabled. Enable it with this command, then retry after the controllers have restarted: kubectl -n ${namespace} set env deployment/berth-controller BERTH_UI=true`;
}

async function forwardToController({ api, forward }: Session, namespace: string, socket: Socket): Promise<void> {
  try {
    await forward({ namespace, name: await findController(api, namespace) }, WEB_UI_PORT, socket);
  } catch (thrown) {
    const { message } = BerthError.from(thrown);
    if (thrown instanceof KubeError && thrown.status === 403) {
      const remedy = `You need permission to list pods, and to get and create pods/portforward, in namespace ${namespace}. If Berth runs in another namespace, name it with -n`;
      throw new BerthError("api-refused", `cannot access the status page (${message}). ${remedy}`, {
        cause: thrown,
      });
    }
    throw message.includes("connection refused")
      ? new BerthError("not-found", disabledMessage(namespace), { cause: thrown })
      : thrown;
  }
}

/** Picks the newest ready pod. If the UI has just been enabled, older pods do not serve it. */
async function findController(api: Session["api"], namespace: string): Promise<string> {
  const pods = await listControllerPods(api, namespace);
  const ready = pods.flatMap((raw) => {
    const conditions = parseConditions(fields(fields(raw)["status"])["conditions"]);
    const isReady = conditions.some(({ type, status }) => type === "Ready" && status === "True");
    const meta = parseMeta(raw);
    return isReady && meta !== undefined && meta.deletionTimestamp === undefined ? [meta] : [];
  });
  const [first] = ready.sort((left, right) => (left.creationTimestamp > right.creationTimestamp ? -1 : 1));
  if (first !== undefined) return first.name;
  throw new BerthError("not-found", `no controller pod is ready. Check the pods: kubectl -n ${namespace} get pods`);
}
