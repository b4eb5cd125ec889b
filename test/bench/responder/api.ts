/**
 * A fake API server of a two-node cluster for the speaker under measurement. It supports the lists, watches, JSON
 * patches and conditions that a speaker uses. It also plays the previous speaker on the node, which hands over the
 * Lease as in a rolling update, and the other node's speaker, whose Lease it renews. It only has to keep the speaker
 * working normally; the lab tests the speaker against a real API server.
 *
 *     node api.ts '{"port": …, "objects": {…}}'
 */

import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { Json, JsonObject } from "../../../lib/model/decode.ts";
import { NEXT_INSTANCE_ANNOTATION, PREVIOUS_INSTANCE_ANNOTATION } from "../../../lib/model/speaker-lease.ts";
import { applyJsonPatch } from "../../lib/kube/memory-api.ts";
import { type ClusterOptions, clusterObjects, PEER_LEASE } from "./cluster.ts";

const RENEW_MS = 3_000;
const BOOKMARK_MS = 30_000;

const { port, ...cluster } = JSON.parse(process.argv[2] ?? "") as ClusterOptions & { readonly port: number };
/** Objects by collection path and name. */
const objects = new Map<string, Map<string, JsonObject>>();
const watches = new Map<string, Set<ServerResponse>>();
let version = 1;

for (const [collection, list] of Object.entries(clusterObjects(cluster))) {
  objects.set(collection, new Map());
  for (const object of list) store(collection, object as JsonObject);
}

function metaOf(object: JsonObject): JsonObject {
  return object["metadata"] as JsonObject;
}

function store(collection: string, object: JsonObject): JsonObject {
  version += 1;
  const stored: JsonObject = { ...object, metadata: { ...metaOf(object), resourceVersion: String(version) } };
  const name = String(metaOf(object)["name"]);
  const type = objects.get(collection)?.has(name) ? "MODIFIED" : "ADDED";
  objects.get(collection)?.set(name, stored);
  for (const watch of watches.get(collection) ?? []) watch.write(`${JSON.stringify({ type, object: stored })}\n`);
  return stored;
}

function respond(request: IncomingMessage, response: ServerResponse, body: string): void {
  const url = new URL(request.url ?? "", "http://api");
  const path = url.pathname.replace(/\/status$/, "");
  const [, collection = "", name = ""] = /^(.*)\/([^/]+)$/.exec(path) ?? [];
  const found = objects.get(collection)?.get(name);
  if (path.startsWith("/apis/events.k8s.io/")) send(response, 201, JSON.parse(body) as Json);
  else if (objects.has(path) && url.searchParams.has("watch")) watch(path, url, response);
  else if (objects.has(path)) list(path, url, response);
  else if (found === undefined) refuse(response, 404, "NotFound", path);
  else if (request.method === "PATCH") {
    const contentType = request.headers["content-type"] ?? "";
    change(response, collection, () => patched(found, contentType, body));
  } else send(response, 200, found);
}

/** Stores the changed object. A failed `test` operation rejects the patch. */
function change(response: ServerResponse, collection: string, make: () => JsonObject): void {
  try {
    send(response, 200, store(collection, make()));
  } catch (thrown) {
    refuse(response, 422, "Invalid", String(thrown));
  }
}

/** Applies a JSON patch, or the conditions of a server-side apply. */
function patched(object: JsonObject, contentType: string, body: string): JsonObject {
  if (contentType === "application/json-patch+json") return handedOver(applyJsonPatch(object, JSON.parse(body)));
  const status = (object["status"] ?? {}) as JsonObject;
  const applied = ((JSON.parse(body) as JsonObject)["status"] as JsonObject)["conditions"] as JsonObject[];
  const types = new Set(applied.map((one) => one["type"]));
  const kept = ((status["conditions"] ?? []) as JsonObject[]).filter((one) => !types.has(one["type"]));
  return { ...object, status: { ...status, conditions: [...kept, ...applied] } };
}

/** The previous speaker hands its Lease to the one that is waiting for it. */
function handedOver(object: JsonObject): JsonObject {
  const annotations = metaOf(object)["annotations"] as JsonObject | undefined;
  const next = annotations?.[NEXT_INSTANCE_ANNOTATION];
  if (annotations === undefined || next === undefined) return object;
  const spec = object["spec"] as JsonObject;
  const { [NEXT_INSTANCE_ANNOTATION]: _next, ...kept } = annotations;
  const marked = { ...kept, [PREVIOUS_INSTANCE_ANNOTATION]: spec["holderIdentity"] };
  return {
    ...object,
    metadata: { ...metaOf(object), annotations: marked },
    spec: { ...spec, holderIdentity: next, renewTime: new Date().toISOString().replace("Z", "000Z") },
  };
}

function list(collection: string, url: URL, response: ServerResponse): void {
  const all = [...(objects.get(collection)?.values() ?? [])];
  const from = Number(url.searchParams.get("continue") ?? 0);
  const to = from + Number(url.searchParams.get("limit") ?? all.length);
  const metadata = { resourceVersion: String(version), ...(to < all.length ? { continue: String(to) } : {}) };
  send(response, 200, { kind: "List", metadata, items: all.slice(from, to) as Json[] });
}

/** No event is missed: the requested version is never far behind the last change, and everything since is sent. */
function watch(collection: string, url: URL, response: ServerResponse): void {
  const since = Number(url.searchParams.get("resourceVersion") ?? 0);
  response.writeHead(200, { "content-type": "application/json" }).flushHeaders();
  for (const object of objects.get(collection)?.values() ?? []) {
    if (Number(metaOf(object)["resourceVersion"]) > since) {
      response.write(`${JSON.stringify({ type: "MODIFIED", object })}\n`);
    }
  }
  const open = watches.get(collection) ?? new Set();
  watches.set(collection, open.add(response));
  response.on("close", () => open.delete(response));
}

function send(response: ServerResponse, status: number, body: Json): void {
  response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
}

function refuse(response: ServerResponse, code: number, reason: string, message: string): void {
  send(response, code, { kind: "Status", status: "Failure", code, reason, message });
}

setInterval(() => {
  const [collection, name] = PEER_LEASE;
  const lease = objects.get(collection)?.get(name);
  if (lease === undefined) return;
  const spec = lease["spec"] as JsonObject;
  store(collection, { ...lease, spec: { ...spec, renewTime: new Date().toISOString().replace("Z", "000Z") } });
}, RENEW_MS);

setInterval(() => {
  const object = { metadata: { resourceVersion: String(version) } };
  for (const open of watches.values()) {
    for (const response of open) response.write(`${JSON.stringify({ type: "BOOKMARK", object })}\n`);
  }
}, BOOKMARK_MS);

const server = createServer((request, response) => {
  const chunks: Buffer[] = [];
  request.on("data", (chunk: Buffer) => chunks.push(chunk));
  request.on("end", () => respond(request, response, Buffer.concat(chunks).toString()));
});
server.listen(port, "127.0.0.1", () => console.log("listening"));
// Exit when the parent process does.
process.stdin.on("end", () => process.exit(0)).resume();
