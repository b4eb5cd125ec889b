/** The group membership together with the watches, against a scripted API server. */
import { expect, test } from "@jest/globals";
import type { Json } from "../../../../lib/model/decode.ts";
import { LAYER2_KEY } from "../../../../lib/model/layer2-group.ts";
import { silentLogger } from "../../../../lib/runtime/log.ts";
import { Layer2Membership } from "../../../../speaker/layer2/io/layer2-membership.ts";
import { Watches } from "../../../../speaker/watches.ts";
import { FakeApi, FakeTime } from "../../../lib/kube/fakes.ts";
import { seededRandom } from "../../../seeded-random.ts";

const ADDRESS = "10.0.0.1";
const MAY_LEAVE = { [LAYER2_KEY]: "false" };
let version = 10;
const meta = (name: string, more: object = {}) => ({ name, resourceVersion: String(version++), ...more });
const node = (name: string, labels = {}): Json => ({ metadata: meta(name, { labels }) });
const lease = (name: string, annotations = {}): Json => ({
  metadata: meta(`berth-speaker-${name}`, { namespace: "berth", annotations }),
});
const vip = (matchLabels: Record<string, string>, holder = "n2", previous: Json = []): Json => ({
  metadata: meta("vip"),
  spec: { address: ADDRESS, pool: "pool", services: [], l2: { nodeSelector: { matchLabels } } },
  status: { holder: { node: holder, epoch: 1, previous } },
});
const EDGE = { edge: "yes" };

/** Starts the speaker of n1, and answers its first lists. */
async function start(annotations: Record<string, string>, firstVip = vip(EDGE)) {
  const [api, time] = [new FakeApi(), new FakeTime()];
  const log: string[] = [];
  const kernel = { interfaces: [], local: new Map(), localRoutes: [], arpIgnore: new Map() };
  const membership = new Layer2Membership({
    node: "n1",
    clock: time,
    log: silentLogger,
    post: (event) => {
      if (event.type === "virtual-ip") log.push(event.vip ? "+vip" : "-vip");
      else log.push(event.type === "node" ? `${event.node ? "+" : "-"}${event.name}` : event.type);
    },
    readKernel: () => kernel,
    setScope: (scope) => watches.setScope(scope),
    publish: (isInLayer2) => log.push(`label=${isInLayer2}`),
  });
  const watches = new Watches({
    ...{ api, node: "n1", namespace: "berth", onLogLevel: () => {} },
    deps: { clock: time, random: seededRandom(1), log: silentLogger, scheduler: time },
    post: (event) => membership.onWatchEvent(event),
    onLease: (name, object) => {
      log.push(`${object ? "+" : "-"}lease:${name}`);
      if (name === "n1" && object !== undefined) membership.onOwnLease(object);
    },
    onScope: (scope) => membership.onScope(scope),
  });
  const resourceOf = (path: string) => path.slice(path.lastIndexOf("/") + 1);
  const open = () => api.watches.filter(({ closed }) => !closed);
  const answer = async (lists: Record<string, readonly Json[]>) => {
    for (const call of api.calls.splice(0))
      await call.answer({ metadata: meta(""), items: [...(lists[resourceOf(call.path)] ?? [])] });
  };
  watches.start();
  await answer({ virtualips: [firstVip], nodes: [node("n1")], leases: [lease("n1", annotations)] });
  return {
    api,
    membership,
    answer,
    /** Lists the group, in which this node's Lease is still hidden. */
    answerGroup: () => answer({ nodes: [node("n1"), node("n2")], leases: [lease("n2")] }),
    take: () => log.splice(0).join(" "),
    selectors: () =>
      open()
        .filter(({ path }) => /(nodes|leases)$/.test(path))
        .map(({ query }) => query["fieldSelector"] ?? query["labelSelector"] ?? "all"),
    modify: (resource: string, object: Json) =>
      open()
        .find(({ path }) => resourceOf(path) === resource)
        ?.handlers.onEvent("MODIFIED", object),
  };
}

const BY_NAME = ["metadata.name=n1", "metadata.name=berth-speaker-n1"];
const GROUP = ["all", "berth.dev/component in (speaker,controller),berth.dev/layer2!=false"];
const JOINED = "+n1 +n2 +lease:n2 label=true +vip synced";

test("by default, the election starts once the whole group is known", async () => {
  const speaker = await start({});
  expect(speaker.take()).toBe("+n1 +lease:n1");
  await speaker.answerGroup();
  expect(speaker.take()).toBe(JOINED);
  expect(speaker.selectors()).toEqual(GROUP);
});

test("an unneeded speaker never lists all Nodes, and its election sees no address", async () => {
  const speaker = await start(MAY_LEAVE);
  speaker.modify("virtualips", vip(EDGE, "n3"));
  speaker.membership.poll();
  expect(speaker.take()).toBe("+n1 +lease:n1 label=false synced");
  expect([speaker.selectors(), speaker.api.calls]).toEqual([BY_NAME, []]);
});

test.each([
  ["the controller needs it", "leases", () => lease("n1")],
  ["a selector matches its Node", "virtualips", () => vip({})],
  ["its Node matches a selector", "nodes", () => node("n1", EDGE)],
  ["a record names it", "virtualips", () => vip(EDGE, "n1")],
  [
    "connections are forwarded to it",
    "virtualips",
    () => vip(EDGE, "n2", [{ node: "n1", until: "2999-01-01T00:00:00Z" }]),
  ],
])("a speaker joins when %s, and shows its Lease only when it is ready", async (_, resource, object) => {
  const speaker = await start(MAY_LEAVE);
  speaker.take();
  speaker.modify(resource, object());
  expect(speaker.take()).not.toMatch(/label|vip/);
  expect(speaker.selectors()).toEqual(BY_NAME);
  await speaker.answerGroup();
  expect(speaker.take()).toBe(JOINED);
  expect(speaker.selectors()).toEqual(GROUP);
});

/** A speaker that has just handed its address over, and has begun to leave. */
async function startLeaving() {
  const speaker = await start(MAY_LEAVE, vip(EDGE, "n1"));
  await speaker.answerGroup();
  speaker.membership.poll();
  speaker.membership.poll();
  speaker.take();
  speaker.modify("virtualips", vip(EDGE));
  speaker.membership.poll();
  expect(speaker.take()).toBe("+vip");
  speaker.membership.poll();
  expect(speaker.take()).toBe("-vip");
  return speaker;
}

test("a speaker leaves at the second poll after its last hand-over, and hides its Lease last", async () => {
  const speaker = await startLeaving();
  await speaker.answer({ nodes: [node("n1")], leases: [lease("n1", MAY_LEAVE)] });
  expect(speaker.take()).toBe("+n1 -n2 -lease:n2 +lease:n1 label=false");
  expect(speaker.selectors()).toEqual(BY_NAME);
});

test("a speaker that is needed while it leaves keeps its watches", async () => {
  const speaker = await startLeaving();
  speaker.modify("virtualips", vip({}));
  await speaker.answer({ nodes: [node("n1")], leases: [lease("n1", MAY_LEAVE)] });
  expect(speaker.take()).toBe("label=true +vip synced");
  expect(speaker.selectors()).toEqual(GROUP);
});
