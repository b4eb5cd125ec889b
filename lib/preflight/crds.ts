/**
 * Checks that the installed CRDs can store what Berth writes: the API server silently drops a field that an old CRD
 * lacks. It uses discovery and OpenAPI, which every service account may read, unlike the CRDs themselves.
 */
import type { KubeApi } from "../kube/api.ts";
import { KubeError } from "../kube/errors.ts";
import { fields, items, type Json } from "../model/decode.ts";
import { POOL_STATUS_FIELDS } from "../model/ip-pool.ts";
import { API_VERSION } from "../model/meta.ts";
import { L2_FIELDS } from "../model/selector.ts";
import { ALLOCATION_FIELDS, HOLDER_FIELDS } from "../model/virtual-ip.ts";

interface RequiredCrd {
  readonly kind: string;
  readonly plural: string;
  /** Field names by the dotted path of their parent. */
  readonly fields: Readonly<Record<string, readonly string[]>>;
}

/**
 * Only the presence of the fields is checked. Berth must still start with the CRDs of an earlier release, so the fields
 * of optional features are left out. The optional blocks that a VirtualIP inherits need no check, because a pool with
 * an equally old CRD cannot have them.
 */
export const VIRTUAL_IP_CRD: RequiredCrd = {
  kind: "VirtualIP",
  plural: "virtualips",
  fields: {
    spec: [...Object.keys(ALLOCATION_FIELDS), "l2"],
    "spec.l2": Object.keys(L2_FIELDS),
    status: ["holder", "conditions"],
    "status.holder": Object.keys(HOLDER_FIELDS).filter((name) => name !== "previous"),
  },
};

/** Only keepConnections and answerPing need this field, and `sourceRanges`, which was added together with it. */
export const VIRTUAL_IP_CRD_FOR_NFTABLES: RequiredCrd = {
  ...VIRTUAL_IP_CRD,
  fields: { "status.holder": ["previous"] },
};

export const IP_POOL_CRD: RequiredCrd = {
  kind: "IPPool",
  plural: "ippools",
  fields: {
    status: [...Object.keys(POOL_STATUS_FIELDS).filter((name) => name !== "ipv6Prefix"), "lastValidSpec", "conditions"],
  },
};

const SCHEMA_PREFIX = "dev.berth.v1alpha1.";
const REMEDY = "apply the CRDs of this version";

/** Returns one message for each CRD that is missing or too old. Rejects if discovery fails. */
export async function checkCrds(api: KubeApi, required: readonly RequiredCrd[]): Promise<readonly string[]> {
  const [served, schemas] = await Promise.all([readServedResources(api), readSchemas(api)]);
  return required.flatMap((crd) => {
    const name = `CRD ${crd.plural}.berth.dev`;
    if (!served.includes(crd.plural)) return [`${name} is not installed or does not serve ${API_VERSION}: ${REMEDY}`];
    const schema = fields(schemas)[SCHEMA_PREFIX + crd.kind];
    const missing = [
      ...(served.includes(`${crd.plural}/status`) ? [] : ["the status subresource"]),
      ...(schema === undefined ? [] : missingFields(schema, crd)),
    ];
    return missing.length === 0 ? [] : [`${name} is out of date and lacks ${missing.join(", ")}: ${REMEDY}`];
  });
}

function missingFields(schema: Json, crd: RequiredCrd): readonly string[] {
  const child = (parent: Json | undefined, name: string) => fields(fields(parent)["properties"])[name];
  const paths = Object.entries(crd.fields).flatMap(([parent, names]) => names.map((name) => `${parent}.${name}`));
  return paths.filter((path) => path.split(".").reduce(child, schema) === undefined);
}

async function readServedResources(api: KubeApi): Promise<readonly (Json | undefined)[]> {
  try {
    return items(fields(await api.get(`/apis/${API_VERSION}`))["resources"]).map(
      (resource) => fields(resource)["name"],
    );
  } catch (thrown) {
    if (thrown instanceof KubeError && thrown.code === "not-found") return [];
    throw thrown;
  }
}

/**
 * Returns undefined if the API server responds with an error, and the check of the fields is then skipped. A server
 * that has just started may not publish OpenAPI yet, and waiting for it would delay Berth's start after an outage.
 */
async function readSchemas(api: KubeApi): Promise<Json | undefined> {
  try {
    return fields(fields(await api.get(`/openapi/v3/apis/${API_VERSION}`))["components"])["schemas"];
  } catch (thrown) {
    if (thrown instanceof KubeError && thrown.status !== undefined) return undefined;
    throw thrown;
  }
}
