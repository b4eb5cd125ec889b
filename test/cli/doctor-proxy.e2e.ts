/** Runs `doctor` behind a real transparent redirect, in an empty network namespace. Needs root. */
import { execFileSync } from "node:child_process";
import { beforeAll, expect, test } from "@jest/globals";
import { CONNECTIONS_PER_SERVICE } from "../../cli/doctor/connections.ts";
import { root } from "../../scripts/image/names.ts";
import { searchPath } from "../lab/host/run.ts";
import { ensurePackages } from "../lab/toolchain/packages.ts";
import type { ProxiedRun } from "./behind-proxy.ts";

let runs: readonly ProxiedRun[];

beforeAll(async () => {
  await ensurePackages(console.log);
  const script = `${root}/test/cli/behind-proxy.ts`;
  const argv = ["--net", process.execPath, script, "doctor", "doctor --no-connect", "doctor --help"];
  runs = JSON.parse(execFileSync("unshare", argv, { env: { PATH: searchPath }, encoding: "utf8", timeout: 120_000 }));
}, 600_000);

test("passes no address when a proxy accepts the connections", () => {
  expect(runs[0]?.accepted).toBe(2 * CONNECTIONS_PER_SERVICE);
  expect(runs[0]?.out).toMatch(/^• default\/api: .* no node is known to announce the address. A transparent proxy/m);
  expect(runs[0]?.out).toMatch(/^\? default\/web: .* proves little/m);
  expect(runs[0]?.out).not.toContain("reachable");
});

test("--no-connect opens no connection, and says so", () => {
  expect(runs[1]).toEqual({ accepted: 0, out: expect.stringContaining("? Did not connect to any Service") });
});

test("the help says what doctor connects to", () => {
  expect(runs[2]?.out.replaceAll(/\s+/g, " ")).toMatch(/opens 8 TCP connections .* up to 5 Services .*--no-connect/);
});
