/** A fake client for tests of which API calls are made. */

import type { KubeApi } from "../../lib/kube/api.ts";
import { KubeError } from "../../lib/kube/errors.ts";
import type { Json } from "../../lib/model/decode.ts";
import { clientOf } from "../lib/kube/memory-api.ts";

export type Responder = (verb: string, path: string, body: Json | undefined) => Json;

/** A fake client that responds immediately from a function and records every call. */
export function respondingWith(respond: Responder): { api: KubeApi; calls: string[] } {
  const calls: string[] = [];
  const api = clientOf(async (verb, path, body) => {
    calls.push(`${verb} ${path}`);
    return respond(verb, path, body);
  });
  return { api, calls };
}

export const notFound = () => {
  throw new KubeError("not-found", "not found", { status: 404 });
};
