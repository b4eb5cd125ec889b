import { describe, expect, test } from "@jest/globals";
import type { KubeApi } from "../../../../lib/kube/api.ts";
import { KubeError } from "../../../../lib/kube/errors.ts";
import type { Json } from "../../../../lib/model/decode.ts";
import {
  compareAndSetPatch,
  readRecord,
  writeCondition,
  writeRecord,
} from "../../../../speaker/layer2/io/record-api.ts";
import { clientOf } from "../../../lib/kube/memory-api.ts";
import { holder, vip } from "../election/fixtures.ts";

type Effect = Parameters<typeof compareAndSetPatch>[0];
const NOW = "2026-01-02T03:04:05.000Z";
const { since: _, ...intent } = holder("a", 4, { from: "b" });
const written = { ...intent, since: NOW };
const effect = (changes: Partial<Effect> = {}): Effect => ({
  type: "compare-and-set",
  name: "10.0.0.100",
  uid: "uid",
  fromEpoch: 3,
  resourceVersion: "77",
  hasNoStatus: false,
  holder: intent,
  ...changes,
});

interface Call {
  readonly verb: string;
  readonly path: string;
  readonly body: Json | undefined;
  readonly query: Readonly<Record<string, string>> | undefined;
}

/** A client that records its calls and gives each the same response. */
function respondingWith(response: Json | KubeError): { readonly api: KubeApi; readonly calls: Call[] } {
  const calls: Call[] = [];
  const api = clientOf(async (verb, path, body, patch, options) => {
    calls.push({ verb: patch === undefined ? verb : `${verb} ${patch}`, path, body, query: options?.query });
    if (response instanceof KubeError) throw response;
    return response;
  });
  return { api, calls };
}

const object: Json = {
  metadata: { name: "10.0.0.100", uid: "uid" },
  spec: { address: "10.0.0.100", pool: "p", services: [] },
  status: { holder: { ...written } },
};

describe("compare-and-set", () => {
  test("with a record: uid and epoch are tested, conditions are not touched", () => {
    expect(compareAndSetPatch(effect(), NOW)).toEqual([
      { op: "test", path: "/metadata/uid", value: "uid" },
      { op: "test", path: "/status/holder/epoch", value: 3 },
      { op: "replace", path: "/status/holder", value: written },
    ]);
  });

  test.each([
    [true, { op: "add", path: "/status", value: { holder: written } }],
    [false, { op: "add", path: "/status/holder", value: written }],
  ])("the first record (no status at all: %s) tests the resourceVersion", (bareStatus, add) => {
    expect(compareAndSetPatch(effect({ fromEpoch: undefined, hasNoStatus: bareStatus }), NOW)).toEqual([
      { op: "test", path: "/metadata/uid", value: "uid" },
      { op: "test", path: "/metadata/resourceVersion", value: "77" },
      add,
    ]);
  });

  test("patches the status subresource and returns the object", async () => {
    const { api, calls } = respondingWith(object);
    const reply = await writeRecord(api, effect(), NOW);
    expect(reply.result).toMatchObject({ kind: "ok", vip: { holder: { node: "a", epoch: 4 } } });
    expect(calls).toMatchObject([
      { verb: "patch json", path: "/apis/berth.dev/v1alpha1/virtualips/10.0.0.100/status" },
    ]);
  });

  test.each([
    ["conflict", "refused"],
    ["not-found", "refused"],
    ["api-refused", "refused"],
    ["api-unavailable", "unknown"],
    ["api-timeout", "unknown"],
    ["api-unreachable", "unknown"],
  ] as const)("%s is %s", async (code, kind) => {
    const { api } = respondingWith(new KubeError(code, "no"));
    expect((await writeRecord(api, effect(), NOW)).result).toEqual({ kind });
  });

  test("an unparsable response leaves the outcome unknown", async () => {
    expect((await writeRecord(respondingWith({}).api, effect(), NOW)).result).toEqual({ kind: "unknown" });
  });
});

describe("read", () => {
  test.each([
    ["not-found", "gone"],
    ["api-timeout", "failed"],
    ["api-refused", "failed"],
  ] as const)("%s is %s", async (code, kind) => {
    expect((await readRecord(respondingWith(new KubeError(code, "no")).api, "x")).result).toEqual({ kind });
  });

  test("requests the latest state, without a resourceVersion", async () => {
    const { api, calls } = respondingWith(object);
    expect((await readRecord(api, "10.0.0.100")).result.kind).toBe("found");
    expect(calls).toEqual([
      { verb: "get", path: "/apis/berth.dev/v1alpha1/virtualips/10.0.0.100", body: undefined, query: undefined },
    ]);
  });
});

test("applies each condition separately, with its type's field manager and the object's uid", async () => {
  const { api, calls } = respondingWith({});
  const condition = { type: "Announced", status: "True", reason: "Announced", message: "m" } as const;
  const { conditions } = vip();
  await writeCondition(
    api,
    { type: "condition", name: "10.0.0.100", uid: "uid", condition, conditions },
    Date.parse(NOW),
  );
  expect(calls).toEqual([
    {
      verb: "patch apply",
      path: "/apis/berth.dev/v1alpha1/virtualips/10.0.0.100/status",
      query: { fieldManager: "berth-speaker-announced", force: "true" },
      body: {
        apiVersion: "berth.dev/v1alpha1",
        kind: "VirtualIP",
        metadata: { name: "10.0.0.100", uid: "uid" },
        status: { conditions: [{ ...condition, lastTransitionTime: NOW }] },
      },
    },
  ]);
});
