import { setImmediate as settled } from "node:timers/promises";
import { describe, expect, test } from "@jest/globals";
import { LeaseTracker } from "../../../controller/leases/tracker.ts";
import { createHolderChecker } from "../../../controller/vips/holder-checker.ts";
import type { KubeApi } from "../../../lib/kube/api.ts";
import { KubeError } from "../../../lib/kube/errors.ts";
import type { Json } from "../../../lib/model/decode.ts";
import { parseRenewal } from "../../../lib/model/speaker-lease.ts";
import { notFound, type Responder, respondingWith } from "../recording-client.ts";

describe("holder checker", () => {
  const clock = { ms: 0, monotonicMs: () => clock.ms };
  const lease = (renewTime: string, resourceVersion = renewTime): Json => ({
    metadata: { name: "berth-speaker-n1", resourceVersion },
    spec: { renewTime },
  });

  /** The watch has delivered the renewal "5". */
  function checker(api: KubeApi, renewals = new LeaseTracker()) {
    renewals.observe("n1", parseRenewal(lease("5")), 0);
    return createHolderChecker({ api, namespace: "berth-system", renewals }, clock);
  }

  async function checkAt(
    respond: Responder,
    times: readonly number[],
    renewals = new LeaseTracker(),
  ): Promise<{ found: readonly string[]; calls: readonly string[] }> {
    const { api, calls } = respondingWith(respond);
    const holders = checker(api, renewals);
    const found: string[] = [];
    for (const at of times) {
      clock.ms = at;
      found.push(await holders.check("n1", at));
      await settled();
    }
    return { found, calls };
  }

  test("treats a holder as gone when its Lease is not renewed for 10 s", async () => {
    const { found, calls } = await checkAt(
      (_, path) => (path.includes("leases") ? lease("5") : {}),
      [0, 2000, 4000, 6000, 8000, 10_000],
    );
    expect(found).toEqual(["holding", "holding", "holding", "holding", "holding", "lease-expired"]);
    expect(calls.slice(0, 2)).toEqual([
      "get /api/v1/nodes/n1",
      "get /apis/coordination.k8s.io/v1/namespaces/berth-system/leases/berth-speaker-n1",
    ]);
  });

  test("treats a holder as alive while its Lease is renewed", async () => {
    let version = 0;
    const { found } = await checkAt(
      (_, path) => (path.includes("leases") ? lease(String(version++)) : {}),
      [0, 4000, 8000, 12_000, 16_000],
    );
    expect(new Set(found)).toEqual(new Set(["holding"]));
  });

  test("does not take another program's write to the Lease for a renewal", async () => {
    let version = 0;
    const { found } = await checkAt(() => lease("5", String(version++)), [0, 4000, 8000, 12_000]);
    expect(found.at(-1)).toBe("lease-expired");
  });

  test.each([
    { name: "after a single read", times: [60_000] },
    { name: "whose Lease is unchanged for just under 10 s", times: [0, 4000, 8000, 9999] },
    { name: "at the end of an API server outage", times: [0, 4000, 30_000] },
    { name: "in the first seconds after an outage", times: [0, 30_000, 34_000] },
  ])("treats a holder as alive $name", async ({ times }) => {
    expect((await checkAt(() => lease("5"), times)).found.at(-1)).toBe("holding");
  });

  test("counts from a renewal that the watch has missed and then delivers", async () => {
    const renewals = new LeaseTracker();
    const respond = () => {
      if (clock.ms === 8000) renewals.observe("n1", parseRenewal(lease("6")), 7000);
      return lease(clock.ms < 4000 ? "5" : "6");
    };
    const { found } = await checkAt(respond, [0, 4000, 8000, 12_000, 15_000, 17_000], renewals);
    expect(found.indexOf("lease-expired")).toBe(5);
  });

  test("treats a holder as gone when its Lease is missing for 10 s", async () => {
    const renewals = new LeaseTracker();
    const respond: Responder = (_, path) => {
      renewals.clear();
      return path.includes("leases") ? notFound() : {};
    };
    const { found } = await checkAt(respond, [0, 4000, 8000, 12_000], renewals);
    expect(found).toEqual(["holding", "holding", "holding", "lease-expired"]);
  });

  test("counts from the last renewal of a Lease that has been deleted since", async () => {
    const renewals = new LeaseTracker();
    const respond: Responder = (_, path) => {
      if (!path.includes("leases")) return {};
      const current = clock.ms > 4000 ? undefined : lease(String(clock.ms));
      renewals.observe("n1", current === undefined ? undefined : parseRenewal(current), clock.ms);
      return current ?? notFound();
    };
    const { found } = await checkAt(respond, [0, 4000, 8000, 12_000, 14_000], renewals);
    expect(found.slice(-2)).toEqual(["holding", "lease-expired"]);
  });

  test("treats a holder as gone when its Node is deleted", async () => {
    expect((await checkAt(notFound, [0])).found).toEqual(["node-gone"]);
  });

  test("reads once every two seconds for all addresses of a node", async () => {
    const { calls } = await checkAt(
      (_, path) => (path.includes("leases") ? lease("5") : {}),
      [0, 100, 200, 1000, 2000],
    );
    expect(calls).toHaveLength(4);
  });

  test("draws no conclusion from a failed read, and retries it", async () => {
    const { api, calls } = respondingWith(() => {
      throw new KubeError("api-timeout", "no answer");
    });
    const holders = checker(api);
    await expect(holders.check("n1", 0)).rejects.toMatchObject({ code: "api-timeout" });
    await settled();
    await expect(holders.check("n1", 10)).rejects.toMatchObject({ code: "api-timeout" });
    expect(calls).toHaveLength(2);
  });
});
