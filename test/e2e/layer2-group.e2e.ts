/** Tests how speakers leave and join the layer 2 group. The tests run in order, on one pool and one Service. */
import { beforeAll, expect, test } from "@jest/globals";
import { LAYER2_KEY, mayLeaveLayer2 } from "../../lib/model/layer2-group.ts";
import { failuresOf } from "../lab/network/spawned.ts";
import { berthNamespace, target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { backend, onNodes, pool, service } from "./manifests.ts";
import { expectNoDisruption } from "./undisturbed.ts";

const ns = "layer2-group";
const NODES = ["n1", "n2", "n3"] as const;
const LABEL = "berth.test/edge";
const annotations = { "berth.dev/pool": ns };

const { lab, berth, tenant, onCleanUp } = useTenant(ns);
let address: string;

beforeAll(async () => {
  await berth.kubectl("delete", "ippool", "--all");
  await berth.apply(
    pool(ns, ["10.99.0.50-10.99.0.59"], { l2: { nodeSelector: onNodes("n1") } }),
    backend("web", ["n3"], ns),
    service("web", { namespace: ns, annotations }),
  );
  await berth.rollout("web", ns);
  address = await tenant.address("web");
  await berth.waitUntilReachable("c1", target(address));
}, 600_000);

onCleanUp(async () => {
  await berth.kubectl("label", "node", "--all", `${LABEL}-`);
  await berth.install();
  await berth.deleteServices(ns);
  await berth.kubectl("delete", "ippool", ns);
  await berth.untilLayer2GroupIs(...NODES);
});

function select(nodeSelector: object): Promise<string> {
  const patch = [{ op: "add", path: "/spec/l2", value: { nodeSelector } }];
  return berth.kubectl("patch", "ippool", ns, "--type=json", "-p", JSON.stringify(patch));
}

/** The number of objects in the speaker's caches of Nodes and of Leases. */
async function cacheSizes(node: string): Promise<readonly number[]> {
  const metrics = await berth.speakerMetrics(node);
  const size = (resource: string) =>
    RegExp(`^berth_informer_objects{resource="${resource}"} (\\d+)`, "m").exec(metrics);
  return ["nodes", "leases"].map((resource) => Number(size(resource)?.[1]));
}

async function expectMoveWithoutLoss(node: string, edit: () => Promise<unknown>): Promise<void> {
  const client = lab.connect("c1", target(address), { everyMs: 20 });
  await client.untilOk(10);
  const { epoch = 0 } = (await berth.vip(address)).status?.holder ?? {};
  await edit();
  await berth.holder(address, (holder) => holder === node);
  await client.untilOk(25);
  expect(failuresOf(await client.finish()).lost).toEqual({});
  // A holder that had withdrawn and released the address would have caused a second write.
  const handOver = { reason: "hand-over-not-candidate", epoch: epoch + 1 };
  expect((await berth.vip(address)).status?.holder).toMatchObject(handOver);
  expect(await berth.replyingMacs(address)).toEqual([lab.node(node).mac]);
}

test("an unselected speaker watches only its own Node and Lease, and the group does not see its Lease", async () => {
  await berth.untilLayer2GroupIs("n1");
  expect(await cacheSizes("n2")).toEqual([1, 1]);
  // n1 sees its own Lease and the controller's.
  expect(await cacheSizes("n1")).toEqual([3, 2]);
});

test("a rolling update keeps the group, and loses nothing", async () => {
  await expectNoDisruption({ berth, ns, annotations, addresses: [address] }, "after-update", async () => {
    await berth.restartSpeakers();
  });
  await berth.untilLayer2GroupIs("n1");
  expect(await berth.kubectl("-n", berthNamespace, "logs", await berth.speakerOn("n2"))).not.toContain("Joined");
}, 240_000);

test("an edit of the selector moves the address to a speaker outside the group without loss", async () => {
  await berth.kubectl("label", "node", "n2", `${LABEL}=`);
  await expectMoveWithoutLoss("n2", () => select({ matchLabels: { [LABEL]: "" } }));
  await berth.untilLayer2GroupIs("n2");
});

test("an edit of the Nodes' labels does the same without a controller", async () => {
  await berth.stopControllers();
  await expectMoveWithoutLoss("n3", async () => {
    await berth.kubectl("label", "node", "n3", `${LABEL}=`);
    await berth.kubectl("label", "node", "n2", `${LABEL}-`);
  });
  await berth.install();
  await berth.untilLayer2GroupIs("n3");
});

test("a speaker whose kernel replies for the address joins, so that the holder reports it", async () => {
  const conflict = async () => (await berth.vip(address)).status?.conditions?.find(({ type }) => type === "Conflict");
  await lab.exec("n1", ["ip", "addr", "add", `${address}/32`, "dev", "eth0"]);
  try {
    const isReported = async () => (await conflict())?.reason === "AnsweredByKernel";
    await lab.waitUntil("the holder to name n1", isReported, { timeoutMs: 90_000 });
  } finally {
    await lab.exec("n1", ["ip", "addr", "del", `${address}/32`, "dev", "eth0"]);
  }
  await berth.untilLayer2GroupIs("n3");
}, 150_000);

test("two selected speakers get a third as their witness", async () => {
  await select(onNodes("n2", "n3"));
  await berth.untilLayer2GroupIs(...NODES);
});

test("if the selector matches no node, one speaker stays to report that for a new Service", async () => {
  await select(onNodes("nosuch"));
  await berth.untilLayer2GroupIs("n1");
  await berth.apply(service("late", { namespace: ns, annotations, app: "web" }));
  const late = await tenant.address("late");
  const announced = async () => (await berth.vip(late)).status?.conditions?.find(({ type }) => type === "Announced");
  expect(await lab.waitFor("the condition", announced)).toMatchObject({ status: "False", reason: "NoNodeSelected" });
});

test("the controller removes the label of a needed speaker that does not remove it itself", async () => {
  await select(onNodes("n2"));
  await berth.untilLayer2GroupIs("n2");
  // A frozen speaker stands for one from before the group, which inherits the label in a rollback.
  const frozen = { node: "n3", pod: await berth.speakerOn("n3") };
  await lab.freeze(frozen);
  try {
    await select(onNodes("n1", "n2", "n3"));
    await berth.untilLayer2GroupIs(...NODES);
    const lease = await berth.speakerLease("n3");
    expect(lease && [mayLeaveLayer2(lease), lease.meta.labels[LAYER2_KEY]]).toEqual([false, undefined]);
  } finally {
    await lab.thaw(frozen);
  }
});
