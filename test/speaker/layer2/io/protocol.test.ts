import { expect, test } from "@jest/globals";
import { wasProxyReady } from "../../../../speaker/layer2/io/protocol.ts";
import { speakerLease } from "../../../sim/world/objects.ts";

test.each([
  { leaseSeconds: 10, age: 9, uptime: 5, isTrusted: true },
  { leaseSeconds: 10, age: 14, uptime: 1_000, isTrusted: false },
  { leaseSeconds: 40, age: 14, uptime: 1_000, isTrusted: true },
  { leaseSeconds: 40, age: 35, uptime: 20, isTrusted: false },
  { leaseSeconds: 40, age: 41, uptime: 1_000, isTrusted: false },
])("the previous speaker's report on kube-proxy: %j", ({ leaseSeconds, age, uptime, isTrusted }) => {
  const lease = { ...speakerLease("n1", "old/1", 1), leaseSeconds, renewTime: new Date(0).toISOString() };
  expect(wasProxyReady(lease, age * 1_000, uptime)).toBe(isTrusted);
});
