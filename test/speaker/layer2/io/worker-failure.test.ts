/** How the process reacts when the frame worker exits or cannot open a socket. */
import { expect, test } from "@jest/globals";
import type { KubeApi } from "../../../../lib/kube/api.ts";
import { systemClock } from "../../../../lib/runtime/clock.ts";
import { createLogger } from "../../../../lib/runtime/log.ts";
import { Layer2Speaker } from "../../../../speaker/layer2/io/layer2-speaker.ts";
import type { FromWorker } from "../../../../speaker/layer2/worker/messages.ts";

function shell() {
  let tell: (message: FromWorker) => void = () => {};
  const made = new Layer2Speaker({
    node: "a",
    instance: "ia",
    announcesDespiteExcludeLabel: true,
    podName: "",
    // The API is never called, because the speaker has no addresses.
    api: {} as KubeApi,
    clock: systemClock,
    log: createLogger({ name: "test", level: "silent" }),
    frames: {
      send: () => {},
      onMessage: (callback) => {
        tell = callback;
      },
    },
    heartbeat: { setNodeInfo: () => {}, send: () => {} },
    relistIfStale: () => {},
    onReady: () => {},
  });
  const lost: string[] = [];
  made.onForcedExit(async () => {
    lost.push("lost");
  });
  return { made, lost, tell: (message: FromWorker) => tell(message) };
}

test("exits at once when the worker ends, since its Lease would otherwise still be renewed", () => {
  const { made, lost, tell } = shell();
  tell({ type: "failed", message: "the frame worker ended", fatal: true });
  expect(lost).toEqual(["lost"]);
  expect(made.notAlive()).toMatch("the frame worker ended");
  expect(made.notReady()).toMatch("the frame worker ended");
});

test("is not ready, but stays live, while an interface has no sockets", () => {
  const { made, lost, tell } = shell();
  const before = made.notReady();
  tell({ type: "failed", message: "eth1: bind", fatal: false });
  expect([made.notReady(), made.notAlive(), lost]).toEqual(["eth1: bind", undefined, []]);
  tell({ type: "recovered" });
  expect(made.notReady()).toBe(before);
});

test("an invalid address does not affect readiness", () => {
  const { made, tell } = shell();
  const before = made.notReady();
  tell({ type: "invalid-address", address: "10.0.0.256" });
  expect(made.notReady()).toBe(before);
});
