/** Tests that lists are read page by page, with the real client and a fake API server. */

import { afterEach, describe, expect, test } from "@jest/globals";
import { listItems } from "../../../cli/cluster/read.ts";
import { createKubeApi } from "../../../lib/kube/client.ts";
import { type Json, parseMeta } from "../../../lib/model/decode.ts";
import { type FakeServer, json, startFakeServer } from "../../lib/kube/fake-server.ts";
import { service } from "../../objects.ts";

describe("paged lists", () => {
  let server: FakeServer;
  afterEach(() => server.close());

  const services = (count: number, bytesEach: number): readonly Json[] =>
    Array.from({ length: count }, (_, index) => service(`s${index}`, { annotations: { a: "x".repeat(bytesEach) } }));
  const names = (objects: readonly Json[]) => objects.map((raw) => parseMeta(raw)?.name);

  /** Lists `objects` from a server that rejects the first `expiries` continue tokens as expired. */
  async function listFromServer(objects: readonly Json[], expiries = 0): Promise<readonly Json[]> {
    let expired = 0;
    server = await startFakeServer(({ url }, response) => {
      const query = new URL(url, "http://server").searchParams;
      if (query.get("labelSelector") !== "a=b") return json(response, 400, { message: "the selector is missing" });
      if (query.has("continue") && expired++ < expiries) return json(response, 410, { message: "token is too old" });
      const start = Number(query.get("continue"));
      const end = start + Number(query.get("limit") ?? objects.length);
      const metadata = end < objects.length ? { continue: String(end) } : {};
      return json(response, 200, { metadata, items: objects.slice(start, end) });
    });
    const api = createKubeApi({ config: server.config(), userAgent: "test" });
    return listItems(api, "/api/v1/services", { labelSelector: "a=b" }).finally(() => api.closeConnections());
  }

  test.each([
    ["10,000 Services, which exceed the size limit of one response", 10_000, 2_000, 0],
    ["objects so large that a full page exceeds that limit", 170, 100_000, 0],
    ["every object once although a continue token expires", 1_200, 0, 1],
  ])("lists %s", async (_, count, bytesEach, expiries) => {
    const objects = services(count, bytesEach);
    expect(names(await listFromServer(objects, expiries))).toEqual(names(objects));
  });

  test("fails if the continue token expires every time", async () => {
    await expect(listFromServer(services(501, 0), Number.POSITIVE_INFINITY)).rejects.toThrow("token is too old");
  });
});
