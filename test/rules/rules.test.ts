/** Tests the coding rules. Each must report its violations on the right line, and nothing else. */
import { describe, expect, test } from "@jest/globals";
import { registryHosts } from "./policy.ts";
import {
  deadFiles,
  describeViolation,
  importDirections,
  packageOwners,
  protocolBoundaries,
  purity,
  registryNames,
  type Violation,
} from "./rules.ts";
import { readSource } from "./source.ts";

const found = (violations: readonly Violation[]): string[] => violations.map(({ line, rule }) => `${line}: ${rule}`);

test.each([
  ["speaker/main.ts", "./layer2/a.ts", []],
  ["speaker/layer2/a/b.ts", "../c.ts", []],
  ["speaker/bgp/a.ts", "../lease/a.ts", []],
  ["speaker/lease/a.ts", "../layer2/a.ts", ["1: only speaker/main.ts may import speaker/layer2/"]],
  ["speaker/bgp/a.ts", "../layer2/a.ts", ["1: only speaker/main.ts may import speaker/layer2/"]],
  ["speaker/layer2/a.ts", "../bgp/a.ts", ["1: only speaker/main.ts may import speaker/bgp/"]],
])("protocolBoundaries checks %s importing %s", (path, target, expected) => {
  expect(found(protocolBoundaries(readSource(path, `import type { A } from "${target}";`)))).toEqual(expected);
});

describe("importDirections", () => {
  test.each([
    ["lib/a.ts", 'import "./b.ts";', []],
    ["controller/a.ts", 'import { b } from "../lib/b.ts";', []],
    ["test/a.ts", 'import { b } from "../speaker/b.ts";', []],
    ["cli/a.ts", 'import "../controller/ipam/b.ts";', []],
    ["cli/a.ts", 'import "../controller/vips/b.ts";', ["1: cli/ may not import controller/vips/b.ts"]],
    ["lib/a.ts", '\nimport { b } from "../speaker/b.ts";', ["2: lib/ may not import speaker/b.ts"]],
    ["lib/a.ts", 'import type { B } from "../speaker/b.ts";', ["1: lib/ may not import speaker/b.ts"]],
    ["speaker/sockets/a.ts", 'export * from "../../controller/b.ts";', ["1: speaker/ may not import controller/b.ts"]],
    ["controller/a.ts", 'await import("../test/b.ts");', ["1: controller/ may not import test/b.ts"]],
    ["controller/a.ts", 'export { b } from "../scripts/b.ts";', ["1: controller/ may not import scripts/b.ts"]],
  ])("%s: %s", (path, text, expected) => {
    expect(found(importDirections(readSource(path, text)))).toEqual(expected);
  });
});

describe("packageOwners", () => {
  test.each([
    ["lib/kube/client.ts", 'import { Watch } from "@kubernetes/client-node";', []],
    [
      "lib/kube/informer.ts",
      'import type { V1Node } from "@kubernetes/client-node";',
      ["1: @kubernetes/client-node is imported by lib/kube/{client,kubeconfig,port-forward}.ts only"],
    ],
    ["speaker/sockets/socket.ts", 'import koffi from "koffi";', []],
    [
      "speaker/main.ts",
      'const koffi = require("koffi");',
      ["1: koffi is imported by speaker/sockets/**, lib/kube/user-timeout.ts only"],
    ],
    [
      "speaker/loop.ts",
      'import { connect } from "node:net";',
      [
        "1: node:net is imported by speaker/sockets/**, speaker/bgp/io/**, speaker/layer2/io/kubelet-watcher.ts, lib/kube/{connect,transport,user-timeout}.ts, lib/program/health-probe.ts, controller/dead-nodes/kubelet-ports.ts, cli/doctor/reachability.ts, cli/commands/ui.ts, cli/connect/** only",
      ],
    ],
    [
      "controller/plan.ts",
      'import { Address4 } from "ip-address";',
      ["1: ip-address is imported by lib/address/** only"],
    ],
    ["controller/flags.ts", 'import { Command } from "commander";', []],
    ["lib/kube/a.ts", 'import pino from "pino/file.js";', ["1: pino is imported by lib/runtime/** only"]],
    ["lib/kube/a.ts", 'import _ from "lodash";', ["1: no shipped file imports lodash"]],
    ["lib/kube/a.ts", 'import { readFileSync } from "node:fs";', []],
    ["test/a.ts", 'import _ from "lodash";', []],
  ])("%s: %s", (path, text, expected) => {
    expect(found(packageOwners(readSource(path, text)))).toEqual(expected);
  });
});

