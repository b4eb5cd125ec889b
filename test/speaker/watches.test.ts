/** Which resources are relisted when a watch is stale, and what is read from the controller's Lease. */
import { expect, test } from "@jest/globals";
import { silentLogger } from "../../lib/runtime/log.ts";
import { type NodeWatchEvent, NodeWatches } from "../../speaker/node-watches.ts";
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

test("the controller's requests are reported when they begin, and end when the speaker leaves the group", async () => {
  const [api, time] = [new FakeApi(), new FakeTime()];
  const deps = { clock: time, random: seededRandom(1), log: silentLogger, scheduler: time };
  const events: NodeWatchEvent[] = [];
  const ignored = { onLease: () => {}, onLogLevel: () => {}, onScope: () => {} };
  const watches = new NodeWatches(
    { api, node: "n1", namespace: "berth", deps, post: (event) => events.push(event), ...ignored },
    () => {},
  );
  const metadata = {
    ...{ name: "berth-controller", namespace: "berth", resourceVersion: "9" },
    labels: { "berth.dev/component": "controller" },
    annotations: { "berth.dev/report-ipv6-prefixes": "true", "berth.dev/dhcp-requests": "[1]" },
  };
  for (const scope of ["group", "own"] as const) {
    watches.setScope(scope);
    for (const call of api.calls.splice(0)) {
      const items = scope === "group" && call.path.endsWith("leases") ? [{ metadata }] : [];
      await call.answer({ metadata: { resourceVersion: "10" }, items });
    }
    expect(events.splice(0)).toEqual([
      { type: "report-ipv6-prefixes", isEnabled: scope === "group" },
      { type: "dhcp-requests", json: scope === "group" ? "[1]" : "[]" },
    ]);
  }
});

test.each([
  [true, true],
  ["all", false],
] as const)("with avoidDeadNodes=%s, whether headless Services' slices are left out is %s", (cachesBackends, omits) => {
  const [api, time] = [new FakeApi(), new FakeTime()];
  const deps = { clock: time, random: seededRandom(1), log: silentLogger, scheduler: time };
  const ignored = { post: () => {}, onLease: () => {}, onLogLevel: () => {}, onScope: () => {} };
  new Watches({ api, node: "n1", namespace: "berth", deps, cachesBackends, ...ignored }).start();
  const list = api.calls.find(({ path }) => path.endsWith("endpointslices"));
  expect(JSON.stringify(list).includes("!service.kubernetes.io/headless")).toBe(omits);
});
