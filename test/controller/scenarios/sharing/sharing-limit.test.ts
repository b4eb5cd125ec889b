/** Tests the limit on the number of Services per address. */
import { expect } from "@jest/globals";
import { longTest } from "../../../long-test.ts";
import { TestCluster } from "../test-cluster.ts";

const KEY = { "berth.dev/sharing-key": "edge" };

// Every join rewrites the whole list, so the timeout allows for a loaded machine.
longTest(
  "shares an address among 256 Services, then assigns a second address with a warning, which later Services join",
  async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    for (let at = 0; at < 258; at++) {
      cluster.service(`s${at}`, { annotations: KEY, ports: [1000 + at] });
      if (at === 0 || at > 254) await cluster.settle();
    }
    expect(cluster.vips().map((vip) => [vip.address, vip.services.length])).toEqual([
      ["10.0.0.1", 256],
      ["10.0.0.2", 2],
    ]);
    expect(cluster.warnings.map(({ reason, message }) => `${reason}: ${message}`)).toEqual([
      "NotShared: 10.0.0.2 is assigned to this Service only: 10.0.0.1 is not shared: it is in use by 256 Services, which is the maximum",
    ]);
    cluster.service("late", { annotations: { ...KEY, "berth.dev/ips": "10.0.0.1" }, ports: [99] });
    await cluster.settle();
    expect(cluster.serviceCondition("late")).toBe(
      "AddressInUse: 10.0.0.1 is in use by 256 Services, which is the maximum",
    );
    cluster.delete("s7");
    await cluster.settle();
    expect(cluster.addresses("late")).toEqual(["10.0.0.1"]);
  },
  300_000,
);
