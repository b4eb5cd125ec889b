/** Tests free addresses for which a host outside the cluster replied to a probe (docs/pools.md). */
import { beforeEach, describe, expect, test } from "@jest/globals";
import { parseNextAddresses } from "../../../../lib/model/next-addresses.ts";
import { reportForeignHost } from "../foreign-host.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const HOST = "02:aa:00:00:00:01";
const OTHER = "02:aa:00:00:00:02";

let scene: TestCluster;

beforeEach(async () => {
  scene = new TestCluster();
  scene.speaker("n1", ["10.0.0.0/24"]);
  scene.pool("lan", ["10.0.0.10-10.0.0.15"]);
  await scene.settle();
});

describe("a foreign host inside a pool's range", () => {
  test("does not allocate its address, and lists it with its MAC in the pool's status", async () => {
    scene.renew("n1", { "10.0.0.10": HOST, "10.0.0.12": OTHER });
    scene.service("first");
    scene.service("second");
    await scene.settle();
    expect(addressesOf(scene, "first", "second")).toEqual({ first: ["10.0.0.11"], second: ["10.0.0.13"] });
    expect(scene.poolCondition("lan")).toBe(
      `True Valid: Not allocatable: 10.0.0.10 (in use by a host outside the cluster with MAC ${HOST}), 10.0.0.12 (in use by a host outside the cluster with MAC ${OTHER})`,
    );
  });

  test("warns a Service that requests the address, and assigns it once the host is gone", async () => {
    scene.renew("n1", { "10.0.0.10": HOST });
    scene.service("web", { annotations: { "berth.dev/ips": "10.0.0.10" } });
    await scene.settle();
    expect(scene.addresses("web")).toEqual([]);
    expect(scene.serviceCondition("web")).toBe(
      `AddressConflict: 10.0.0.10 is in use by a host outside the cluster with MAC ${HOST}. Change that host's address, or request a different one`,
    );
    scene.renew("n1", {});
    await scene.settle(30_000);
    expect(scene.addresses("web")).toEqual(["10.0.0.10"]);
  });

  test("causes no extra writes and leaves assigned addresses in place", async () => {
    scene.service("web");
    await scene.settle();
    const before = scene.api.events.length;
    scene.renew("n1", { "10.0.0.10": HOST, "10.0.0.11": HOST });
    await scene.settle();
    expect(scene.writes("virtualips", before) + scene.writes("services", before)).toBe(0);
    expect([scene.addresses("web"), scene.poolCondition("lan")]).toEqual([
      ["10.0.0.10"],
      expect.stringMatching(/^True /),
    ]);
  });

  test("is also known to a restarted controller", async () => {
    scene.renew("n1", { "10.0.0.10": HOST });
    await scene.settle();
    scene.restart();
    scene.service("web");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.11"]);
  });
});

describe("ignores reports that could wrongly exhaust a pool", () => {
  test("a host that replies for three or more addresses, which indicates proxy ARP", async () => {
    scene.renew("n1", { "10.0.0.10": HOST, "10.0.0.11": HOST, "10.0.0.12": HOST, "10.0.0.13": OTHER });
    for (const name of ["a", "b", "c", "d"]) scene.service(name);
    await scene.settle();
    expect(["a", "b", "c", "d"].map((name) => scene.addresses(name)[0])).toEqual([
      ...["10.0.0.10", "10.0.0.11", "10.0.0.12", "10.0.0.14"],
    ]);
  });

  test("a report left in the Lease by another process, as after a speaker downgrade", async () => {
    scene.renew("n1", { "10.0.0.10": HOST }, "pod/1", "older/2");
    scene.service("web");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.10"]);
  });

  test("a speaker that has stopped renewing its Lease, until it resumes", async () => {
    const renew = async (times: number): Promise<void> => {
      for (let at = 0; at < times; at++) {
        scene.renew("n1", { "10.0.0.10": HOST });
        await scene.settle(10_000);
      }
    };
    await renew(12);
    scene.service("first");
    await scene.settle();
    expect(scene.addresses("first")).toEqual(["10.0.0.11"]);
    for (let at = 0; at < 8; at++) await scene.settle(15_000);
    expect(scene.poolCondition("lan")).toBe("True Valid: All addresses in the spec are allocatable");
    await renew(1);
    scene.service("second");
    await scene.settle();
    expect(scene.addresses("second")).toEqual(["10.0.0.12"]);
  });

  test("a dead speaker whose Lease is annotated by the controller", async () => {
    scene.renew("n1", { "10.0.0.10": HOST });
    for (let at = 0; at < 8; at++) await scene.settle(15_000);
    const path = "/apis/coordination.k8s.io/v1/namespaces/berth-system/leases/berth-speaker-n1";
    const body = { metadata: { annotations: { "berth.dev/layer2": "false" } } };
    scene.api.call({ verb: "patch", path, body, patch: "merge" });
    scene.service("web");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.10"]);
  });

  test("a deleted Node, and malformed reports", async () => {
    scene.speaker("n2", ["10.0.0.0/24"]);
    scene.renew("n2", { "10.0.0.11": HOST });
    scene.renew("n1", { "10.0.0.10": "no MAC", nonsense: HOST });
    await scene.settle();
    scene.deleteNode("n2");
    scene.service("first");
    scene.service("second");
    await scene.settle();
    expect(addressesOf(scene, "first", "second")).toEqual({ first: ["10.0.0.10"], second: ["10.0.0.11"] });
  });
});

describe("the addresses that speakers are asked to probe", () => {
  const text = () => scene.process.leaseNotes()["berth.dev/next-addresses"] ?? "";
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
    scene.pool("named", ["10.0.1.0/24", "fd00::1:0/112"], { l2: { interfaces: ["eth1"] }, autoAssign: false });
    scene.renew("n1", { "10.0.0.11": HOST });
    scene.service("first");
    scene.service("second");
    await scene.settle();
    expect(next()).toEqual([
      ["lan", "", "11-11,13-15"],
      ["named", "eth1", "256-511,0-1023"],
    ]);
  });

  test("include quarantined addresses, to learn in time whether the host is still there", async () => {
    scene.service("first");
    await scene.settle();
    reportForeignHost(scene, "10.0.0.10", HOST);
    await scene.settle();
    expect([scene.addresses("first"), next()]).toEqual([["10.0.0.11"], [["lan", "", "10-10,12-15"]]]);
    for (let at = 0; at < 70; at++) {
      scene.renew("n1", { "10.0.0.10": HOST });
      await scene.settle(10_000);
    }
    expect(scene.poolCondition("lan", "Quarantined")).toBe("");
    scene.service("second");
    await scene.settle();
    expect(scene.addresses("second")).toEqual(["10.0.0.12"]);
  });

  test("are empty with --probe-free-addresses=false", () => {
    expect(scene.process.leaseNotes(false)).toEqual({ "berth.dev/next-addresses": "[]" });
  });

  test("include nothing from a full pool", async () => {
    for (let at = 0; at < 6; at++) scene.service(`web-${at}`);
    await scene.settle();
    expect(next()).toEqual([]);
  });

  test("are cut to fit the Lease, keeping the first addresses of each pool", async () => {
    for (let at = 0; at < 250; at++) scene.pool(`p${String(at).padStart(3, "0")}`, [`10.1.${at}.0/24`]);
    await scene.settle();
    expect(text().length).toBeLessThanOrEqual(16_384);
    expect(next().length).toBeGreaterThan(200);
  });
});
