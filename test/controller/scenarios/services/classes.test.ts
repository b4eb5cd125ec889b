/** Tests which Services Berth manages, by loadBalancerClass and `--class-less`. See docs/troubleshooting.md. */
import { describe, expect, test } from "@jest/globals";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const OURS = { loadBalancerClass: "berth.dev/l2" };
const OTHERS = { loadBalancerClass: "other.example/lb" };

function createCluster(classLess: boolean): TestCluster {
  const made = new TestCluster();
  made.classLess = classLess;
  made.restart();
  made.pool("first", ["10.0.0.1-10.0.0.4"]);
  return made;
}

describe("--class-less=false", () => {
  test("ignores Services without a class and manages those with Berth's class", async () => {
    const cluster = createCluster(false);
    cluster.service("plain");
    cluster.overwriteStatus("plain", ["192.0.2.9"]);
    cluster.service("ours", OURS);
    cluster.service("others", OTHERS);
    await cluster.settle();
    expect(addressesOf(cluster, "plain", "ours", "others")).toEqual({
      plain: ["192.0.2.9"],
      ours: ["10.0.0.1"],
      others: [],
    });
    expect(cluster.found("plain").meta.finalizers).toEqual([]);
    expect(cluster.serviceCondition("plain")).toBe("");
  });

  test("does not allocate a pool address that another load balancer assigned to a Service without a class", async () => {
    const cluster = createCluster(false);
    cluster.service("plain");
    cluster.overwriteStatus("plain", ["10.0.0.1"]);
    await cluster.settle();
    cluster.service("ours", OURS);
    await cluster.settle();
    expect(addressesOf(cluster, "plain", "ours")).toEqual({ plain: ["10.0.0.1"], ours: ["10.0.0.2"] });
  });

  test("releases only the addresses of Services without a class when the flag is turned off", async () => {
    const cluster = createCluster(true);
    cluster.service("plain");
    cluster.service("ours", OURS);
    await cluster.settle();
    expect(addressesOf(cluster, "plain", "ours")).toEqual({ plain: ["10.0.0.1"], ours: ["10.0.0.2"] });
    cluster.classLess = false;
    cluster.restart();
    await cluster.settle();
    expect(addressesOf(cluster, "plain", "ours")).toEqual({ plain: [], ours: ["10.0.0.2"] });
    expect(cluster.vipTable()).toEqual(["10.0.0.2 of first: default/ours"]);
    expect({
      condition: cluster.serviceCondition("plain"),
      held: cluster.found("plain").meta.finalizers,
    }).toEqual({
      condition: "",
      held: [],
    });
  });

  test("assigns addresses to Services without a class when the flag is turned on", async () => {
    const cluster = createCluster(false);
    cluster.service("plain");
    await cluster.settle();
    cluster.classLess = true;
    cluster.restart();
    await cluster.settle();
    expect(addressesOf(cluster, "plain")).toEqual({ plain: ["10.0.0.1"] });
  });
});

test("deletes an emptied VirtualIP even though a Service of another class lists its address", async () => {
  const cluster = createCluster(true);
  cluster.service("ours");
  cluster.service("others", OTHERS);
  await cluster.settle();
  cluster.overwriteStatus("others", ["10.0.0.1"]);
  cluster.delete("ours");
  cluster.editVip("10.0.0.1", { spec: { services: [] } });
  await cluster.settle(120_000);
  expect(cluster.vipTable()).toEqual([]);
  // The address still counts as in use by the other load balancer.
  cluster.service("next");
  await cluster.settle();
  expect(addressesOf(cluster, "others", "next")).toEqual({ others: ["10.0.0.1"], next: ["10.0.0.2"] });
});
