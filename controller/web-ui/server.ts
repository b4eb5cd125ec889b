/**
 * Serves the read-only web UI for `kubectl berth ui`. It listens on the pod's 127.0.0.1, so viewing it requires
 * permission to port-forward.
 */

import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { Informer, KubeApi } from "../../lib/kube/api.ts";
import { createInformer } from "../../lib/kube/informer.ts";
import { apiPath } from "../../lib/kube/path.ts";
import type { Json } from "../../lib/model/decode.ts";
import { parseEndpointSlice } from "../../lib/model/endpoint-slice.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { Random } from "../../lib/runtime/random.ts";
import { buildPlanContext } from "../ipam/context.ts";
import type { Leader } from "../leader/leader-loop.ts";
import { findDeadNodes } from "../view/dead-nodes.ts";
import { MoveFinder } from "../view/moves.ts";
import { type ReadyEndpoints, WEB_UI_PORT } from "../view/view.ts";
import type { WatchEvent, Watches } from "../watches.ts";
import { Browser } from "./browser.ts";
import { DOCUMENT } from "./document.ts";
import { buildPageState, MAX_MOVES, type PageState, type TimedMove } from "./page-state.ts";
import { STYLE } from "./style.ts";

export interface WebUiSource {
  /** The namespace in which the controller runs. */
  readonly namespace: string;
  readonly api: KubeApi;
  readonly watches: Watches;
  /** Returns the controller's leader election Lease as last seen. `changedMs` is when that Lease last changed. */
  readonly observedLease: () => Leader["observed"];
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** 0 lets the kernel choose. */
  readonly port?: number;
}

export interface WebUi {
  onWatchEvent(event: WatchEvent): void;
  /** Called once all caches have synced. */
  onSynced(): void;
  close(): void;
}

/** Content type and body, by path. */
const FILES: Readonly<Record<string, readonly [type: string, text: string]>> = {
  "/": ["text/html", DOCUMENT],
  "/style.css": ["text/css", STYLE],
  /**
   * `Browser` is the class with the page's client-side code. Interpolating it gives its source, which runs in the
   * user's browser.
   */
  "/browser.js": ["text/javascript", `new (${Browser})().start();`],
};
/** Forbids scripts, styles and connections from other origins, and embedding in another page. */
const HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
  "cache-control": "no-store",
};
/** An IP address or localhost. Any other host name could be a DNS rebinding attack by another site. */
const ALLOWED_HOST = /^(localhost|[\d.]+|\[[\da-f:.]+\])(:\d+)?$/i;

/** If the port is unavailable, the error is only logged, so that the controller keeps working. */
export function startWebUi(source: WebUiSource): WebUi {
  const { watches, clock, log, port = WEB_UI_PORT } = source;
  const moveFinder = new MoveFinder();
  /** The recent moves, newest first. Bounded by MAX_MOVES. */
  let moves: readonly TimedMove[] = [];
  /** Started when the page first shows a dead node, so that it costs nothing until then. */
  let slices: Informer<ReadyEndpoints> | undefined;
  const listSlices = (): readonly ReadyEndpoints[] => {
    slices ??= watchSlices(source);
    return slices.list();
  };
  const server = createServer((request, response) => {
    try {
      handleRequest(request, response, () => currentPageState(source, moves, listSlices));
    } catch (thrown) {
      log.error({ error: BerthError.from(thrown) }, "Failed to render status page");
      response.destroy();
    }
  });
  server.maxConnections = 64;
  server.on("error", (thrown) =>
    log.error({ port, error: BerthError.from(thrown, "os") }, "Failed to serve status page"),
  );
  server.listen(port, "127.0.0.1", () => log.info({ listens: server.address() }, "Serving status page"));
  return {
    onWatchEvent: ({ resource, key }) => {
      const move = resource === "virtualips" ? moveFinder.recordChange(key, watches.vips.get(key)) : undefined;
      if (move !== undefined) moves = [{ ...move, atMs: clock.wallMs() }, ...moves].slice(0, MAX_MOVES);
    },
    onSynced: () => moveFinder.setInitialList(watches.vips.list()),
    close: () => {
      slices?.stop();
      server.close();
      server.closeAllConnections();
    },
  };
}

function watchSlices({ api, clock, random, log }: WebUiSource): Informer<ReadyEndpoints> {
  const path = apiPath("discovery.k8s.io/v1", "endpointslices");
  const nothing = (): void => undefined;
  const options = { path, parse: parseReadyEndpoints, onChange: nothing, onSynced: nothing, isOptional: true };
  const informer = createInformer(api, options, { clock, random, log });
  informer.start();
  return informer;
}

function parseReadyEndpoints(raw: Json): ReadyEndpoints | undefined {
  const slice = parseEndpointSlice(raw);
  if (slice === undefined) return undefined;
  const ready = slice.endpoints.filter(({ ready, terminating }) => ready && !terminating);
  return { service: `${slice.meta.namespace}/${slice.service}`, ready: ready.map(({ nodeName }) => nodeName) };
}

/** Returns a string that explains the delay if there is nothing to show yet. */
function currentPageState(
  { namespace, watches, observedLease, clock }: WebUiSource,
  moves: readonly TimedMove[],
  listSlices: () => readonly ReadyEndpoints[],
): PageState | string {
  const missing = watches.missing().join(", ");
  if (missing !== "") return `The controller is starting. Waiting for caches to sync: ${missing}.`;
  const { services, vips, pools, nodes, leases, renewals } = watches;
  const { lease, changedMs } = observedLease();
  // Ages count up to the latest renewal of any Lease, and not up to now. Otherwise an API server outage would make
  // every node look dead. The view takes ages rather than states, because the plugin shares it and has no tracker.
  const latestMs = Math.max(changedMs, renewals.latestRenewalMs);
  const speakerAges = new Map(leases.list().map(({ node }) => [node, latestMs - renewals.renewedMs(node)]));
  const view = {
    namespace,
    services: services.list(),
    vips: vips.list(),
    pools: pools.list(),
    /** These two caches store a summary of each object. With the web UI enabled, `full` has the whole object too. */
    nodes: nodes.list().flatMap(({ full }) => full ?? []),
    speakers: leases.list().flatMap(({ full }) => full ?? []),
    controller: lease,
    context: buildPlanContext({ ...watches, clock }),
    wallMs: clock.wallMs(),
    leaseAges: { controller: latestMs - changedMs, speakers: speakerAges },
  };
  const slices = findDeadNodes(view).size === 0 ? [] : listSlices();
  return buildPageState({ ...view, slices }, moves, clock.monotonicMs() - changedMs);
}

function handleRequest(request: IncomingMessage, response: ServerResponse, state: () => PageState | string): void {
  const send = (status: number, type: string, text: string) =>
    response.writeHead(status, { ...HEADERS, "content-type": `${type}; charset=utf-8` }).end(text);
  if (request.method !== "GET") return void send(405, "text/plain", "method not allowed: use GET\n");
  if (!ALLOWED_HOST.test(request.headers.host ?? ""))
    return void send(403, "text/plain", "forbidden: the Host header must be localhost\n");
  if (request.url === "/state") {
    const result = state();
    if (typeof result === "string") send(503, "text/plain", result);
    else send(200, "application/json", JSON.stringify(result));
    return;
  }
  const [type, text] = FILES[request.url ?? ""] ?? [];
  if (type === undefined || text === undefined) send(404, "text/plain", "not found: the status page is at /\n");
  else send(200, type, text);
}
