/** Tests what `kubectl berth import` prints on standard output and standard error. */
import { afterAll, beforeAll, describe, expect } from "@jest/globals";
import { loadAll } from "js-yaml";
import { longTest } from "../../long-test.ts";
import { CliRunner } from "../program.ts";
import { service } from "./objects.ts";

let program: CliRunner;
describe("kubectl berth import", () => {
  beforeAll(async () => {
    program = await CliRunner.build();
  }, 60_000);
  afterAll(() => program.remove());

  longTest(
    "reads -f and arguments, prints IPPools on standard output, and summarises on standard error",
    async () => {
      program.write("a.yaml", "address-pools: [{ name: A, addresses: [10.0.0.0/28] }]");
      program.write("b.yaml", "address-pools: [{ name: b, addresses: [10.0.1.0/28] }]");
      program.write("web.json", service("web", { "metallb.io/address-pool": "A" }, "10.0.0.2"));
      const { code, out, error } = await program.run("import metallb -f a.yaml --filename=b.yaml web.json".split(" "));
      expect(code).toBe(0);
      expect(loadAll(out).filter(Boolean)).toMatchObject([{ metadata: { name: "a" } }, { metadata: { name: "b" } }]);
      expect(error).toContain('warning: IPPool a: Renamed from "A"');
      expect(error).toMatch(
        /Converted 2 pools with 2 warnings\..*\n.*nodes. subnets.*\n.*run the 1 kubectl patch command in the comments/,
      );
    },
    60_000,
  );

  longTest(
    "reports a failed import on standard error, and escapes control characters in both streams",
    async () => {
      program.write(
        "bad.yaml",
        '{ kind: "IPAddressPool", apiVersion: metallb.io/v1beta1, metadata: { name: "\\e[31m" } }',
      );
      const { code, out, error } = await program.run(["import", "metallb", "bad.yaml"]);
      expect(code).toBe(1);
      expect(error).toMatch(
        /^error: bad\.yaml, document 1, IPAddressPool \\x1b\[31m, .*\nImport failed with 1 error\./,
      );
      expect(out).toContain("\\x1b[31m");
      expect(out + error).not.toMatch(/[^\n -~]/);
    },
    60_000,
  );
});
