/**
 * Tests which node announces. A voluntary move waits 30 s, so all faults are injected first, the tests that need no
 * wait run meanwhile, and the moves back are checked last.
 */
import { beforeAll, describe, expect, test } from "@jest/globals";
import { EXCLUDE_LABEL } from "../../lib/model/node.ts";
import { type ConnectClient, failuresOf } from "../lab/network/spawned.ts";
import { berthNamespace, target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { backend, manualPool, onNodes, pool, service } from "./manifests.ts";

const ns = "nodes";
const nodes = ["n1", "n2", "n3"] as const;
const AWAY = "berth.test/away";

const prefer = (weight: number, ...names: readonly string[]) => ({ weight, selector: onNodes(...names) });

/** The `l2` blocks of pools with one address. Each has a Service of the same name. */
const pools = {
  "network-lost": { preferred: [prefer(10, "n2")] },
  "node-excluded": { preferred: [prefer(10, "n3")] },
  "speaker-removed": { preferred: [prefer(10, "n3")] },
  "changing-selector": { nodeSelector: onNodes("n1") },
  "selected-local": { nodeSelector: onNodes("n2", "n3") },
  "unmatched-preference": { nodeSelector: onNodes("n1", "n3"), preferred: [prefer(10, "nosuch")] },
  "selector-first": { nodeSelector: onNodes("n1", "n2"), preferred: [prefer(50, "n3"), prefer(10, "n2")] },
  "unselected-preference": { nodeSelector: onNodes("n1", "n2"), preferred: [prefer(50, "n3")] },
  "summed-weights": { preferred: [prefer(50, "n1"), prefer(30, "n2"), prefer(30, "n2", "n3")] },
} as const;
type PoolName = keyof typeof pools;
const poolNames = Object.keys(pools) as readonly PoolName[];
/** The Services whose pods each run on a single node. */
const LOCAL: Partial<Record<PoolName, string>> = { "selected-local": "local" };

describe("which node announces", () => {
  const { lab, berth, tenant, onCleanUp } = useTenant(ns);
  const addressOf = new Map<string, string>();
  const clients = new Map<PoolName, ConnectClient>();

  beforeAll(async () => {
    await berth.apply(
      ...poolNames.map((poolName, at) =>
        pool(poolName, [`10.99.0.${20 + at}/32`], { autoAssign: false, l2: pools[poolName] }),
      ),
      manualPool("plain", ["10.99.0.30-10.99.0.39", "fd99::30-fd99::39"]),
      backend("web", nodes, ns, { cpu: "250m" }),
      backend("on-n2", ["n2"], ns),
      backend("on-n3", ["n3"], ns),
      backend("local", ["n1", "n3"], ns),
    );
    for (const name of ["web", "on-n2", "on-n3", "local"]) await berth.rollout(name, ns);
    await serve(poolNames.filter((poolName) => poolName !== "speaker-removed"));
  }, 600_000);

  onCleanUp(async () => {
    for (const client of clients.values()) await client.process.stop();
    for (const node of nodes) {
      await lab.kubectl(["label", "node", node, `${EXCLUDE_LABEL}-`]);
      await lab.kubectl(["taint", "node", node, `${AWAY}-`]);
    }
    await patchNetworkCondition("n2", { $patch: "delete" });
    await berth.install();
  });

  function served(poolName: PoolName): object {
    const local = LOCAL[poolName];
    return service(poolName, {
      namespace: ns,
      annotations: { "berth.dev/pool": poolName },
      app: local ?? "web",
      policy: local === undefined ? "Cluster" : "Local",
    });
  }

  async function serve(some: readonly PoolName[]): Promise<void> {
    await berth.apply(...some.map(served));
    const addresses = await Promise.all(some.map((poolName) => tenant.address(poolName)));
    for (const [at, poolName] of some.entries()) addressOf.set(poolName, addresses[at] ?? "");
    await Promise.all(addresses.map((address) => berth.holder(address)));
  }

  function addressFor(poolName: string): string {
    return addressOf.get(poolName) ?? "";
  }

  const record = (poolName: PoolName) => berth.holderRecord(addressFor(poolName));

  async function patchNetworkCondition(node: string, condition: object): Promise<void> {
    const patch = { status: { conditions: [{ type: "NetworkUnavailable", ...condition }] } };
    await berth.kubectl("patch", "node", node, "--subresource=status", "-p", JSON.stringify(patch));
  }

  async function networkIs(node: string, status: "True" | "False"): Promise<void> {
    await patchNetworkCondition(node, { status, reason: "BerthTest", message: "set by a test" });
  }

  async function expectOnlyReplyFrom(address: string, node: string): Promise<void> {
    expect(await berth.replyingMacs(address)).toEqual([lab.node(node).mac]);
  }

  /** Waits until the address has left its preferred node, both in the record and on the network. */
  async function awayFrom(poolName: PoolName, preferred: string, timeoutMs = 30_000): Promise<void> {
    const after = await berth.holder(addressFor(poolName), (node) => node !== preferred, timeoutMs);
    await expectOnlyReplyFrom(addressFor(poolName), after);
  }

  /**
   * Waits until the address has moved back to its preferred node voluntarily, and checks that no connection has failed.
   */
  async function backOn(poolName: PoolName, preferred: string): Promise<void> {
    await berth.holder(addressFor(poolName), (node) => node === preferred, 110_000);
    expect(await record(poolName)).toMatchObject({ node: preferred, reason: "hand-over-preferred" });
    await expectOnlyReplyFrom(addressFor(poolName), preferred);
    await expectNoneLost(clients.get(poolName));
  }

  /**
   * Checks that no new connection failed to open. One that is open at the moment of a move is reset or stalls, like any
   * stream.
   */
  async function expectNoneLost(client: ConnectClient | undefined): Promise<void> {
    await client?.untilOk(10);
    const { errors = { client: 0 }, gaps = [] } = (await client?.finish()) ?? {};
    const { cut, lost } = failuresOf({ errors });
    // Include the gaps, whose times show which move caused the loss.
    if (Object.keys(lost).length > 0) throw new Error(`lost: ${JSON.stringify({ lost, gaps })}`);
    expect(cut).toBeLessThan(5);
  }

  test("the node selector overrides preferences, and preference weights add up", async () => {
    await preferredHolds("selector-first", "n2");
    expect(["n1", "n2"]).toContain(await berth.holder(addressFor("unselected-preference")));
    await preferredHolds("summed-weights", "n2");
    const reached = async (poolName: PoolName): Promise<void> => {
      await expectOnlyReplyFrom(addressFor(poolName), (await record(poolName)).node);
      await berth.waitUntilReachable("c1", target(addressFor(poolName)));
    };
    await Promise.all((["selector-first", "unselected-preference", "summed-weights"] as const).map(reached));
  });

  test("another node announces when the preferred node has no network, is excluded or has no speaker", async () => {
    await Promise.all([usedOn("network-lost", "n2"), usedOn("node-excluded", "n3")]);
    await networkIs("n2", "True");
    await berth.kubectl("label", "node", "n3", `${EXCLUDE_LABEL}=`);
    await awayFrom("node-excluded", "n3");
    expect((await record("node-excluded")).reason).toBe("hand-over-not-candidate");
    await berth.kubectl("label", "node", "n3", `${EXCLUDE_LABEL}-`);
    await serve(["speaker-removed"]);
    await usedOn("speaker-removed", "n3");
    await removeSpeaker("n3");
    await awayFrom("speaker-removed", "n3");
    expect((await record("speaker-removed")).reason).toBe("hand-over-shutdown");
    await berth.kubectl("taint", "node", "n3", `${AWAY}-`);
    await awayFrom("network-lost", "n2", 60_000);
    expect((await record("network-lost")).reason).toBe("hand-over-network-unavailable");
    await networkIs("n2", "False");
  });

  /**
   * Waits until the preferred node holds the address. On a busy machine another node may win first, and then this takes
   * as long as a voluntary move.
   */
  async function preferredHolds(poolName: PoolName, preferred: string): Promise<void> {
    expect(await berth.holder(addressFor(poolName), (node) => node === preferred, 60_000)).toBe(preferred);
  }

  async function usedOn(poolName: PoolName, preferred: string): Promise<void> {
    await preferredHolds(poolName, preferred);
    await berth.waitUntilReachable("c1", target(addressFor(poolName)));
    const client = lab.connect("c1", target(addressFor(poolName)), { everyMs: 50 });
    clients.set(poolName, client);
    await client.untilOk(5);
  }

  /**
   * Removes a node's speaker with a taint, by dropping the speaker's blanket toleration. `OnDelete` leaves the other
   * pods alone.
   */
  async function removeSpeaker(node: string): Promise<void> {
    const patch = [
      { op: "replace", path: "/spec/updateStrategy", value: { type: "OnDelete" } },
      {
        op: "replace",
        path: "/spec/template/spec/tolerations",
        value: [{ key: "node-role.kubernetes.io/control-plane", operator: "Exists" }],
      },
    ];
    const what = ["-n", berthNamespace, "patch", "daemonset", "berth-speaker"];
    await berth.kubectl(...what, "--type=json", "-p", JSON.stringify(patch));
    await berth.kubectl("taint", "node", node, `${AWAY}=:NoSchedule`);
    await berth.kubectl("-n", berthNamespace, "delete", "pod", await berth.speakerOn(node), "--wait=true");
    expect((await berth.pods("speaker")).filter(({ spec }) => spec.nodeName === node)).toEqual([]);
  }

  let unmatchedRecord: unknown;

  test("each node announces in turn as the selector changes", async () => {
    unmatchedRecord = await record("unmatched-preference");
    const address = addressFor("changing-selector");
    const client = lab.connect("c1", target(address), { everyMs: 50 });
    for (const node of nodes) {
      const l2 = { nodeSelector: onNodes(node) };
      await berth.patchSpec("ippool/changing-selector", { l2 });
      await berth.holder(address, (holder) => holder === node);
      await expectOnlyReplyFrom(address, node);
      await client.untilOk(10);
    }
    await expectNoneLost(client);
  });

  test("with a selector and policy Local, the selected node that has the endpoint announces", async () => {
    // The pods run on n1 and n3; the selector matches n2 and n3.
    expect(await berth.holder(addressFor("selected-local"))).toBe("n3");
    await expectOnlyReplyFrom(addressFor("selected-local"), "n3");
    await berth.waitUntilReachable("c1", target(addressFor("selected-local")));
  });

  test("with policy Local and a pod on every node, only the holder's pod gets traffic", async () => {
    await berth.apply(service("web", { namespace: ns, policy: "Local", annotations: { "berth.dev/pool": "plain" } }));
    const address = await tenant.address("web");
    const node = await berth.holder(address);
    await expectOnlyReplyFrom(address, node);
    await berth.waitUntilReachable("c1", target(address));
    const client = lab.connect("c1", target(address));
    await client.untilOk(30);
    expect(Object.keys((await client.finish()).nodes)).toEqual([node]);
  });

  test("one node announces an address shared by two Services with pods on different nodes, and both are reachable", async () => {
    const shape = (app: string, port: number) =>
      service(app, {
        namespace: ns,
        families: "RequireDualStack",
        annotations: { "berth.dev/pool": "plain", "berth.dev/sharing-key": "edge" },
        ports: [port],
      });
    await berth.apply(shape("on-n2", 88), shape("on-n3", 8080));
    const addresses = await tenant.addresses("on-n2", 2);
    expect(await tenant.addresses("on-n3", 2)).toEqual(addresses);
    const bothReached = async (address: string): Promise<void> => {
      await expectOnlyReplyFrom(address, await berth.holder(address));
      for (const [port, node] of [
        [88, "n2"],
        [8080, "n3"],
      ] as const) {
        await berth.waitUntilReachable("c1", target(address, port));
        const client = lab.connect("c1", target(address, port));
        await client.untilOk(5);
        expect(Object.keys((await client.finish()).nodes)).toEqual([node]);
      }
    };
    await Promise.all(addresses.map(bothReached));
  });

  test("the preferred node gets its addresses back, and no connection fails", async () => {
    await Promise.all([backOn("node-excluded", "n3"), backOn("speaker-removed", "n3")]);
  });

  test("a preferred node whose network is restored gets its address back", async () => {
    await backOn("network-lost", "n2");
  });

  test("a preference that matches no node moves nothing", async () => {
    expect(await record("unmatched-preference")).toEqual(unmatchedRecord);
    expect(["n1", "n3"]).toContain(await berth.holder(addressFor("unmatched-preference")));
  });

  test("announces new and existing addresses when every node is labelled as a control plane node", async () => {
    for (const node of nodes) await berth.kubectl("label", "node", node, `${EXCLUDE_LABEL}=`);
    await berth.apply(service("excluded", { namespace: ns, app: "web", annotations: { "berth.dev/pool": "plain" } }));
    for (const address of [await tenant.address("excluded"), addressFor("unselected-preference")]) {
      await expectOnlyReplyFrom(address, await berth.holder(address));
      await berth.waitUntilReachable("c1", target(address));
    }
  });
});
