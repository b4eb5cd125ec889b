/** Tests free addresses for which a foreign host replied to a probe (docs/pools.md). */
import { beforeEach, describe, expect, test } from "@jest/globals";
import { parseNextAddresses } from "../../../../lib/model/next-addresses.ts";
import { reportForeignHost } from "../foreign-host.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const HOST = "02:aa:00:00:00:01";
const OTHER = "02:aa:00:00:00:02";

let cluster: TestCluster;

beforeEach(async () => {
  cluster = new TestCluster();
  cluster.speaker("n1", ["10.0.0.0/24"]);
  cluster.pool("lan", ["10.0.0.10-10.0.0.15"]);
  await cluster.settle();
});

describe("a foreign host inside a pool's range", () => {
  test("does not allocate its address, and lists it with its MAC in the pool's status", async () => {
    cluster.renew("n1", { "10.0.0.10": HOST, "10.0.0.12": OTHER });
    cluster.service("first");
    cluster.service("second");
    await cluster.settle();
    expect(addressesOf(cluster, "first", "second")).toEqual({ first: ["10.0.0.11"], second: ["10.0.0.13"] });
    expect(cluster.poolCondition("lan")).toBe(
      `True Valid: Not allocatable: 10.0.0.10 (in use by a host outside the cluster with MAC ${HOST}), 10.0.0.12 (in use by a host outside the cluster with MAC ${OTHER})`,
    );
  });

  test("warns a Service that requests the address, and assigns it once the host is gone", async () => {
    cluster.renew("n1", { "10.0.0.10": HOST });
    cluster.service("web", { annotations: { "berth.dev/ips": "10.0.0.10" } });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual([]);
    expect(cluster.serviceCondition("web")).toBe(
      `AddressConflict: 10.0.0.10 is in use by a host outside the cluster with MAC ${HOST}. Change that host's address, or request a different one`,
    );
    cluster.renew("n1", {});
    await cluster.settle(30_000);
    expect(cluster.addresses("web")).toEqual(["10.0.0.10"]);
  });

  test("causes no extra writes and leaves assigned addresses in place", async () => {
    cluster.service("web");
    await cluster.settle();
    const before = cluster.api.events.length;
    cluster.renew("n1", { "10.0.0.10": HOST, "10.0.0.11": HOST });
    await cluster.settle();
    expect(cluster.writes("virtualips", before) + cluster.writes("services", before)).toBe(0);
    expect([cluster.addresses("web"), cluster.poolCondition("lan")]).toEqual([
      ["10.0.0.10"],
      expect.stringMatching(/^True /),
    ]);
  });

  test("is also known to a restarted controller", async () => {
    cluster.renew("n1", { "10.0.0.10": HOST });
    await cluster.settle();
    cluster.restart();
    cluster.service("web");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.11"]);
  });

  test("is still known to a controller that leads again after a long API server outage", async () => {
    cluster.renew("n1", { "10.0.0.10": HOST });
    await cluster.settle();
    cluster.resign();
    cluster.now += 300_000;
    cluster.process.regainLeadership();
    cluster.service("web");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.11"]);
  });
});

