import { globSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "@jest/globals";

const root = fileURLToPath(new URL("../../", import.meta.url));

test.each(globSync("deploy/optional/*", { cwd: root }))(
  "%s spells out virtualips, because Kube-OVN also uses the name vip",
  (path) => {
    expect(readFileSync(`${root}${path}`, "utf8")).not.toMatch(/kubectl \w+ vips?\b/);
  },
);
