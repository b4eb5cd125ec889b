/** Tests `interfaces` (docs/announcing.md) with nodes that have two interfaces and a client on both segments. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, describe, expect, test } from "@jest/globals";
import type { Link } from "../../cli/explain/explanation.ts";
import { secondDevice, secondInterfaceOf } from "../lab/network/second-segment.ts";
import { sourceDir } from "../lab/paths.ts";
import { target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { backend, manualPool, pool } from "./manifests.ts";

const ns = "interfaces";
const FIRST = "eth0";
const DEVICES = [FIRST, secondDevice] as const;

/** The second segment's subnet and pool address, and a client subnet behind the router c2. */
const FAMILIES = [
  { family: 4, subnet: "10.98.0.0/24", address: "10.98.0.200", remoteSubnet: "172.20.0.0/24", remote: "172.20.0.5" },
  { family: 6, subnet: "fd98::/64", address: "fd98::200", remoteSubnet: "fd20::/64", remote: "fd20::5" },
] as const;

/** The policy routing script from examples/, with the lab's addresses. */
function policyRoutingScript({ family, subnet, address }: (typeof FAMILIES)[number], router: string): string {
  return readFileSync(`${sourceDir}../../examples/scripts/return-routes.sh`, "utf8")
    .replace("ip daddr 10.20.0.200-10.20.0.220", `${family === 4 ? "ip" : "ip6"} daddr ${address}`)
    .replace("10.20.0.0/24", subnet)
    .replace("10.20.0.1", router)
    .replaceAll(/^ip /gm, `ip -${family} `);
}