describe("ignores reports that could wrongly exhaust a pool", () => {
  test("a host that replies for three or more addresses, which indicates proxy ARP", async () => {
    cluster.renew("n1", { "10.0.0.10": HOST, "10.0.0.11": HOST, "10.0.0.12": HOST, "10.0.0.13": OTHER });
    for (const name of ["a", "b", "c", "d"]) cluster.service(name);
    await cluster.settle();
    expect(["a", "b", "c", "d"].map((name) => cluster.addresses(name)[0])).toEqual([
      ...["10.0.0.10", "10.0.0.11", "10.0.0.12", "10.0.0.14"],
    ]);
  });

  test("a report left in the Lease by another process, as after a speaker downgrade", async () => {
    cluster.renew("n1", { "10.0.0.10": HOST }, "pod/1", "older/2");
    cluster.service("web");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.10"]);
  });

  test("a speaker that has stopped renewing its Lease, until it resumes", async () => {
    const renew = async (times: number): Promise<void> => {
      for (let at = 0; at < times; at++) {
        cluster.renew("n1", { "10.0.0.10": HOST });
        await cluster.settle(10_000);
      }
    };
    await renew(12);
    cluster.service("first");
    await cluster.settle();
    expect(cluster.addresses("first")).toEqual(["10.0.0.11"]);
    for (let at = 0; at < 8; at++) await cluster.settle(15_000);
    expect(cluster.poolCondition("lan")).toBe("True Valid: All addresses in the spec are allocatable");
    await renew(1);
    cluster.service("second");
    await cluster.settle();
    expect(cluster.addresses("second")).toEqual(["10.0.0.12"]);
  });

  test.each([
    [59_999, "10.0.0.11"],
    [60_000, "10.0.0.10"],
  ])("a Lease that was first seen a minute ago: a sweep at %i ms leads to %s", async (ms, address) => {
    cluster.renew("n1", { "10.0.0.10": HOST });
    cluster.restart();
    await cluster.settle(ms);
    // An address stays reserved for another 10 s after the sweep that drops its report.
    await cluster.settle(10_000);
    cluster.service("web");
    await cluster.settle(0);
    expect(cluster.addresses("web")).toEqual([address]);
  });

  test("a dead speaker whose Lease is annotated by the controller", async () => {
    cluster.renew("n1", { "10.0.0.10": HOST });
    for (let at = 0; at < 8; at++) await cluster.settle(15_000);
    const path = "/apis/coordination.k8s.io/v1/namespaces/berth-system/leases/berth-speaker-n1";
    const body = { metadata: { annotations: { "berth.dev/layer2": "false" } } };
    cluster.api.call({ verb: "patch", path, body, patch: "merge" });
    cluster.service("web");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.10"]);
  });

  test("a deleted Node, and malformed reports", async () => {
    cluster.speaker("n2", ["10.0.0.0/24"]);
    cluster.renew("n2", { "10.0.0.11": HOST });
    cluster.renew("n1", { "10.0.0.10": "no MAC", nonsense: HOST });
    await cluster.settle();
    cluster.deleteNode("n2");
    cluster.service("first");
    cluster.service("second");
    await cluster.settle();
    expect(addressesOf(cluster, "first", "second")).toEqual({ first: ["10.0.0.10"], second: ["10.0.0.11"] });
  });
});

describe("the addresses that speakers are asked to probe", () => {
  const text = () => cluster.process.leaseAnnotations()["berth.dev/next-addresses"] ?? "";
  const next = () => {
    return parseNextAddresses(text()).map(({ pool, l2, ranges }) => {
      return [
        pool,
        l2.interfaces.join(),
        ranges.map(({ first, last }) => `${first & 0xffffn}-${last & 0xffffn}`).join(),
      ];
    });
  };

  test("include each pool's lowest free addresses and those that a foreign host uses", async () => {
    cluster.pool("named", ["10.0.1.0/24", "fd00::1:0/112"], { l2: { interfaces: ["eth1"] }, autoAssign: false });
    cluster.renew("n1", { "10.0.0.11": HOST });
    cluster.service("first");
    cluster.service("second");
    await cluster.settle();
    expect(next()).toEqual([
      ["lan", "", "11-11,13-15"],
      ["named", "eth1", "256-511,0-1023"],
    ]);
  });

  test("include quarantined addresses, to learn in time whether the host is still there", async () => {
    cluster.service("first");
    await cluster.settle();
    reportForeignHost(cluster, "10.0.0.10", HOST);
    await cluster.settle();
    expect([cluster.addresses("first"), next()]).toEqual([["10.0.0.11"], [["lan", "", "10-10,12-15"]]]);
    for (let at = 0; at < 70; at++) {
      cluster.renew("n1", { "10.0.0.10": HOST });
      await cluster.settle(10_000);
    }
    expect(cluster.poolCondition("lan", "Quarantined")).toBe("");
    cluster.service("second");
    await cluster.settle();
    expect(cluster.addresses("second")).toEqual(["10.0.0.12"]);
  });

  test("are empty with --probe-free-addresses=false", () => {
    expect(cluster.process.leaseAnnotations(false)).toEqual({ "berth.dev/next-addresses": "[]" });
  });

  test("include nothing from a full pool", async () => {
    for (let at = 0; at < 6; at++) cluster.service(`web-${at}`);
    await cluster.settle();
    expect(next()).toEqual([]);
  });

  test("are cut to fit the Lease, keeping the first addresses of each pool", async () => {
    for (let at = 0; at < 250; at++) cluster.pool(`p${String(at).padStart(3, "0")}`, [`10.1.${at}.0/24`]);
    await cluster.settle();
    expect(text().length).toBeLessThanOrEqual(16_384);
    expect(next().length).toBeGreaterThan(200);
  });
});
