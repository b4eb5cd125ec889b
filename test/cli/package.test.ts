import { readFileSync } from "node:fs";
import { expect, test } from "@jest/globals";

test("does not restrict the npm package to Linux, since the CLI runs anywhere", () => {
  const { os, libc } = JSON.parse(readFileSync(new URL("../../package.json", import.meta.url), "utf8"));
  expect([os, libc]).toEqual([undefined, undefined]);
});
