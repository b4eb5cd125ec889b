/** What happens to an address that is no longer in its pool. */
import { expect, test } from "@jest/globals";
import { Scene } from "../scene.ts";
import type { ServiceWish } from "../wish.ts";

async function served(wish: ServiceWish = {}): Promise<Scene> {
  const scene = new Scene();
  scene.pool("lan", ["10.0.0.1-10.0.0.5", "fd0a::1-fd0a::5"]);
  scene.service("web", wish);
  await scene.settle();
  return scene;
}

test.each([
  ["only-IPv6:1", ["10.0.0.1", "fd0a::2"]],
  ["only-IPv4:1", ["10.0.0.2", "fd0a::1"]],
  ["IPv6", ["10.0.0.2", "fd0a::2"]],
  ["2026-01-01T00:00:00.000Z", ["10.0.0.2", "fd0a::2"]],
])("berth.dev/renumber: %s leads to %j, once", async (value, addresses) => {
  const scene = await served({ families: ["IPv4", "IPv6"], policy: "RequireDualStack" });
  scene.annotate("web", { "berth.dev/renumber": value });
  await scene.settle();
  scene.restart();
  await scene.settle();
  expect(scene.addresses("web")).toEqual(addresses);
  // An older controller would renumber every family that has not recorded the value.
  expect(scene.vips().map(({ services }) => services[0]?.renumber)).toEqual([value, value]);
});
