import { afterAll, beforeAll, describe, expect, test } from "@jest/globals";
import type { Lab } from "../lab/lab.ts";
import { type ConnectClient, failuresOf } from "../lab/network/spawned.ts";
import { type SharedLab, withLab } from "../lab/shared.ts";
import { Berth, berthNamespace, target, type VipObject } from "./berth.ts";
import { backend, namespace, pool, service } from "./manifests.ts";

/**
 * Tests which node announces, following MetalLB's checklist. A
 * voluntary move waits 30 s, so all faults are injected first, the tests that need no wait run meanwhile, and the moves
 * back are checked last.
 */

const ns = "nodes";
const nodes = ["n1", "n2", "n3"] as const;
const EXCLUDE = "node.kubernetes.io/exclude-from-external-load-balancers";
const AWAY = "berth.test/away";
const HOST = "kubernetes.io/hostname";

const on = (...names: readonly string[]) => ({ matchExpressions: [{ key: HOST, operator: "In", values: names }] });
const prefer = (weight: number, ...names: readonly string[]) => ({ weight, selector: on(...names) });

/** One single-address pool for each checklist item. */
const pools = {
  "item-5": { preferred: [prefer(10, "n2")] },
  "item-6": { preferred: [prefer(10, "n3")] },
  "item-52": { preferred: [prefer(10, "n3")] },
  "item-37": { nodeSelector: on("n1") },
  "item-38": { nodeSelector: on("n2", "n3") },
  "item-41": { nodeSelector: on("n1", "n3"), preferred: [prefer(10, "nosuch")] },
  "item-44": { nodeSelector: on("n1", "n2"), preferred: [prefer(50, "n3"), prefer(10, "n2")] },
  "item-45": { nodeSelector: on("n1", "n2"), preferred: [prefer(50, "n3")] },
  "item-46": { preferred: [prefer(50, "n1"), prefer(30, "n2"), prefer(30, "n2", "n3")] },
} as const;
type Item = keyof typeof pools;
const items = Object.keys(pools) as readonly Item[];
/** The Services whose pods each run on a single node. */
const LOCAL: Partial<Record<Item, string>> = { "item-38": "local" };

