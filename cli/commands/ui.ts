/**
 * `kubectl berth ui`: forwards a local port to the controller's web UI, which messages call the status page. A pod on a
 * dead node stays ready for about 50 s, so the command keeps requesting the page, and changes pods if that fails. The
 * controllers' Lease would also show a live pod, but reading it takes another permission.
 */
import { createServer, type Socket } from "node:net";
import { WEB_UI_PORT } from "../../controller/view/view.ts";
import { isForbidden } from "../../lib/kube/errors.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { parseConditions } from "../../lib/model/conditions.ts";
import { fields, items, type Json, parseMeta } from "../../lib/model/decode.ts";
import { systemClock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { DEFAULT_NAMESPACE, findBerthNamespace, listItems, unlessForbidden } from "../cluster/read.ts";
import type { Session } from "../connect/session.ts";
import { withProgress } from "../output/progress.ts";

const SELECTOR = "app.kubernetes.io/name=berth,app.kubernetes.io/component=controller";
const CHECK_INTERVAL_MS = 1_000;
const RESPONSE_TIMEOUT_MS = 5_000;
/** Includes the start of `kubectl port-forward`. */
const FIRST_RESPONSE_TIMEOUT_MS = 15_000;
const ROLLOUT_TIMEOUT_MS = 90_000;

/** Serves until the process exits. Port 0 lets the kernel choose a free port. */
export async function serveUi(session: Session, port: number, printLine: (line: string) => void): Promise<void> {
  const namespace = (await findBerthNamespace(session.api)) ?? (await guessNamespace(session));
  const forwarder = new ControllerForwarder(session, namespace);
  let lastError: BerthError | undefined;
  let isServing = false;
  const server = createServer((socket) => {
    // A failed connection is simply closed. The browser reconnects by itself.
    socket.on("error", () => socket.destroy());
    forwarder.forward(socket).catch((thrown: unknown) => {
      const error = explainFailure(thrown, namespace);
      if (isServing && error.message !== lastError?.message) printLine(error.message);
      lastError = error;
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
  const awaitPage = async (): Promise<void> => {
    const deadlineMs = systemClock.monotonicMs() + ROLLOUT_TIMEOUT_MS;
    while (!(await forwarder.check(url))) {
      if (isForbidden(lastError?.cause) || !(await listControllerPods(session.api, namespace)).some(enablesUi))
        throw lastError ?? new BerthError("not-found", disabledMessage(namespace));
      if (systemClock.monotonicMs() > deadlineMs) throw notServedError(namespace, lastError);
      await session.sleep(CHECK_INTERVAL_MS);
    }
  };
  await withProgress("waiting for a controller to serve the page", awaitPage());
  isServing = true;
  printLine(`${url} serves the Berth status page. Press Ctrl+C to stop`);
  for (;;) {
    await session.sleep(CHECK_INTERVAL_MS);
    await forwarder.check(url);
  }
}

/** Forwards all connections to one ready controller pod, until that fails a check. */
class ControllerForwarder {
  readonly #session: Session;
  readonly #namespace: string;
  /** Bounded by the open connections. */
  readonly #sockets = new Set<Socket>();
  /** The ready pods, in the order in which they are tried. The first is in use. */
  #pods: readonly string[] = [];
  #isResponding = false;

  constructor(session: Session, namespace: string) {
    this.#session = session;
    this.#namespace = namespace;
  }

  async forward(socket: Socket): Promise<void> {
    const namespace = this.#namespace;
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
    const ready = await listReadyControllers(this.#session.api, namespace);
    this.#pods = [...new Set([...this.#pods.filter((pod) => ready.includes(pod)), ...ready])];
    const [name] = this.#pods;
    if (name === undefined)
      throw new BerthError("not-found", `no controller pod is ready. Check the pods: kubectl -n ${namespace} get pods`);
    await this.#session.forward({ namespace, name }, WEB_UI_PORT, socket);
  }

  /** Requests the page through the local port. If that fails, closes all connections and moves on to the next pod. */
  async check(url: string): Promise<boolean> {
    const signal = AbortSignal.timeout(this.#isResponding ? RESPONSE_TIMEOUT_MS : FIRST_RESPONSE_TIMEOUT_MS);
    this.#isResponding = await fetch(url, { signal })
      .then((response) => response.text().then(() => response.ok))
      .catch(() => false);
    if (this.#isResponding) return true;
    this.#pods = [...this.#pods.slice(1), ...this.#pods.slice(0, 1)];
    for (const socket of this.#sockets) socket.destroy();
    return false;
  }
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
  return `the status page is disabled. Enable it with this command, then retry: kubectl -n ${namespace} set env deployment/berth-controller BERTH_UI=true`;
}

function enablesUi(pod: Json): boolean {
  const containers = items(fields(fields(pod)["spec"])["containers"]).map(fields);
  const variables = containers.flatMap(({ env }) => items(env).map(fields));
  return variables.some(({ name, value }) => name === "BERTH_UI" && value === "true");
}

function notServedError(namespace: string, lastError: BerthError | undefined): BerthError {
  const cause = lastError === undefined || lastError.code === "not-found" ? "" : ` (${lastError.message})`;
  const message = `the status page is enabled, but no controller serves it${cause}. Check the pods: kubectl -n ${namespace} get pods -o wide`;
  return new BerthError("not-found", message);
}

function explainFailure(thrown: unknown, namespace: string): BerthError {
  const error = BerthError.from(thrown);
  if (isForbidden(thrown)) {
    const remedy = `You need permission to list pods, and to get and create pods/portforward, in namespace ${namespace}. If Berth runs in another namespace, name it with -n`;
    return new BerthError("api-refused", `cannot access the status page (${error.message}). ${remedy}`, {
      cause: thrown,
    });
  }
  return error.message.includes("connection refused")
    ? new BerthError("not-found", disabledMessage(namespace), { cause: thrown })
    : error;
}

/** The newest first. If the UI has just been enabled, older pods do not serve it. */
async function listReadyControllers(api: Session["api"], namespace: string): Promise<readonly string[]> {
  const pods = await listControllerPods(api, namespace);
  const ready = pods.flatMap((raw) => {
    const conditions = parseConditions(fields(fields(raw)["status"])["conditions"]);
    const isReady = conditions.some(({ type, status }) => type === "Ready" && status === "True");
    const meta = parseMeta(raw);
    return isReady && meta !== undefined && meta.deletionTimestamp === undefined ? [meta] : [];
  });
  return ready
    .sort((left, right) => (left.creationTimestamp > right.creationTimestamp ? -1 : 1))
    .map(({ name }) => name);
}