describe("nodes with two interfaces", () => {
  const { lab, berth, tenant, onCleanUp } = useTenant(ns);
  let addresses: readonly string[];

  beforeAll(async () => {
    // Added while Berth is running, like a cable plugged into a new NIC.
    await lab.addSecondSegment();
    await berth.apply(
      // The addresses are in no node's subnet, so only the pool decides the interface.
      pool(ns, ["10.97.0.10/32", "fd97::10/128"], { autoAssign: false, l2: { interfaces: [FIRST] } }),
      manualPool("by-subnet", ["10.98.0.200/32", "fd98::200/128"]),
      backend("web", ["n2", "n3"], ns),
      ...[ns, "by-subnet"].map((name) => tenant.serviceManifest(name, name, { families: "RequireDualStack" })),
    );
    await berth.rollout("web", ns);
    addresses = await tenant.addresses(ns, 2);
  }, 600_000);

  onCleanUp(async () => {
    for (const address of addresses) await lab.exec("c1", ["ip", "route", "delete", address]);
    await lab.removeSecondSegment();
  });

  async function edit(l2: object): Promise<void> {
    await berth.patchSpec(`ippool/${ns}`, { l2 });
  }

  /** Runs the command that the Unreachable condition suggests on that node, and waits until the condition clears. */
  async function applySuggestedFix(address: string, node: string): Promise<void> {
    const unreachable = (status: string) => async (): Promise<string | undefined> => {
      const conditions = (await berth.vip(address)).status?.conditions ?? [];
      return conditions.find((one) => one.type === "Unreachable" && one.status === status)?.message;
    };
    const message = await lab.waitFor(`${address} to report why it is unreachable`, unreachable("True"), {
      timeoutMs: 30_000,
    });
    expect(message).toContain(`the kernel on node ${node}`);
    const [command = ""] = /sysctl -w [^,]+/.exec(message) ?? [];
    await lab.exec(node, command.split(" "));
    await lab.waitFor(`${address} to be reachable again`, unreachable("False"), { timeoutMs: 30_000 });
  }

  function macOf(node: string, device: string): string {
    return device === FIRST ? lab.node(node).mac : secondInterfaceOf(lab.node(node)).mac;
  }

  /** Waits until the holder record names this interface, and the node if one is given. Returns the node. */
  async function recorded(address: string, device: string, node?: string): Promise<string> {
    const probe = async (): Promise<string | undefined> => {
      const holder = (await berth.vip(address)).status?.holder;
      return holder?.interface === device && (node ?? holder.node) === holder.node ? holder.node : undefined;
    };
    const found = await lab.waitFor(`${address} on ${device} of ${node ?? "a node"}`, probe);
    await berth.holder(address);
    expect((await berth.vip(address)).status?.holder?.mac).toBe(macOf(found, device));
    return found;
  }

  async function expectRepliesOn(address: string, node: string, devices: readonly string[]): Promise<void> {
    const replies = await Promise.all(DEVICES.map((device) => berth.replyingMacs(address, "c1", 2, device)));
    expect(replies).toEqual(DEVICES.map((device) => (devices.includes(device) ? [macOf(node, device)] : [])));
  }

  /**
   * Checks that exactly these devices reply, each with its own MAC, and that the client reaches the Service over each.
   */
  async function reachedOver(address: string, node: string, devices: readonly string[]): Promise<void> {
    await expectRepliesOn(address, node, devices);
    for (const device of devices) {
      await lab.exec("c1", ["ip", "route", "replace", address, "dev", device]);
      await berth.waitUntilReachable("c1", target(address));
    }
  }

  function forEach(work: (address: string) => Promise<void>): Promise<unknown> {
    return Promise.all(addresses.map(work));
  }

  test("announces only on the interface that the pool names, and records it", async () => {
    await forEach(async (address) => reachedOver(address, await recorded(address, FIRST), [FIRST]));
  });

  test("uses the interface whose subnet contains the address if the pool names none", async () => {
    for (const address of await tenant.addresses("by-subnet", 2)) {
      await expectRepliesOn(address, await recorded(address, secondDevice), [secondDevice]);
      await berth.waitUntilReachable("c1", target(address));
    }
  });

  test("moves to the other interface when the pool names it, and stops replying on the old one", async () => {
    await edit({ interfaces: [secondDevice] });
    await forEach(async (address) => reachedOver(address, await recorded(address, secondDevice), [secondDevice]));
  });

  test("reports strict reverse path filtering, and the suggested command fixes it", async () => {
    const [address = ""] = addresses;
    const node = await recorded(address, secondDevice);
    const strict = ["net.ipv4.conf.all.rp_filter=0", `net.ipv4.conf.${secondDevice}.rp_filter=1`];
    await lab.exec(node, ["sysctl", "-w", ...strict]);
    await applySuggestedFix(address, node);
  });

  test("reports proxy ARP on another node, and the suggested command stops it", async () => {
    const [address = ""] = addresses;
    const holder = await recorded(address, secondDevice);
    const other = holder === "n1" ? "n2" : "n1";
    const proxy = [`net.ipv4.conf.${secondDevice}.proxy_arp=1`, `net.ipv4.neigh.${secondDevice}.proxy_delay=0`];
    await lab.exec(other, ["sysctl", "-w", ...proxy]);
    expect(await berth.replyingMacs(address, "c1", 2, secondDevice)).toContain(macOf(other, secondDevice));
    await applySuggestedFix(address, other);
    expect(await berth.replyingMacs(address, "c1", 2, secondDevice)).toEqual([macOf(holder, secondDevice)]);
  });

  test("one node announces on both interfaces when the pool names both", async () => {
    await edit({ interfaces: [...DEVICES] });
    const both = async (address: string) => {
      const replies = await Promise.all(DEVICES.map((device) => berth.replyingMacs(address, "c1", 1, device)));
      return replies.every((macs) => macs.length === 1);
    };
    await forEach(async (address) => {
      await lab.waitUntil(`${address} to be announced on both interfaces`, () => both(address), { timeoutMs: 20_000 });
      await reachedOver(address, await berth.holder(address), DEVICES);
    });
  });

  test("applies an interface name and a node selector together", async () => {
    for (const node of ["n3", "n1"]) {
      await edit({
        interfaces: [secondDevice],
        nodeSelector: { matchLabels: { "kubernetes.io/hostname": node } },
      });
      await forEach(async (address) => {
        await recorded(address, secondDevice, node);
        await reachedOver(address, node, [secondDevice]);
      });
    }
  });

  test("an address moves to another node when its interface goes down", async () => {
    const [address = ""] = addresses;
    await edit({ nodeSelector: null });
    const before = await berth.holder(address);
    await lab.exec(before, ["ip", "link", "set", secondDevice, "down"]);
    const after = await berth.holder(address, (node) => node !== before);
    await reachedOver(address, after, [secondDevice]);
    await lab.exec(before, ["ip", "link", "set", secondDevice, "up"]);
  });

  test("when a node loses one of its two segments, its addresses on that segment move to another node", async () => {
    const [address = ""] = addresses;
    await edit({ interfaces: [FIRST] });
    const before = await recorded(address, FIRST);
    await lab.exec("c1", ["ip", "route", "replace", address, "dev", FIRST]);
    await berth.waitUntilReachable("c1", target(address));
    // The other nodes must first have seen it reply on that segment.
    await sleep(3_000);
    await lab.pullCable(before);
    const after = await berth.holder(address, (node) => node !== before);
    expect((await berth.vip(address)).status?.holder?.reason).toBe("holder-unreachable");
    await expectRepliesOn(address, after, [FIRST]);
    await lab.plugCable(before);
  });

  /** Runs a shell script that must succeed on each of the hosts. */
  async function runOn(hosts: readonly { readonly name: string }[], script: string): Promise<void> {
    for (const { name } of hosts) expect(await lab.exec(name, ["sh", "-ec", script])).toMatchObject({ code: 0 });
  }

  /** Waits until `kubectl berth explain` shows a return route check in this state, and returns its remedy. */
  async function returnRoute(address: string, state: Link["state"], text = ""): Promise<string> {
    const probe = async (): Promise<Link | undefined> => {
      const { stdout } = await berth.cli("cp", ["explain", address, "-o", "json"]);
      const link = (JSON.parse(stdout) as { links: readonly Link[] }).links.find(({ what }) => what === "Return route");
      return link?.state === state && link.lines.join().includes(text) ? link : undefined;
    };
    return (await lab.waitFor(`the return route of ${address}: ${state}`, probe, { timeoutMs: 30_000 })).wayOut ?? "";
  }

  /** Returns curl's exit code for a request from c2, which is 28 after a timeout. */
  async function request(address: string, source: string): Promise<number | null> {
    const curl = ["curl", "--noproxy", "*", "--fail", "--max-time", "3", "--interface", source];
    return (await lab.exec("c2", [...curl, `http://${target(address)}/`])).code;
  }

  const commandIn = (remedy: string): string => /ip route add .* dev \S+$/.exec(remedy)?.[0] ?? "false";

  describe("return routes with the default route on the other interface", () => {
    beforeAll(async () => {
      // The tests above have changed sysctls and addresses on the second segment.
      await lab.removeSecondSegment();
      await lab.addSecondSegment();
      for (const { address, remote } of FAMILIES) {
        await runOn([{ name: "c2" }], `ip address add ${remote} dev ${secondDevice}`);
        await recorded(address, secondDevice);
        await berth.waitUntilReachable("c2", target(address));
      }
    }, 120_000);

    const routerOf = (family: 4 | 6): string => secondInterfaceOf(lab.host("c2"))[`ipv${family}`];

    test.each(FAMILIES)("the suggested route fixes routed IPv$family clients", async (network) => {
      const { family, address, remote, remoteSubnet } = network;
      const remedy = await returnRoute(address, "open", `replies to other clients leave through ${FIRST}`);
      expect(await request(address, remote)).toBe(28);
      const command = commandIn(remedy).replace("CLIENT_SUBNET", remoteSubnet).replace("ROUTER", routerOf(family));
      await runOn(lab.nodes, command);
      expect(await request(address, remote)).toBe(0);
      await returnRoute(address, "ok", remoteSubnet);
      await runOn(lab.nodes, command.replace("add", "delete"));
    });

    test.each(FAMILIES)("the manual's policy routing fixes routed IPv$family clients", async (network) => {
      const { family, address, remote } = network;
      expect(await request(address, remote)).toBe(28);
      try {
        await runOn(lab.nodes, policyRoutingScript(network, routerOf(family)));
        expect([await request(address, remote), await request(address, routerOf(family))]).toEqual([0, 0]);
      } finally {
        const undo = `nft delete table inet replies; ip -${family} rule delete table 100; ip -${family} route flush table 100`;
        await runOn(lab.nodes, undo);
      }
    });

    describe("on a veth without an address", () => {
      beforeAll(async () => {
        await berth.patchSpec("ippool/by-subnet", { l2: { interfaces: [secondDevice] } });
        await runOn(lab.nodes, `ip address flush dev ${secondDevice} scope global`);
      });

      test.each(FAMILIES)("IPv$family is announced, and the suggested route fixes it", async ({ family, address }) => {
        const remedy = await returnRoute(address, "open", `no IPv${family} route through ${secondDevice}`);
        await expectRepliesOn(address, await recorded(address, secondDevice), [secondDevice]);
        expect(await request(address, routerOf(family))).toBe(28);
        await runOn(lab.nodes, commandIn(remedy));
        expect(await request(address, routerOf(family))).toBe(0);
        await returnRoute(address, "ok");
      });

      test("the suggested rp_filter setting and route together fix routed clients", async () => {
        const [{ family, address, remote, remoteSubnet }] = FAMILIES;
        await applySuggestedFix(address, await recorded(address, secondDevice));
        expect(await request(address, remote)).toBe(28);
        await runOn(lab.nodes, `ip route add ${remoteSubnet} via ${routerOf(family)} dev ${secondDevice}`);
        expect(await request(address, remote)).toBe(0);
      });
    });
  });
});
