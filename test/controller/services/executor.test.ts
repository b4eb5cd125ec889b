/** Every write is conditional on the resource version that the plan was based on. */

import { describe, expect, test } from "@jest/globals";
import type { Observation } from "../../../controller/cluster/cluster-state.ts";
import { deleteVip } from "../../../controller/cluster/writes.ts";
import type { Effect } from "../../../controller/ipam/assignment/effects.ts";
import { type ExecutorDeps, executePlan } from "../../../controller/services/executor.ts";
import { errorFromStatus } from "../../../lib/kube/errors.ts";
import { inheritedSettings } from "../../../lib/model/ip-pool.ts";
import { parseVirtualIP, virtualIPJson } from "../../../lib/model/virtual-ip.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { clientOf, MemoryApi } from "../../lib/kube/memory-api.ts";
import { must, serviceOf } from "../../objects.ts";

const PATH = "/apis/berth.dev/v1alpha1/virtualips";
const NAME = "10.0.0.1";
const spec = {
  address: NAME,
  pool: "first",
  services: [{ namespace: "default", name: "a", uid: "u", externalTrafficPolicy: "Cluster", ports: [] }],
  ...inheritedSettings({ l2: { interfaces: [], preferred: [] } }),
} as const;

function build() {
  const store = new MemoryApi();
  store.call({ verb: "create", path: PATH, body: virtualIPJson(NAME, spec) });
  const api = clientOf(async (verb, path, body, patch) =>
    store.call({ verb, path, body, ...(patch === undefined ? {} : { patch }) }),
  );
  const seen: Observation[] = [];
  const deps: ExecutorDeps = {
    api,
    clock: { monotonicMs: () => 0, wallMs: () => 0 },
    log: silentLogger,
    isLeader: () => true,
    isOutdated: () => false,
    observe: (one) => seen.push(one),
    warn: () => {},
  };
  const current = () => must(parseVirtualIP(store.get("virtualips", NAME) ?? null));
  return { store, deps, seen, current };
}

describe("a VirtualIP that changed after the plan was made", () => {
  /** Adds a second Service to the address, as another worker would. */
  function join(store: MemoryApi): void {
    const joined = [...spec.services, { ...spec.services[0], name: "b", uid: "v" }];
    store.call({ verb: "patch", path: `${PATH}/${NAME}`, body: { spec: { services: joined } }, patch: "merge" });
  }

  test("is not overwritten, and the reconcile restarts with the new version", async () => {
    const { store, deps, seen, current } = build();
    const { name, uid, resourceVersion } = current().meta;
    join(store);
    const effect: Effect = { type: "update-vip", name, uid, resourceVersion, spec: { ...spec, services: [] } };
    expect(await executePlan(deps, "default/a", serviceOf("a"), [effect])).toBe("replan");
    expect(current().services.map((one) => one.name)).toEqual(["a", "b"]);
    expect(seen.map((one) => one.type === "vip" && one.vip?.services.length)).toEqual([2]);
  });

  test("is not deleted", async () => {
    const { store, deps, current } = build();
    const deletion = (): Effect => ({ type: "delete-vip", ...current().meta, address: NAME });
    const { meta } = current();
    const outdated = deletion();
    join(store);
    await expect(deleteVip(deps.api, meta)).rejects.toMatchObject({ code: "conflict" });
    expect(await executePlan(deps, "default/a", undefined, [outdated])).toBe("replan");
    expect(current().services).toHaveLength(2);
    expect(await executePlan(deps, "default/a", undefined, [deletion()])).toBe("done");
    expect(store.get("virtualips", NAME)).toBeUndefined();
  });

  test("is recorded as deleted if it no longer exists", async () => {
    const { store, deps, seen, current } = build();
    const { name, uid, resourceVersion } = current().meta;
    store.call({ verb: "delete", path: `${PATH}/${NAME}` });
    const effect: Effect = { type: "update-vip", name, uid, resourceVersion, spec };
    expect(await executePlan(deps, "default/a", serviceOf("a"), [effect])).toBe("replan");
    expect(seen).toEqual([{ type: "vip", name: NAME, vip: undefined }]);
  });

  test("is written if it still has the planned version", async () => {
    const { deps, current } = build();
    const { name, uid, resourceVersion } = current().meta;
    const update: Effect = { type: "update-vip", name, uid, resourceVersion, spec: { ...spec, pool: "second" } };
    expect(await executePlan(deps, "default/a", serviceOf("a"), [update])).toBe("done");
    expect(current().pool).toBe("second");
  });
});

describe("with a VirtualIP CRD that lacks spec.dhcp", () => {
  /** The API server drops an unknown field, unless the request is strict. */
  function buildOutdated() {
    const built = build();
    const messages: string[] = [];
    const api = clientOf(async (verb, _path, _body, _patch, options) => {
      if (verb !== "get" && options?.query?.["fieldValidation"] === "Strict")
        throw errorFromStatus(400, { message: 'strict decoding error: unknown field "spec.dhcp"' });
      return built.store.read(`${PATH}/${NAME}`);
    });
    const deps: ExecutorDeps = { ...built.deps, api, warn: ({ message }) => messages.push(message) };
    return { deps, messages, meta: built.current().meta };
  }

  test.each(["create-vip", "update-vip"] as const)("%s of a leased address fails with a warning", async (type) => {
    const { deps, messages, meta } = buildOutdated();
    const effect: Effect = { type, ...meta, spec: { ...spec, dhcp: { mac: "06:00:00:00:00:0a" } } };
    await expect(executePlan(deps, "default/a", serviceOf("a"), [effect])).rejects.toThrow("unknown field");
    expect(messages).toEqual([expect.stringContaining("Apply the CRDs of this version")]);
  });

  test("a static address is still written", async () => {
    const { deps } = buildOutdated();
    expect(await executePlan(deps, "default/a", undefined, [{ type: "create-vip", name: NAME, spec }])).toBe("done");
  });
});
