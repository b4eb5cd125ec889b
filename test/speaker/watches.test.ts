/** Which resources are relisted when a watch is stale. */
import { expect, test } from "@jest/globals";
import { silentLogger } from "../../lib/runtime/log.ts";
import { Watches } from "../../speaker/watches.ts";
import { FakeApi, FakeTime } from "../lib/kube/fakes.ts";
import { seededRandom } from "../seeded-random.ts";

test("a staleness check relists Leases or everything, except lists in progress; a rollback restarts all lists", async () => {
  const api = new FakeApi();
  const time = new FakeTime();
  const deps = { clock: time, random: seededRandom(1), log: silentLogger, scheduler: time };
  const watches = new Watches({
    ...{ api, node: "n1", namespace: "berth", deps },
    ...{ post: () => {}, onLease: () => {}, onLogLevel: () => {}, onScope: () => {} },
  });
  const lists = (): readonly string[] => {
    const made = api.calls.splice(0).map(({ path }) => path.slice(path.lastIndexOf("/") + 1));
    return made.sort();
  };
  const all = ["endpointslices", "leases", "nodes", "virtualips"];
  watches.start();
  const first = [...api.calls];
  expect(lists()).toEqual(all);
  watches.relistIfStale(true);
  expect(lists()).toEqual([]);
  for (const call of first) await call.answer({ metadata: { resourceVersion: "10" }, items: [] });
  watches.relistIfStale(false);
  expect(lists()).toEqual(["leases"]);
  watches.relistIfStale(true);
  expect(lists()).toEqual(all.filter((one) => one !== "leases"));
  watches.onHeartbeatEvent({ type: "rollback" });
  expect(lists()).toEqual(all);
});
