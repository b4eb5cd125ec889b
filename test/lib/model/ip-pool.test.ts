/** Tests the warnings about an IPPool's spec. */
import { describe, expect, test } from "@jest/globals";
import type { JsonObject } from "../../../lib/model/decode.ts";
import { findSpecWarnings, parseIPPool } from "../../../lib/model/ip-pool.ts";

function warningsOf(spec: JsonObject, lastApplied?: string): readonly string[] {
  const annotations = { "kubectl.kubernetes.io/last-applied-configuration": lastApplied };
  const pool = parseIPPool({ metadata: { name: "lan", annotations }, spec: { addresses: ["10.0.0.0/28"], ...spec } });
  if (pool === undefined) throw new Error("invalid pool");
  return findSpecWarnings(pool).map(({ message }) => message);
}

describe("a block without a value", () => {
  test.each([
    [{}, '{"spec":{"bgp":null}}\n', 'spec.bgp has no value, so BGP is off. Write "bgp: {}" to turn it on'],
    [{ bgp: {} }, '{"spec":{"bgp":{},"l2":null}}', 'spec.l2 has no value, so layer 2 is off. Write "l2: {}"'],
  ])("gets a warning if it leaves a feature off (%#)", (spec, lastApplied, expected) => {
    expect(warningsOf(spec, lastApplied)).toEqual([expect.stringContaining(expected)]);
  });

  test.each([
    ["the block was added by a later edit", { bgp: {} }, '{"spec":{"bgp":null}}'],
    ["layer 2 is on by default", {}, '{"spec":{"l2":null}}'],
    ["the block was left out", {}, '{"spec":{}}'],
    ["the annotation is not JSON", {}, "bgp:"],
    ["there is no annotation", {}, undefined],
  ])("gets no warning if %s", (_, spec, lastApplied) => {
    expect(warningsOf(spec, lastApplied)).toEqual([]);
  });
});

describe("l2.interfaces", () => {
  test.each(["^eth[0-9]+", "eth0$", "eth0|eth1", "eth\\d", "en.*", "enp.*", "eth.", ".*", "lan.+", "eth{0,1}"])(
    "%s gets a warning",
    (name) => {
      expect(warningsOf({ l2: { interfaces: ["eth0", name] } })).toEqual([
        expect.stringContaining(`spec.l2.interfaces[1]: "${name}" looks like a regular expression`),
      ]);
    },
  );

  test("names and globs get none", () => {
    const interfaces = ["eth0", "en*", "*", "eth?", "eth0.100", "bond0.*", "vlan.*", "*.10", "br-lan", "wan_1"];
    expect(warningsOf({ l2: { interfaces } })).toEqual([]);
  });
});