describe("purity", () => {
  test.each([
    ["const t = Date.now();", ["1: a pure file may not use Date.now"]],
    ["const now = Date.now;", ["1: a pure file may not use Date.now"]],
    ["const t = new Date();", ["1: a pure file may not use new Date()"]],
    ["const t = new Date(text);", []],
    ["const t = performance.now();", ["1: a pure file may not use performance.now"]],
    ["const x = Math.max(1, 2);", []],
    ["const x = Math.random();", ["1: a pure file may not use Math.random"]],
    ["setTimeout(f, 1);", ["1: a pure file may not use setTimeout()"]],
    ["// é\nif (process.env['X']) f();", ["2: a pure file may not use process.env"]],
    ["console.log(1);", ["1: a pure file may not use console.log"]],
    ["f({ console: 1, process: 2 }.process);", []],
    ['import { b } from "./b.ts";', []],
    ['import { ok } from "../lib/runtime/result.ts";', []],
    ['import { systemClock } from "../lib/runtime/clock.ts";', ["1: a pure file may not import lib/runtime/clock.ts"]],
    ['import type { Clock } from "../lib/runtime/clock.ts";', []],
    [
      'import { type Clock, systemClock } from "../lib/runtime/clock.ts";',
      ["1: a pure file may not import lib/runtime/clock.ts"],
    ],
    ['import { drawRandom as draw, type Random } from "../lib/runtime/random.ts";', []],
    [
      'import { drawRandom, systemRandom } from "../lib/runtime/random.ts";',
      ["1: a pure file may not import lib/runtime/random.ts"],
    ],
    ['import * as random from "../lib/runtime/random.ts";', ["1: a pure file may not import lib/runtime/random.ts"]],
    ['import { readFileSync } from "node:fs";', ["1: a pure file may not import node:fs"]],
    ['import data from "./main.ts";', ["1: a pure file may not import controller/main.ts"]],
  ])("%s", (text, expected) => {
    expect(found(purity(readSource("controller/plan.ts", text)))).toEqual(expected);
  });

  test.each(["controller/main.ts", "lib/runtime/clock.ts", "test/a.ts", "scripts/a.ts"])("%s may be impure", (path) => {
    expect(purity(readSource(path, "setTimeout(f, Date.now());"))).toEqual([]);
  });
});

describe("deadFiles", () => {
  const files = (entries: Record<string, string>): Violation[] =>
    deadFiles(Object.entries(entries).map(([path, text]) => readSource(path, text)));

  test("follows imports, re-exports and the URL of a worker from the programs", () => {
    const dead = files({
      "controller/main.ts": 'import "./a.ts"; new Worker(new URL("./w.ts", import.meta.url));',
      "controller/a.ts": 'export * from "../lib/b.ts";',
      "lib/b.ts": "",
      "controller/w.ts": "",
      "lib/c.ts": 'import "./d.ts";',
      "lib/d.ts": 'import "./c.ts";',
    });
    expect(dead.map(({ file }) => file)).toEqual(["lib/c.ts", "lib/d.ts"]);
  });

  test("a test's helpers count as used, but a shipped file must be imported by a program", () => {
    const dead = files({
      "test/x/a.test.ts": 'import "../../lib/a.ts"; import "./help.ts";',
      "test/x/help.ts": "",
      "test/x/forgotten.ts": "",
      "lib/a.ts": "",
    });
    expect(dead.map(({ file, rule }) => `${file}: ${rule}`)).toEqual([
      "test/x/forgotten.ts: nothing imports this file",
      "lib/a.ts: only tests and scripts import this file",
    ]);
  });
});

test("registryNames finds each of the hosts, at its line", () => {
  for (const host of registryHosts) {
    expect(found(registryNames("a.md", `fine\nfrom https://${host}/x`))).toEqual([`2: ${host} is a package registry`]);
  }
  expect(registryNames("a.md", "docs.npmjs.com\nkubernetes.io")).toEqual([]);
});

test("a violation shows the file, line, rule, reason and remedy", () => {
  const violation = { file: "a.ts", line: 3, rule: "R", reason: "because", remedy: "so" };
  expect(describeViolation(violation)).toBe("a.ts:3: R\n  why: because\n  remedy: so");
});
