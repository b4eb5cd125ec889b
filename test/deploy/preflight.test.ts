/** The startup checks of both programs, against an API server that serves the RBAC rules and CRDs of the manifest. */

import { describe, expect, test } from "@jest/globals";
import { controllerPreflight } from "../../controller/preflight.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { errorFromStatus } from "../../lib/kube/errors.ts";
import { fields, items, type Json, parseMeta } from "../../lib/model/decode.ts";
import { INHERITED_FIELDS } from "../../lib/model/ip-pool.ts";
import { IP_POOL_CRD, VIRTUAL_IP_CRD } from "../../lib/preflight/crds.ts";
import { type PreflightOptions, speakerPreflight, takeOverProblem } from "../../speaker/lifecycle/preflight.ts";
import { readCrd, readDocuments, schemaOf, schemaPaths } from "../crds/schema.ts";
import { clientOf } from "../lib/kube/memory-api.ts";

const namespace = "berth-system";
const DISCOVERY = "/apis/berth.dev/v1alpha1";
const OPENAPI = `/openapi/v3${DISCOVERY}`;
const RBAC = readDocuments("deploy/parts/2-rbac.yaml");
const [ipPool, virtualIP] = [schemaOf(readCrd("ippool.yaml")), schemaOf(readCrd("virtualip.yaml"))];
const SCHEMAS = JSON.stringify({
  components: { schemas: { "dev.berth.v1alpha1.IPPool": ipPool, "dev.berth.v1alpha1.VirtualIP": virtualIP } },
});

const serving = (...names: readonly string[]): Json => ({ resources: names.map((name) => ({ name })) });

interface Faults {
  /** Such as `patch leases`. */
  readonly denied?: string;
  /** By path; a number is an HTTP error status. */
  readonly responses?: Readonly<Record<string, Json>>;
}

function apiFor(role: string, { denied, responses }: Faults): KubeApi {
  const served: Readonly<Record<string, Json>> = {
    [DISCOVERY]: serving("ippools", "ippools/status", "virtualips", "virtualips/status"),
    [OPENAPI]: JSON.parse(SCHEMAS),
    "/api/v1/nodes/n1": {},
    ...responses,
  };
  const get = async (path: string): Promise<Json> => {
    const response = served[path] ?? 404;
    if (typeof response === "number") throw errorFromStatus(response, undefined);
    return response;
  };
  const review = async (request: Json): Promise<Json> => {
    const { group, resource, subresource, verb, namespace } = fields(
      fields(fields(request)["spec"])["resourceAttributes"],
    );
    const name = subresource === "" ? resource : `${resource}/${subresource}`;
    const roles = RBAC.filter(
      (one) => parseMeta(one)?.name === role && ["", namespace].includes(parseMeta(one)?.namespace),
    );
    const has = (list: Json | undefined, value: Json | undefined) => items(list).includes(value ?? null);
    const isGranted = roles
      .flatMap((one) => items(fields(one)["rules"]).map(fields))
      .some(({ apiGroups, resources, verbs }) => has(apiGroups, group) && has(resources, name) && has(verbs, verb));
    return { status: { allowed: isGranted && denied !== `${verb} ${name}` } };
  };
  return clientOf((verb, path, body = null) => (verb === "get" ? get(path) : review(body)));
}

const controller = (faults: Faults) => controllerPreflight(apiFor("berth-controller", faults), namespace);
const speaker = (faults: Faults, options: Partial<PreflightOptions> = {}) =>
  speakerPreflight({ api: apiFor("berth-speaker", faults), namespace, node: "n1", tryPacketSocket() {}, ...options });

describe.each([
  ["controller", controller],
  ["speaker", speaker],
])("the %s", (_, preflight) => {
  test.each<readonly [string, Faults]>([
    ["with the manifest", {}],
    ["without permission to emit events", { denied: "create events" }],
    ["while OpenAPI is not published", { responses: { [OPENAPI]: 503 } }],
  ])("passes %s", async (_, faults) => {
    expect(await preflight(faults)).toEqual([]);
  });

  test.each<readonly [string, Faults]>([
    ["cannot patch virtualips/status:", { denied: "patch virtualips/status" }],
    ["cannot patch leases in namespace berth-system:", { denied: "patch leases" }],
    ["cannot watch nodes:", { denied: "watch nodes" }],
    ["CRD virtualips.berth.dev is not installed", { responses: { [DISCOVERY]: 404 } }],
    ["lacks the status subresource", { responses: { [DISCOVERY]: serving("virtualips") } }],
    ["lacks status.holder.from:", { responses: { [OPENAPI]: JSON.parse(SCHEMAS.replace('"from":', '"other":')) } }],
  ])("reports: %s", async (message, faults) => {
    expect(await preflight(faults)).toContainEqual(expect.stringContaining(message));
  });

  test("does not pass when discovery fails", async () => {
    await expect(preflight({ responses: { [DISCOVERY]: 500 } })).rejects.toMatchObject({ status: 500 });
  });
});

function denySocket(): never {
  throw new Error("EPERM");
}

test.each<readonly [string, Partial<PreflightOptions>]>([
  ['Node "n9" not found', { node: "n9" }],
  ["leases in namespace other", { namespace: "other" }],
  ["NET_RAW", { tryPacketSocket: denySocket }],
])("a misconfigured speaker reports: %s", async (message, options) => {
  expect(await speaker({}, options)).toEqual([expect.stringContaining(message)]);
});

test("a speaker could take over only when the node's Lease names it", () => {
  expect(takeOverProblem("new", undefined, undefined)).toContain("Lease");
  expect(takeOverProblem("new", { instance: "old", nextInstance: "" }, undefined)).toContain("Lease");
  expect(takeOverProblem("new", { instance: "old", nextInstance: "new" }, "eth1 failed")).toBe("eth1 failed");
  expect(takeOverProblem("new", { instance: "old", nextInstance: "new" }, undefined)).toBeUndefined();
  expect(takeOverProblem("new", { instance: "new", nextInstance: "" }, "eth1 failed")).toBeUndefined();
});

test.each([
  { ...IP_POOL_CRD, schema: ipPool },
  { ...VIRTUAL_IP_CRD, schema: virtualIP },
])("the fields required of $kind follow its CRD", ({ fields: required, schema }) => {
  for (const [parent, names] of Object.entries(required)) {
    // CRDs that are too old for a pool's optional block, such as `bgp`, store no pool that uses it, so other users can
    // keep them. Likewise, only the optional nftables features need the previous holders.
    const blocks = [...Object.keys(INHERITED_FIELDS).filter((name) => name !== "l2"), "dhcp", "ipv6Prefix"];
    const isOptional = (path: string) =>
      blocks.some((name) => path.includes(`.${name}`)) || path.startsWith("status.holder.previous");
    const below = schemaPaths(schema).filter((path) => path.startsWith(`${parent}.`) && !isOptional(path));
    expect(new Set(names)).toEqual(new Set(below.map((path) => path.slice(parent.length + 1).split(/\W/)[0])));
  }
});
