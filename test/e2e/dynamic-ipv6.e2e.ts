/**
 * Tests pools with dynamicIPv6 against radvd and dnsmasq. Each test has its own routers, prefixes and pool, because
 * Berth renumbers a pool at most once a minute. The time limits are generous; `make bench ONLY=lan/` has the timings.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeAll, beforeEach, describe, expect, test } from "@jest/globals";
import { addressIn, HOME_ROUTER_KINDS, HomeNetwork, type HomeRouterKind } from "../lab/addons/home-network.ts";
import { signal } from "../lab/host/processes.ts";
import { berthNamespace, target } from "./berth.ts";
import { type Addresses, addressesOf, DynamicPool, newPrefix, renumbered } from "./dynamic-pool.ts";
import { useTenant } from "./fixture.ts";
import { manualPool, onNodes } from "./manifests.ts";
import { expectNoFailedConnections } from "./undisturbed.ts";

const ns = "dynamic-ipv6";
const ULA = "fd00:a:b:1::/64";
/** Longer than the speakers solicit a router before they drop a prefix that it omits. */
const SOLICITATIONS_MS = 14_000;

describe("a pool with dynamicIPv6", () => {
  const { lab, berth, tenant } = useTenant(ns);
  const network = new HomeNetwork(lab);
  let poolCount = 0;
  let pool: DynamicPool;
  let first: string;
  let second: string;

  beforeAll(() => tenant.deploy("web", ["n2"]), 600_000);

  beforeEach(() => {
    poolCount += 1;
    pool = new DynamicPool(tenant, `lan-${poolCount}`);
    [first, second] = [newPrefix(), newPrefix()];
  });

  afterEach(async () => {
    await lab.heal();
    await pool.remove().finally(() => network.reset());
  });

  /** Starts a router with the first prefix and a ULA, and waits until the pool's Services work. */
  async function start(kind: HomeRouterKind, spec?: object) {
    await network.acceptAdvertisements();
    const router = await network.addRouter(kind, ULA, first);
    await pool.create(spec);
    return { router, addresses: await pool.untilServing(first) };
  }

  /** Runs `change` while a client keeps connecting to the addresses. No connection may fail. */
  async function expectUndisturbed(addresses: readonly string[], change: () => Promise<void>): Promise<void> {
    const clients = addresses.map((address) => lab.connect("c2", target(address), { everyMs: 50 }));
    const finish = () => Promise.all(clients.map((client) => client.finish()));
    try {
      await Promise.all(clients.map((client) => client.untilOk(5)));
      await change();
    } finally {
      await finish();
    }
    for (const summary of await finish()) expectNoFailedConnections(summary);
  }

  /** Every Service must keep its suffix and its IPv4 address, and release its old IPv6 address. */
  async function expectRenumbering(before: Addresses, change: () => Promise<unknown>): Promise<Addresses> {
    const after = renumbered(before, second);
    await expectUndisturbed(addressesOf(before, "ipv4"), async () => {
      await change();
      expect(await pool.untilServing(second)).toEqual(after);
      await berth.untilReleased(...addressesOf(before, "ipv6"));
    });
    expect(await pool.prefix()).toBe(second);
    const allocated = (await berth.vips()).map(({ spec }) => spec.address);
    expect(allocated.sort()).toEqual([...addressesOf(after, "ipv4"), ...addressesOf(after, "ipv6")].sort());
    return after;
  }

  async function expectEvents(before: Addresses, after: Addresses): Promise<void> {
    for (const name of pool.services) {
      const probe = async () => (await berth.events(name, "PrefixChanged", ns)).at(-1);
      const { message } = await lab.waitFor(`an event of ${name}`, probe);
      expect(message).toContain(`${before[name]?.ipv6} was replaced by ${after[name]?.ipv6}`);
    }
  }

  /** The Services must keep their addresses and VirtualIPs, and no connection may fail. */
  async function expectNoRenumbering(addresses: Addresses, change: () => Promise<void>): Promise<void> {
    const before = await berth.snapshot();
    await expectUndisturbed([...addressesOf(addresses, "ipv4"), ...addressesOf(addresses, "ipv6")], change);
    expect(await pool.addresses()).toEqual(addresses);
    expect(await pool.prefix()).toBe(first);
    expect(await berth.snapshot()).toEqual(before);
  }

  const untilCondition = (text: string) => tenant.waitForPoolCondition(pool.name, "IPv6Prefix", text);
  const untilAdvertised = () => berth.kubectl("wait", `ippool/${pool.name}`, "--for=condition=IPv6Prefix");

  test("names accept_ra and serves IPv4 while the nodes ignore advertisements, and adds IPv6 later", async () => {
    const router = await network.addRouter("radvd", ULA, first);
    await pool.create();
    await untilCondition("NoNodeAddress: ");
    await untilCondition("accept_ra");
    await tenant.waitForReason(`${pool.name}-shared-a`, "PoolNotReady");
    expect(await pool.prefix()).toBeUndefined();
    const ipv4 = await tenant.address(`${pool.name}-dual`);
    await berth.expectReachable(ipv4);

    await network.acceptAdvertisements();
    await router.boot(ULA, first);
    const addresses = await pool.untilServing(first);
    const [dual, requested, sharedA, sharedB] = pool.services.map((name) => addresses[name]);
    expect(dual?.ipv4).toBe(ipv4);
    expect(addressesOf(addresses, "ipv6")).toHaveLength(3);
    expect(requested?.ipv6).toBe(addressIn(first, "::1:53"));
    expect(sharedA).toEqual(sharedB);
    await untilAdvertised();
  });

  describe.each(HOME_ROUTER_KINDS)("with %s and a ULA beside the prefix", (kind) => {
    test("follows a prefix that is withdrawn", async () => {
      const { router, addresses } = await start(kind);
      const after = await expectRenumbering(addresses, () => router.renumber(ULA, second));
      await expectEvents(addresses, after);
      const old = addressIn(first, "::1:53");
      expect(await berth.replyingMacs(old, "c1", 1)).toEqual([]);
      await berth.waitUntilReachable("c1", target(after[`${pool.name}-shared-b`]?.ipv6 ?? "", 8080));
    });

    test("follows a prefix that is silently dropped", async () => {
      const { router, addresses } = await start(kind);
      await expectEvents(addresses, await expectRenumbering(addresses, () => router.boot(ULA, second)));
    });
  });

  test("serves nodes that have only a /128, through a router outage and a new prefix", async () => {
    await network.acceptAdvertisements();
    const router = await network.addManagedRouter(first);
    await network.addHostAddresses(first);
    await pool.create();
    const addresses = await pool.untilServing(first);
    await expectNoRenumbering(addresses, async () => {
      await router.powerOff();
      await berth.restartSpeakers();
      await router.boot(first);
    });
    await expectRenumbering(addresses, async () => {
      await router.renumber(second);
      await untilCondition("NoNodeAddress: ");
      await untilCondition("DHCPv6");
      await network.addHostAddresses(second);
    });
  }, 240_000);

  test("a static pool follows the on-link route of nodes that have only a /128", async () => {
    const address = addressIn(first, "::2:1");
    const untilNoInterface = () =>
      lab.waitUntil(`${address} to report NoInterface`, async () => {
        const { status } = await berth.vip(address);
        return status?.conditions?.some(({ reason }) => reason === "NoInterface") === true;
      });
    await network.acceptAdvertisements();
    await network.addHostAddresses(first);
    await berth.apply(
      manualPool(pool.name, [`${address}/128`]),
      tenant.serviceManifest("static", pool.name, { ipFamilies: ["IPv6"] }),
    );
    await untilNoInterface();

    const router = await network.addManagedRouter(first);
    await berth.expectReachable(address);
    expect(await berth.cli("c1", ["explain", "-n", ns, "svc/static"])).toMatchObject({ code: 0 });

    await router.renumber();
    await untilNoInterface();
    await router.renumber(first);
    await berth.expectReachable(address);
  });

  test("keeps its addresses if only the ULA remains, and while the router is down", async () => {
    const { router, addresses } = await start("radvd");
    await router.renumber(ULA);
    await untilCondition("NotAdvertised: ");
    expect(await pool.addresses()).toEqual(addresses);
    await router.renumber(ULA, first);
    await untilAdvertised();
    expect(await pool.untilServing(first)).toEqual(addresses);

    await expectNoRenumbering(addresses, async () => {
      await router.powerOff();
      await sleep(SOLICITATIONS_MS);
      await router.boot(ULA, first);
      await untilAdvertised();
    });
  });

  test("takes no prefix while two routers disagree, and keeps the one it has through a speaker rollout", async () => {
    await network.acceptAdvertisements();
    await network.addRouter("dnsmasq", first);
    const other = await network.addRouter("radvd", second);
    for (const prefix of [first, second]) await network.untilNodesHaveAddressIn(prefix);
    await pool.create();
    await untilCondition("Ambiguous: ");
    expect(await pool.prefix()).toBeUndefined();

    await other.renumber();
    const addresses = await pool.untilServing(first);
    await expectNoRenumbering(addresses, async () => {
      await other.renumber(second);
      await berth.restartSpeakers();
      await sleep(SOLICITATIONS_MS);
    });
  }, 240_000);

  test("finishes a renumbering during which the controllers crash", async () => {
    const { router, addresses } = await start("radvd");
    const pods = await berth.pods("controller");
    const containers = pods.map(({ spec, metadata }) => ({ node: spec.nodeName, pod: metadata.name }));
    const processes = (await Promise.all(containers.map((container) => lab.processesOf(container)))).flat();
    expect(processes).not.toEqual([]);
    await expectRenumbering(addresses, async () => {
      await router.renumber(ULA, second);
      await lab.waitUntil("the pool's new prefix", async () => (await pool.prefix()) === second, { everyMs: 1 });
      for (const controller of processes) signal(controller, "SIGKILL");
    });
    await berth.ready();
  }, 240_000);

  test("follows a change that it missed while no controller ran, and then survives a pulled cable", async () => {
    // The pods run on n2, which must stay connected.
    const { router, addresses } = await start("dnsmasq", { l2: { nodeSelector: onNodes("n1", "n3") } });
    const after = await expectRenumbering(addresses, async () => {
      await berth.stopControllers();
      await router.renumber(ULA, second);
      await network.untilNodesHaveAddressIn(second);
      await berth.kubectl("-n", berthNamespace, "scale", "deployment/berth-controller", "--replicas=2");
    });
    await expectEvents(addresses, after);

    const address = addressIn(second, "::1:53");
    const holder = await berth.holder(address);
    const client = lab.connect("c1", target(address));
    await client.untilOk(20);
    await lab.pullCable(holder);
    const successor = await berth.holder(address, (node) => node !== holder);
    await client.untilOk(100);
    expect((await client.finish()).longestGapMs).toBeLessThan(3_000);
    expect(await berth.replyingMacs(address, "c1", 1)).toEqual([lab.node(successor).mac]);
    await lab.plugCable(holder);
    expect(await pool.untilServing(second)).toEqual(after);
    await berth.ready();
  }, 240_000);
});
