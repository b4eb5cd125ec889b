import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "@jest/globals";
import type { Lab } from "../lab/lab.ts";
import { sourceDir } from "../lab/paths.ts";
import { type SharedLab, withLab } from "../lab/shared.ts";

/** Tests the raw-socket addon, as compiled for our Node.js, from a lab node to an outside client. */
describe("raw-socket", () => {
  let shared: SharedLab;
  let lab: Lab;

  beforeAll(async () => {
    shared = await withLab();
    lab = shared.lab;
  }, 600_000);

  afterAll(() => shared.release(), 60_000);

  const pingOnce = join(sourceDir, "../speaker/network/ping-once.ts");

  test("pings a lab client over both families, and reports a missing reply", async () => {
    const { ipv4, ipv6 } = lab.host("c1");
    const argv = [process.execPath, pingOnce, ipv4, ipv6, "10.99.0.99"];
    const { code, stdout, stderr } = await lab.exec("n1", argv, { timeoutMs: 30_000 });
    expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
    const answered = { ok: true, value: { roundTripMs: expect.any(Number) } };
    expect(JSON.parse(stdout)).toEqual([answered, answered, { ok: false, reason: "timeout" }]);
  });
});
