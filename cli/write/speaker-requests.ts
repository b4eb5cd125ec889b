/** Requests moves and drains by setting annotations on which the speakers act, and waits for the result. */

import { bgpNodesOf, listBgpReports } from "../../controller/view/bgp.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { apiPath, pointerSegment } from "../../lib/kube/path.ts";
import type { Json } from "../../lib/model/decode.ts";
import { API_VERSION } from "../../lib/model/meta.ts";
import { DRAINED_ANNOTATION } from "../../lib/model/node.ts";
import { MOVE_TO_ANNOTATION, parseVirtualIP, type VirtualIP } from "../../lib/model/virtual-ip.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { observeCluster } from "../cluster/dead-nodes.ts";
import { listItems, readLeaseView } from "../cluster/read.ts";
import type { Session } from "../connect/session.ts";
import { describeSilentSpeaker } from "../explain/holder.ts";
import { withProgress } from "../output/progress.ts";

/** As in kubectl: "client" sends no write request, and "server" has the API server check it without storing it. */
export const DRY_RUN_MODES = ["none", "client", "server"] as const;

export interface WriteSession extends Session {
  readonly dryRun: (typeof DRY_RUN_MODES)[number];
}

/** A generous limit, since passing an address to another node normally takes less than a second. */
const WAIT_TIMEOUT_MS = 10_000;
const POLL_INTERVAL_MS = 250;
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** Resolves once the node holds the address, or at once in a dry run. A failed or interrupted move is cancelled. */
export async function moveTo(session: WriteSession, { meta, address, holder }: VirtualIP, node: string): Promise<void> {
  const { api, sleep, dryRun } = session;
  const path = apiPath(API_VERSION, "virtualips", { name: meta.name });
  // The epoch makes the request apply only to the current holder, so it is carried out at most once.
  const request = `${node}/${holder?.epoch}`;
  if (dryRun !== "none") return annotate(session, path, MOVE_TO_ANNOTATION, request);
  const hasMoved = async () => parseVirtualIP(await api.get(path))?.holder?.node === node;
  let isInterrupted = false;
  const interrupt = (): void => {
    isInterrupted = true;
  };
  for (const signal of SIGNALS) process.once(signal, interrupt);
  try {
    await annotate(session, path, MOVE_TO_ANNOTATION, request);
    await waitUntil(
      sleep,
      `waiting for ${node} to announce ${address}`,
      async () => isInterrupted || (await hasMoved()),
    );
    if (await hasMoved()) return;
    const cause = isInterrupted ? "interrupted" : `timed out after ${WAIT_TIMEOUT_MS / 1_000} s`;
    // Only the holder acts on the request.
    const holderProblem = isInterrupted
      ? undefined
      : describeSilentSpeaker(await observeCluster(session), holder?.node ?? "");
    const remedy = holderProblem ?? `To see which nodes are eligible, run: kubectl berth explain ${address}`;
    const message = `the move of ${address} to node "${node}" was cancelled: ${cause}. ${remedy}`;
    throw new BerthError("api-timeout", message);
  } catch (thrown) {
    await cancelMove(api, meta.name, request);
    throw thrown;
  } finally {
    for (const signal of SIGNALS) process.off(signal, interrupt);
  }
}

/**
 * Removes the move annotation, which the holder could otherwise act on at any later time. Leaves it in place if another
 * user has since changed its value.
 */
async function cancelMove(api: KubeApi, name: string, request: string): Promise<void> {
  const path = apiPath(API_VERSION, "virtualips", { name });
  const pointer = `/metadata/annotations/${pointerSegment(MOVE_TO_ANNOTATION)}`;
  try {
    if (parseVirtualIP(await api.get(path))?.meta.annotations[MOVE_TO_ANNOTATION] !== request) return;
    await api.patch(path, "json", [
      { op: "test", path: pointer, value: request },
      { op: "remove", path: pointer },
    ]);
  } catch (thrown) {
    const { code, message } = BerthError.from(thrown);
    if (code === "not-found") return;
    const remedy = `kubectl annotate virtualip ${name} ${MOVE_TO_ANNOTATION}-`;
    throw new BerthError(
      "api-timeout",
      `the move failed and could not be cancelled (${message}), so it may still happen later. To cancel it, run: ${remedy}`,
    );
  }
}

/**
 * Waits until the node announces no address, in layer 2 or by BGP. Returns false at the timeout.
 * @param namespace The namespace of the speakers' Leases.
 */
export function waitUntilDrained({ api, sleep }: Session, node: string, namespace: string): Promise<boolean> {
  return waitUntil(sleep, `waiting for ${node} to hand over its addresses`, async () => {
    const vips = (await listItems(api, apiPath(API_VERSION, "virtualips"))).flatMap((raw) => parseVirtualIP(raw) ?? []);
    if (vips.some(({ holder }) => holder?.node === node)) return false;
    if (vips.every(({ bgp }) => bgp === undefined)) return true;
    const reports = listBgpReports(await readLeaseView(api, namespace));
    return !vips.some((vip) => bgpNodesOf(reports, vip).includes(node));
  });
}

/** Drains the node, or undrains it if `timestamp` is null. */
export function setDrained(session: WriteSession, node: string, timestamp: string | null): Promise<void> {
  return annotate(session, apiPath("v1", "nodes", { name: node }), DRAINED_ANNOTATION, timestamp);
}

export async function annotate(
  { api, dryRun }: WriteSession,
  path: string,
  name: string,
  value: string | null,
): Promise<void> {
  if (dryRun === "client") return;
  const body: Json = { metadata: { annotations: { [name]: value } } };
  await api.patch(path, "merge", body, dryRun === "server" ? { query: { dryRun: "All" } } : {});
}

/**
 * Polls until the condition is true or the time limit expires, showing `label` as progress. Returns whether it became
 * true.
 */
export function waitUntil(
  sleep: Session["sleep"],
  label: string,
  condition: () => Promise<boolean>,
  limitMs = WAIT_TIMEOUT_MS,
): Promise<boolean> {
  return withProgress(label, poll(sleep, condition, limitMs));
}

async function poll(sleep: Session["sleep"], condition: () => Promise<boolean>, limitMs: number): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < limitMs; waitedMs += POLL_INTERVAL_MS) {
    if (await condition()) return true;
    await sleep(POLL_INTERVAL_MS);
  }
  return condition();
}
