import { expect, test } from "@jest/globals";
import { importTree } from "./import-tree.ts";
import { object } from "./objects.ts";

const POOL = object("metallb.io/v1beta1", "IPAddressPool", "lan", { addresses: ["192.0.2.16/28"] });
const TEMPLATE = "route:\n  receiver: {{ .RECEIVER }}\n";

test.each([
  ["a template", TEMPLATE],
  ["invalid YAML", "spec:\n  ports:\n - 80\n"],
  ["plain text", "to be written\n"],
])("%s that cannot hold a pool gets one warning", async (_, content) => {
  for (const paths of [["app"], ["app/other.yaml", "app/pool.yaml"]]) {
    const { names, notes, problems } = await importTree({ "app/pool.yaml": POOL, "app/other.yaml": content }, paths);
    expect({ names, problems }).toEqual({ names: ["lan"], problems: [] });
    expect(notes.filter((note) => note.includes("other.yaml"))).toEqual([
      expect.stringContaining("./app/other.yaml: Skipped, because it cannot be read"),
    ]);
  }
});

test.each([
  ["a pool", "other.yaml", `kind: IPAddressPool\n${TEMPLATE}`],
  ["an advertisement", "other.yaml", `kind: L2Advertisement\n${TEMPLATE}`],
  ["any kind", "other.yaml", "kind: {{ .KIND }}\n"],
  ["the chart's values", "other.yaml", "configInline: {{ .CONFIG }}\n"],
  ["encrypted text", "other.yaml", "\0GITCRYPT\0\u0001qwertyuiopasdfghjklzxcvbnm"],
  ["patches", "kustomization.yaml", "resources: [pool.yaml]\npatches: {{ .PATCHES }}\n"],
])("an unreadable file that may hold %s stops the import", async (_, name, content) => {
  const { problems } = await importTree({ "app/pool.yaml": POOL, [`app/${name}`]: content });
  expect(problems).toEqual([expect.stringContaining(`./app/${name}, document 1`)]);
});

test("without any configuration, the unreadable file is the problem", async () => {
  const { problems } = await importTree({ "app/other.yaml": TEMPLATE });
  expect(problems).toEqual([expect.stringContaining("templates are not supported")]);
});