describe("which node announces", () => {
  let shared: SharedLab;
  let lab: Lab;
  let berth: Berth;
  const addressOf = new Map<string, string>();
  const clients = new Map<Item, ConnectClient>();

  beforeAll(async () => {
    shared = await withLab();
    lab = shared.lab;
    berth = new Berth(lab);
    await berth.install();
    await berth.apply(
      namespace(ns),
      ...items.map((item, at) => pool(item, [`10.99.0.${20 + at}/32`], { autoAssign: false, l2: pools[item] })),
      pool("plain", ["10.99.0.30-10.99.0.39", "fd99::30-fd99::39"], { autoAssign: false }),
      backend("web", nodes, ns, { cpu: "250m" }),
      backend("on-n2", ["n2"], ns),
      backend("on-n3", ["n3"], ns),
      backend("local", ["n1", "n3"], ns),
    );
    for (const name of ["web", "on-n2", "on-n3", "local"]) await berth.rollout(name, ns);
    await serve(items.filter((item) => item !== "item-52"));
  }, 600_000);

  afterAll(async () => {
    for (const client of clients.values()) await client.process.stop();
    for (const node of nodes) {
      await lab.kubectl(["label", "node", node, `${EXCLUDE}-`]);
      await lab.kubectl(["taint", "node", node, `${AWAY}-`]);
    }
    await network("n2", { $patch: "delete" });
    await berth.install();
    await berth.deleteNamespace(ns);
    await berth.kubectl("delete", "ippool", ...items, "plain");
    await shared.release();
  }, 300_000);

  function served(item: Item): object {
    const local = LOCAL[item];
    return service(item, {
      namespace: ns,
      annotations: { "berth.dev/pool": item },
      app: local ?? "web",
      policy: local === undefined ? "Cluster" : "Local",
    });
  }

  async function serve(some: readonly Item[]): Promise<void> {
    await berth.apply(...some.map(served));
    const addresses = await Promise.all(some.map((item) => berth.address(item, ns)));
    for (const [at, item] of some.entries()) addressOf.set(item, addresses[at] ?? "");
    await Promise.all(addresses.map((address) => berth.holder(address)));
  }

  function where(item: string): string {
    return addressOf.get(item) ?? "";
  }

  async function record(item: Item): Promise<NonNullable<NonNullable<VipObject["status"]>["holder"]>> {
    const { status } = await berth.vip(where(item));
    if (status?.holder === undefined) throw new Error(`${item} has no holder`);
    return status.holder;
  }

  async function network(node: string, condition: object): Promise<void> {
    const patch = { status: { conditions: [{ type: "NetworkUnavailable", ...condition }] } };
    await berth.kubectl("patch", "node", node, "--subresource=status", "-p", JSON.stringify(patch));
  }

  async function networkIs(node: string, status: "True" | "False"): Promise<void> {
    await network(node, { status, reason: "BerthTest", message: "set by a test" });
  }

  async function onWire(address: string, node: string): Promise<void> {
    expect(await berth.replyingMacs(address)).toEqual([lab.node(node).mac]);
  }

  /** Waits until the address has left its preferred node, both in the record and on the network. */
  async function awayFrom(item: Item, preferred: string, timeoutMs = 30_000): Promise<void> {
    const after = await berth.holder(where(item), (node) => node !== preferred, timeoutMs);
    await onWire(where(item), after);
  }

  /**
   * Waits until the address has moved back to its preferred node voluntarily, and checks that no connection has failed.
   */
  async function backOn(item: Item, preferred: string): Promise<void> {
    await berth.holder(where(item), (node) => node === preferred, 110_000);
    expect(await record(item)).toMatchObject({ node: preferred, reason: "hand-over-preferred" });
    await onWire(where(item), preferred);
    await noneLost(clients.get(item));
  }

  /**
   * Checks that no new connection failed to open. One that is open at the moment of a move is reset or stalls, like any
   * stream.
   */
  async function noneLost(client: ConnectClient | undefined): Promise<void> {
    await client?.untilOk(10);
    const { errors = { client: 0 }, gaps = [] } = (await client?.finish()) ?? {};
    const { cut, lost } = failuresOf({ errors });
    // Include the gaps, whose times show which move caused the loss.
    if (Object.keys(lost).length > 0) throw new Error(`lost: ${JSON.stringify({ lost, gaps })}`);
    expect(cut).toBeLessThan(5);
  }

  test("the node selector overrides preferences, and preference weights add up", async () => {
    await preferredHolds("item-44", "n2");
    expect(["n1", "n2"]).toContain(await berth.holder(where("item-45")));
    await preferredHolds("item-46", "n2");
    const reached = async (item: Item): Promise<void> => {
      await onWire(where(item), (await record(item)).node);
      await berth.waitUntilReachable("c1", target(where(item)));
    };
    await Promise.all((["item-44", "item-45", "item-46"] as const).map(reached));
  });

  test("another node announces when the preferred node has no network, is excluded or has no speaker", async () => {
    await Promise.all([usedOn("item-5", "n2"), usedOn("item-6", "n3")]);
    await networkIs("n2", "True");
    await berth.kubectl("label", "node", "n3", `${EXCLUDE}=`);
    await awayFrom("item-6", "n3");
    expect((await record("item-6")).reason).toBe("hand-over-not-candidate");
    await berth.kubectl("label", "node", "n3", `${EXCLUDE}-`);
    await serve(["item-52"]);
    await usedOn("item-52", "n3");
    await speakerAway("n3");
    await awayFrom("item-52", "n3");
    expect((await record("item-52")).reason).toBe("hand-over-shutdown");
    await berth.kubectl("taint", "node", "n3", `${AWAY}-`);
    await awayFrom("item-5", "n2", 60_000);
    expect((await record("item-5")).reason).toBe("hand-over-network-unavailable");
    await networkIs("n2", "False");
  });

  /**
   * Waits until the preferred node holds the address. On a busy machine another node may win first, and then this takes
   * as long as a voluntary move.
   */
  async function preferredHolds(item: Item, preferred: string): Promise<void> {
    expect(await berth.holder(where(item), (node) => node === preferred, 60_000)).toBe(preferred);
  }

  async function usedOn(item: Item, preferred: string): Promise<void> {
    await preferredHolds(item, preferred);
    await berth.waitUntilReachable("c1", target(where(item)));
    const client = lab.connect("c1", target(where(item)), { everyMs: 50 });
    clients.set(item, client);
    await client.untilOk(5);
  }

  /**
   * Removes a node's speaker with a taint, by dropping the speaker's blanket toleration. `OnDelete` leaves the other
   * pods alone.
   */
  async function speakerAway(node: string): Promise<void> {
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

  let unfit: unknown;

  test("each node announces in turn as the selector changes", async () => {
    unfit = await record("item-41");
    const address = where("item-37");
    const client = lab.connect("c1", target(address), { everyMs: 50 });
    for (const node of nodes) {
      const l2 = { nodeSelector: on(node) };
      await berth.kubectl("patch", "ippool", "item-37", "--type=merge", "-p", JSON.stringify({ spec: { l2 } }));
      await berth.holder(address, (holder) => holder === node);
      await onWire(address, node);
      await client.untilOk(10);
    }
    await noneLost(client);
  });

  test("with a selector and policy Local, the selected node that has the endpoint announces", async () => {
    // The pods run on n1 and n3; the selector matches n2 and n3.
    expect(await berth.holder(where("item-38"))).toBe("n3");
    await onWire(where("item-38"), "n3");
    await berth.waitUntilReachable("c1", target(where("item-38")));
  });

  test("with policy Local and a pod on every node, only the holder's pod gets traffic", async () => {
    await berth.apply(service("web", { namespace: ns, policy: "Local", annotations: { "berth.dev/pool": "plain" } }));
    const address = await berth.address("web", ns);
    const node = await berth.holder(address);
    await onWire(address, node);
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
    const addresses = await berth.addresses("on-n2", 2, ns);
    expect(await berth.addresses("on-n3", 2, ns)).toEqual(addresses);
    const bothReached = async (address: string): Promise<void> => {
      await onWire(address, await berth.holder(address));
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
    await Promise.all([backOn("item-6", "n3"), backOn("item-52", "n3")]);
  });

  test("a preferred node whose network is restored gets its address back", async () => {
    await backOn("item-5", "n2");
  });

  test("a preference that matches no node moves nothing", async () => {
    expect(await record("item-41")).toEqual(unfit);
    expect(["n1", "n3"]).toContain(await berth.holder(where("item-41")));
  });

  test("announces new and existing addresses when every node is labelled as a control plane node", async () => {
    for (const node of nodes) await berth.kubectl("label", "node", node, `${EXCLUDE}=`);
    await berth.apply(service("excluded", { namespace: ns, app: "web", annotations: { "berth.dev/pool": "plain" } }));
    for (const address of [await berth.address("excluded", ns), where("item-45")]) {
      await onWire(address, await berth.holder(address));
      await berth.waitUntilReachable("c1", target(address));
    }
  });
});
