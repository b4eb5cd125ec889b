import { expect, test } from "@jest/globals";
import { importCycles } from "./cycles.ts";
import { readSource } from "./source.ts";

const cycles = (entries: Record<string, string>): readonly string[] =>
  importCycles(Object.entries(entries).map(([path, text]) => readSource(path, text))).map(({ rule }) => rule);

test.each([
  {
    name: "a one-way import is not a cycle, nor are two paths to one file",
    files: {
      "controller/main.ts": 'import "./a/x.ts"; import "./b/y.ts";',
      "controller/a/x.ts": 'import { z } from "../b/z.ts";',
      "controller/b/y.ts": 'import { z } from "./z.ts";',
      "controller/b/z.ts": 'import "node:fs"; import "./gone.ts";',
    },
    found: [],
  },
  {
    name: "reports files that import each other, including type imports",
    files: {
      "controller/a/x.ts": 'import { y as other, type Z } from "./y.ts";',
      "controller/a/y.ts": 'import type { X } from "./x.ts";',
    },
    found: [
      "a cycle of files: controller/a/x.ts imports y, Z from controller/a/y.ts; controller/a/y.ts imports X from controller/a/x.ts",
    ],
  },
  {
    name: "reports the shortest cycle, and another for a file that is not in it",
    files: {
      "lib/a/1.ts": 'import * as two from "./2.ts";',
      "lib/a/2.ts": 'import "./3.ts"; export { four } from "./4.ts";',
      "lib/a/3.ts": 'import "./4.ts";',
      "lib/a/4.ts": 'import one from "./1.ts";',
    },
    found: [
      "a cycle of files: lib/a/1.ts imports * from lib/a/2.ts; lib/a/2.ts imports four from lib/a/4.ts; lib/a/4.ts imports default from lib/a/1.ts",
      "a cycle of files: lib/a/3.ts imports lib/a/4.ts; lib/a/4.ts imports default from lib/a/1.ts; lib/a/1.ts imports * from lib/a/2.ts; lib/a/2.ts imports lib/a/3.ts",
    ],
  },
  {
    name: "reports a cycle of folders inside a protocol's folder",
    files: {
      "speaker/layer2/a/x.ts": 'import "../b/y.ts";',
      "speaker/layer2/a/w.ts": "",
      "speaker/layer2/b/y.ts": 'import "../a/w.ts";',
    },
    found: [
      "a cycle of folders: speaker/layer2/a/x.ts imports speaker/layer2/b/y.ts; speaker/layer2/b/y.ts imports speaker/layer2/a/w.ts",
    ],
  },
  {
    name: "reports a cycle of folders whose files form no cycle",
    files: {
      "controller/a/x.ts": 'import { y } from "../b/y.ts";',
      "controller/b/y.ts": "",
      "controller/b/deep/z.ts": 'import { w } from "../../a/w.ts";',
      "controller/a/w.ts": "",
    },
    found: [
      "a cycle of folders: controller/a/x.ts imports y from controller/b/y.ts; controller/b/deep/z.ts imports w from controller/a/w.ts",
    ],
  },
  {
    name: "treats a file at the top of a program as its own folder",
    files: {
      "controller/main.ts": 'import "./a/x.ts";',
      "controller/a/x.ts": 'import "../metrics.ts";',
      "controller/metrics.ts": "",
    },
    found: [],
  },
  {
    name: "tests may",
    files: { "test/a.ts": 'import "./b.ts";', "test/b.ts": 'import "./a.ts";' },
    found: [],
  },
])("$name", ({ files, found }) => {
  expect(cycles(files)).toEqual(found);
});
