/** Tests which Services Berth manages, by loadBalancerClass and `--class-less`. See docs/troubleshooting.md. */
import { describe, expect, test } from "@jest/globals";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const OURS = { loadBalancerClass: "berth.dev/l2" };
const OTHERS = { loadBalancerClass: "other.example/lb" };

function scene(classLess: boolean): TestCluster {
  const made = new TestCluster();
  made.classLess = classLess;
  made.restart();
  made.pool("first", ["10.0.0.1-10.0.0.4"]);
  return made;
}

describe("--class-less=false", () => {
  test("ignores Services without a class and manages those with Berth's class", async () => {
    const world = scene(false);
    world.service("plain");
    world.overwriteStatus("plain", ["192.0.2.9"]);
    world.service("ours", OURS);
    world.service("others", OTHERS);
    await world.settle();
    expect(addressesOf(world, "plain", "ours", "others")).toEqual({
      plain: ["192.0.2.9"],
      ours: ["10.0.0.1"],
      others: [],
    });
    expect(world.found("plain").meta.finalizers).toEqual([]);
    expect(world.serviceCondition("plain")).toBe("");
  });

  test("does not allocate a pool address that another load balancer assigned to a Service without a class", async () => {
    const world = scene(false);
    world.service("plain");
    world.overwriteStatus("plain", ["10.0.0.1"]);
    await world.settle();
    world.service("ours", OURS);
    await world.settle();
    expect(addressesOf(world, "plain", "ours")).toEqual({ plain: ["10.0.0.1"], ours: ["10.0.0.2"] });
  });

  test("releases only the addresses of Services without a class when the flag is turned off", async () => {
    const world = scene(true);
    world.service("plain");
    world.service("ours", OURS);
    await world.settle();
    expect(addressesOf(world, "plain", "ours")).toEqual({ plain: ["10.0.0.1"], ours: ["10.0.0.2"] });
    world.classLess = false;
    world.restart();
    await world.settle();
    expect(addressesOf(world, "plain", "ours")).toEqual({ plain: [], ours: ["10.0.0.2"] });
    expect(world.vipTable()).toEqual(["10.0.0.2 of first: default/ours"]);
    expect({ says: world.serviceCondition("plain"), held: world.found("plain").meta.finalizers }).toEqual({
      says: "",
      held: [],
    });
  });

  test("assigns addresses to Services without a class when the flag is turned on", async () => {
    const world = scene(false);
    world.service("plain");
    await world.settle();
    world.classLess = true;
    world.restart();
    await world.settle();
    expect(addressesOf(world, "plain")).toEqual({ plain: ["10.0.0.1"] });
  });
});

test("deletes an emptied VirtualIP even though a Service of another class lists its address", async () => {
  const world = scene(true);
  world.service("ours");
  world.service("others", OTHERS);
  await world.settle();
  world.overwriteStatus("others", ["10.0.0.1"]);
  world.delete("ours");
  world.editVip("10.0.0.1", { spec: { services: [] } });
  await world.settle(120_000);
  expect(world.vipTable()).toEqual([]);
  // The address still counts as in use by the other load balancer.
  world.service("next");
  await world.settle();
  expect(addressesOf(world, "others", "next")).toEqual({ others: ["10.0.0.1"], next: ["10.0.0.2"] });
});
