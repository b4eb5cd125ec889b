/**
 * Parses a Service, keeping only the annotations that Berth reads and a few that may have been meant for it. Dropping
 * the rest saves cache memory, and time on every reconcile. There can be thousands of Services with up to 256 KiB of
 * annotations each, and `kubectl apply` stores a copy of the whole object in an annotation.
 */

import { MARK_PODS_ANNOTATION } from "../../../lib/model/dead-nodes.ts";
import { asText, fields, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { parseService, type Service } from "../../../lib/model/service.ts";
import { STEER_BACKENDS_ANNOTATION } from "../../../lib/model/steering.ts";
import { byteLength, truncateToBytes } from "../../../lib/model/text.ts";
import {
  HOSTNAME_ANNOTATION,
  IPS_ANNOTATIONS,
  POOL_ANNOTATIONS,
  RENUMBER_ANNOTATION,
  SHARING_ANNOTATIONS,
} from "./requests.ts";
import { mayBeMeantForBerth } from "./unknown-annotations.ts";

const SUPPORTED_ANNOTATIONS = [
  MARK_PODS_ANNOTATION,
  ...POOL_ANNOTATIONS,
  ...IPS_ANNOTATIONS,
  RENUMBER_ANNOTATION,
  ...SHARING_ANNOTATIONS,
  HOSTNAME_ANNOTATION,
  STEER_BACKENDS_ANNOTATION,
];
/** The warning about unknown annotations lists at most this many, so more need not be kept. */
const MAX_UNSUPPORTED_ANNOTATIONS = 4;
/**
 * The size limit for all annotation values together, enough for about thirty pool names and the addresses. Values are
 * counted in the order of SUPPORTED_ANNOTATIONS, and whatever exceeds the limit is cut off.
 */
const MAX_TOTAL_VALUE_BYTES = 4_096;

export function parseServiceWithRelevantAnnotations(raw: Json): Service | undefined {
  const object = fields(raw);
  const metadata = fields(object["metadata"]);
  const annotations = filterAnnotations(fields(metadata["annotations"]));
  return parseService({ ...object, metadata: { ...metadata, annotations } });
}

function filterAnnotations(all: JsonObject): JsonObject {
  const unsupported: string[] = [];
  for (const name of Object.keys(all)) {
    if (unsupported.length === MAX_UNSUPPORTED_ANNOTATIONS) break;
    if (!SUPPORTED_ANNOTATIONS.includes(name) && mayBeMeantForBerth(name)) unsupported.push(name);
  }
  let remainingBytes = MAX_TOTAL_VALUE_BYTES;
  const kept = [...SUPPORTED_ANNOTATIONS, ...unsupported].flatMap((name) => {
    const text = asText(all[name]);
    if (text === undefined) return [];
    const value = truncateToBytes(text, remainingBytes);
    remainingBytes = Math.max(0, remainingBytes - byteLength(value));
    return [[name, value] as const];
  });
  return Object.fromEntries(kept);
}
