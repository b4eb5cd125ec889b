/** Runs the bundled CLI with --dry-run, and checks what it prints and which write requests the API server receives. */

import { afterAll, beforeAll, describe, expect } from "@jest/globals";
import type { FakeServer } from "../../lib/kube/fake-server.ts";
import { longTest } from "../../long-test.ts";
import { node, pool } from "../../objects.ts";
import { HEALTHY_CLUSTER } from "../fixtures.ts";
import { CliRunner } from "../program.ts";

/** The Service's address is no longer in its pool. */
const CLUSTER = {
  ...HEALTHY_CLUSTER,
  ippools: [pool("lan", ["10.0.0.20-10.0.0.21"])],
};
const TIMEOUT_MS = 300_000;

let program: CliRunner;
let server: FakeServer;

describe("--dry-run", () => {
  beforeAll(async () => {
    program = await CliRunner.build();
    server = await program.cluster("kubeconfig", CLUSTER);
    await program.cluster("read-only", CLUSTER, { refused: ["PATCH"] });
    await program.cluster("one-node", { ...CLUSTER, nodes: [node("n1")] });
  }, 60_000);
  afterAll(() => program.remove());

  async function run(line: string) {
    const earlierCount = server.seen.length;
    const result = await program.run(line.split(" "));
    const writes = server.seen.slice(earlierCount).filter(({ method }) => method !== "GET");
    return { ...result, writes: writes.map(({ url }) => url.slice(url.lastIndexOf("/") + 1)) };
  }

  for (const [command, args, object, output] of [
    ["move", " svc web --to n2", "10.0.0.10", "10.0.0.10: n1 → n2 SUFFIX\n"],
    ["drain", " n1", "n1", "node/n1 drained SUFFIX\nnode/n1 would hand over 10.0.0.10\n"],
    ["undrain", " n1", "n1", "node/n1 undrained SUFFIX\n"],
    ["pin", "", "web", "default/web pinned to 10.0.0.10 SUFFIX\n"],
    ["renumber", " lan", "web", "default/web would request a replacement for 10.0.0.10 SUFFIX\n"],
  ] as const)
    longTest(
      `${command} prints the change and stores nothing`,
      async () => {
        expect(await run(`${command} --dry-run${args}`)).toEqual({
          code: 0,
          out: output.replace("SUFFIX", "(dry run)"),
          error: "",
          writes: [],
        });
        expect(await run(`${command}${args} --dry-run=server`)).toEqual({
          code: 0,
          out: output.replace("SUFFIX", "(server dry run)"),
          error: "",
          writes: [`${object}?dryRun=All`],
        });
      },
      TIMEOUT_MS,
    );

  longTest(
    "accepts kubectl's modes, and writes nothing for any other value",
    async () => {
      expect(await run("undrain n1 --dry-run=client")).toMatchObject({ code: 0, writes: [] });
      expect(await run("undrain n1 --dry-run=none")).toMatchObject({ out: "node/n1 undrained\n", writes: ["n1"] });
      const choices = expect.stringContaining("none, client, server");
      expect(await run("undrain n1 --dry-run=yes")).toMatchObject({ code: 2, error: choices, writes: [] });
      expect(await run("undrain n1 --dry-run=")).toMatchObject({ code: 2, writes: [] });
      expect(await run("pin --dry-run none")).toMatchObject({ code: 2, writes: [] });
    },
    TIMEOUT_MS,
  );

  longTest(
    "reports what the real command would run into",
    async () => {
      const unknownNode = expect.stringContaining('node "n9" not found');
      expect(await run("move web --to n9 --dry-run")).toMatchObject({ code: 1, out: "", error: unknownNode });
      expect(await run("move svc web db --to n2 --dry-run")).toMatchObject({ code: 2, out: "" });
      const forbidden = expect.stringContaining("forbidden");
      expect(await run("pin --dry-run=server --kubeconfig read-only")).toMatchObject({
        code: 1,
        out: "",
        error: forbidden,
      });
      const { out } = await run("drain n1 --dry-run --kubeconfig one-node");
      expect(out).toContain("node/n1 would still announce 10.0.0.10: no other node is eligible");
    },
    TIMEOUT_MS,
  );
});
