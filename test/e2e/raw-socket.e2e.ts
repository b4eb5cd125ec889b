import { join } from "node:path";
import { describe, expect, test } from "@jest/globals";
import { sourceDir } from "../lab/paths.ts";
import { useLab } from "./fixture.ts";

/** Tests the raw-socket addon, as compiled for our Node.js, from a lab node to an outside client. */
describe("raw-socket", () => {
  const { lab } = useLab();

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
