/**
 * - `lan/dhcp/offer/SERVER`: the time from the server's first offer on the switch until a watch delivers the address in
 *   the Service's status. `missed` counts the runs that took longer than the goal.
 * - `lan/dhcp/leases`: 16 Services run through five two-minute leases of dnsmasq. In each, a node's cable is pulled for
 *   long enough that a renewal falls due. The samples are the longest outages that a client saw. `renumbered` counts
 *   the Services whose VirtualIP was replaced, and `lapsed` those whose lease the server ever lacked. Both must be 0.
 *
 * Before they offer an address, dnsmasq checks it for 3 s and udhcpd for 2 s, which `offer` does not include.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Berth, target } from "../e2e/berth.ts";
import { DHCP_FRAMES, DhcpPool, POOL_NODES, type ServiceLease } from "../e2e/dhcp-pool.ts";
import type { Tenant } from "../e2e/tenant.ts";
import { DHCP_DEFAULTS, DHCP_SERVER_KINDS, type DhcpServer, type DhcpServerKind } from "../lab/addons/dhcp-server.ts";
import { HomeNetwork } from "../lab/addons/home-network.ts";
import { Spawned } from "../lab/network/spawned.ts";
import { type Figure, type Measurement, runs } from "./figures.ts";

const OFFER_GOAL_MS = 1_000;
const SERVICES = 16;
const LEASE_MS = DHCP_DEFAULTS.leaseSeconds * 1000;
/** Longer than the time between two renewals. */
const UNPLUGGED_MS = 0.6 * LEASE_MS;
/** Each client connects every 10 ms. More of them would overload a small machine. */
const CLIENTS = 4;

interface Lan {
  readonly tenant: Tenant;
  readonly pool: DhcpPool;
  readonly server: DhcpServer;
}

function figure(name: string, kind: DhcpServerKind, measure: (lan: Lan) => Promise<Measurement>): Figure<Tenant> {
  return {
    name: `lan/dhcp/${name}`,
    unit: "ms",
    async measure(tenant) {
      const { lab } = tenant.berth;
      const network = new HomeNetwork(lab);
      const pool = new DhcpPool(tenant, "dhcp");
      await using cleanUp = new AsyncDisposableStack();
      cleanUp.defer(() => network.reset());
      cleanUp.defer(() => pool.remove());
      cleanUp.defer(() => lab.heal());
      const server = await network.addDhcpServer(kind);
      await pool.create();
      return await measure({ tenant, pool, server });
    },
  };
}

async function measureOffers({ tenant, pool }: Lan): Promise<Measurement> {
  const { lab } = tenant.berth;
  await using cleanUp = new AsyncDisposableStack();
  const capture = await lab.capture("switch", DHCP_FRAMES);
  cleanUp.defer(async () => void (await capture.stop()));
  /** All of the watch's output, as it was after each chunk. */
  const output: { readonly timeMs: number; readonly text: string }[] = [];
  const path = "{.metadata.name}={.status.loadBalancer.ingress[0].ip}{'\\n'}";
  const watch = new Spawned(
    [lab.kubectlPath, "-n", tenant.ns, "get", "service", "--watch", "-o", `jsonpath=${path}`],
    (chunk) => output.push({ timeMs: Date.now(), text: `${output.at(-1)?.text ?? ""}${chunk}` }),
  );
  cleanUp.defer(async () => void (await watch.stop()));

  const samples: number[] = [];
  for (let run = 0; run < runs(20); run += 1) {
    const name = `offer-${run}`;
    await pool.addService(name);
    const assigned = await lab.waitFor(`an address for ${name}`, () =>
      output.find(({ text }) => text.includes(`${name}=10.`)),
    );
    const { mac, address } = await pool.lease(name);
    const offer = capture.decoded.find(({ dhcp }) => dhcp?.type === "OFFER" && dhcp.clientMac === mac);
    if (offer === undefined) throw new Error(`the capture has no offer for ${mac}`);
    samples.push(assigned.timeMs - offer.timeMs);
    await tenant.remove(name);
    await tenant.berth.untilReleased(address);
  }
  return { samples, also: { goal: OFFER_GOAL_MS, missed: samples.filter((sample) => sample > OFFER_GOAL_MS).length } };
}

/** Pulls a node's cable, and returns the longest outage of some of the addresses that it held. */
async function measureFailover(berth: Berth, node: string): Promise<number> {
  const held = (await berth.vips()).filter(({ status }) => status?.holder?.node === node).slice(0, CLIENTS);
  if (held.length === 0) throw new Error(`${node} holds no address`);
  const clients = held.map(({ spec }) => berth.lab.connect("c1", target(spec.address)));
  const finish = () => Promise.all(clients.map((client) => client.finish()));
  try {
    await Promise.all(clients.map((client) => client.untilOk(100)));
    await berth.lab.pullCable(node);
    await Promise.all(clients.map((client) => client.untilOk(300)));
  } finally {
    await finish();
  }
  return Math.max(...(await finish()).map(({ longestGapMs }) => longestGapMs));
}

async function measureLeases({ tenant, pool, server }: Lan): Promise<Measurement> {
  const { berth } = tenant;
  const names = Array.from({ length: SERVICES }, (_, index) => `web-${index}`);
  await berth.apply(...names.map((name) => tenant.serviceManifest(name, pool.name)));
  const leases: ServiceLease[] = [];
  for (const name of names) leases.push(await pool.lease(name));
  const addresses = leases.map(({ address }) => address);
  await berth.expectReachable(...addresses);
  const uids = (await berth.vips()).map(({ metadata }) => metadata.uid);

  const lapsed = new Set<string>();
  const checkServerUntil = async (endMs: number) => {
    for (; Date.now() < endMs; await sleep(1_000)) {
      const known = new Map((await server.leases()).map(({ mac, address }) => [mac, address]));
      for (const { mac, address } of leases) if (known.get(mac) !== address) lapsed.add(mac);
    }
  };
  const samples: number[] = [];
  let renewingNodePulls = 0;
  let victim = "";
  for (let run = 0; run < runs(5); run += 1) {
    const startMs = Date.now();
    const { node: renewing } = await pool.lease("web-0");
    // After the first failover, the node that stayed connected holds all addresses.
    victim = run === 0 ? renewing : (POOL_NODES.find((node) => node !== victim) ?? "");
    if (victim === renewing) renewingNodePulls += 1;
    samples.push(await measureFailover(berth, victim));
    await berth.expectReachable(...addresses);
    await checkServerUntil(startMs + UNPLUGGED_MS);
    await berth.lab.plugCable(victim);
    await checkServerUntil(startMs + LEASE_MS);
  }
  await berth.expectReachable(...addresses);
  const kept = (await berth.vips()).filter(({ metadata }) => uids.includes(metadata.uid)).length;
  return { samples, also: { services: SERVICES, renumbered: SERVICES - kept, lapsed: lapsed.size, renewingNodePulls } };
}

export const dhcpFigures: readonly Figure<Tenant>[] = [
  ...DHCP_SERVER_KINDS.map((kind) => figure(`offer/${kind}`, kind, measureOffers)),
  figure("leases", "dnsmasq", measureLeases),
];
