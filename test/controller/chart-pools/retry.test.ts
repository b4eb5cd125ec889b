/** How the Helm hook handles an API server that fails or refuses its requests. */
import { describe, expect, test } from "@jest/globals";
import { withRetries } from "../../../controller/chart-pools/retry.ts";
import { syncChartValues } from "../../../controller/chart-pools/sync.ts";
import { errorFromStatus, KubeError } from "../../../lib/kube/errors.ts";
import type { Json } from "../../../lib/model/decode.ts";
import { BerthError } from "../../../lib/runtime/errors.ts";

const VALUES = { pools: [{ name: "lan", addresses: ["10.0.0.1"] }], "bgp.peers": undefined };
const REMOVED_POOL = { metadata: { name: "old", uid: "1", annotations: { "berth.dev/helm-pool": "old" } } };
const REQUESTS = ["dry run", "apply", "list", "delete"];

const status = (code: number, message = "etcdserver: leader changed", retryAfter?: string) =>
  errorFromStatus(code, { message }, retryAfter);

/** Runs the hook in simulated time. Each request fails with the next of its `failures`, until none is left. */
async function runHook(failures: Readonly<Record<string, readonly KubeError[]>>) {
  const requests: string[] = [];
  let elapsedMs = 0;
  const respond = async (request: string, response: Json): Promise<Json> => {
    const failure = failures[request]?.[requests.filter((earlier) => earlier === request).length];
    requests.push(request);
    if (failure !== undefined) throw failure;
    return response;
  };
  const api = withRetries(
    {
      get: () => respond("list", { items: [REMOVED_POOL] }),
      patch: (_path, _type, body, options) => respond(options?.query?.["dryRun"] ? "dry run" : "apply", body),
      delete: () => respond("delete", {}),
    },
    {
      clock: { monotonicMs: () => elapsedMs },
      sleep: async (ms) => {
        elapsedMs += ms;
      },
      printLine: () => {},
    },
  );
  const error = await syncChartValues(api, VALUES, () => {}).catch(BerthError.from);
  return { error, requests, elapsedMs };
}

describe.each(REQUESTS)("the %s", (request) => {
  test.each([
    ["429", status(429)],
    ["500", status(500)],
    ["503", status(503)],
    ["a timeout", new KubeError("api-timeout", "no response")],
    ["a refused connection", new KubeError("api-unreachable", "ECONNREFUSED")],
  ])("alone is repeated after %s", async (_, failure) => {
    expect(await runHook({ [request]: [failure] })).toEqual({
      error: undefined,
      requests: REQUESTS.flatMap((one) => (one === request ? [one, one] : [one])),
      elapsedMs: 3_000,
    });
  });

  test("waits as long as Retry-After asks", async () => {
    expect(await runHook({ [request]: [status(429, "", "20")] })).toMatchObject({
      error: undefined,
      elapsedMs: 20_000,
    });
  });

  test("fails after two minutes with the server's error, and does not blame the pool", async () => {
    const { error, elapsedMs } = await runHook({ [request]: Array(100).fill(status(500)) });
    expect([error?.message, elapsedMs]).toEqual(["etcdserver: leader changed", 120_000]);
  });
});

test("all requests share the deadline, and no wait exceeds it", async () => {
  const busy = [status(429, "busy", "50")];
  expect(await runHook({ "dry run": busy, apply: busy, list: busy })).toMatchObject({
    error: { message: "busy" },
    elapsedMs: 100_000,
  });
});

test("waits until the API server serves the new CRD", async () => {
  expect(await runHook({ "dry run": [status(404)], list: [status(404)] })).toMatchObject({ error: undefined });
});

test("a deletion that took effect without a response succeeds", async () => {
  const failures = [new KubeError("api-timeout", "no response"), ...Array(100).fill(status(404))];
  expect(await runHook({ delete: failures })).toMatchObject({ error: undefined, elapsedMs: 3_000 });
});

test.each([
  status(422, 'IPPool.berth.dev "lan" is invalid: spec.addresses: Required value'),
  status(
    500,
    "failed to create typed patch object (/lan; berth.dev/v1alpha1, Kind=IPPool): .spec.a: field not declared in schema",
  ),
])("a schema error with status $status fails at once and names the pool", async (failure) => {
  expect(await runHook({ "dry run": [failure] })).toMatchObject({
    error: { code: "bad-config", message: expect.stringContaining(`pools[0] (lan): ${failure.message}`) },
    requests: ["dry run"],
    elapsedMs: 0,
  });
});
