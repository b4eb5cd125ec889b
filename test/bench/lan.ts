/**
 * `lan/ROUTER/CHANGE`: the time from the first router advertisement with a new prefix until a client has connected to
 * every Service address in it. The router either withdraws the old prefix or omits it. `missed` counts the runs that
 * took longer than the goal. dhcp.ts has the figures `lan/dhcp/…`.
 */
import { target } from "../e2e/berth.ts";
import { addressesOf, DynamicPool, newPrefix, renumbered } from "../e2e/dynamic-pool.ts";
import { namespace } from "../e2e/manifests.ts";
import { Tenant } from "../e2e/tenant.ts";
import { addressIn, HOME_ROUTER_KINDS, HomeNetwork, type HomeRouterKind } from "../lab/addons/home-network.ts";
import type { CapturedFrame } from "../lab/network/frames.ts";
import type { ConnectClient } from "../lab/network/spawned.ts";
import { dhcpFigures } from "./dhcp.ts";
import { type Figure, printFigures, runs } from "./figures.ts";
import { inSharedLab } from "./fixture.ts";

const NAMESPACE = "lan";
const GOALS_MS = { withdrawal: 5_000, omission: 20_000 } as const;
type Change = keyof typeof GOALS_MS;

/** Captures ICMPv6 type 134. */
const ADVERTISEMENTS = "icmp6 and ip6[40] == 134";

function mentions({ bytes }: CapturedFrame, prefix: string): boolean {
  const groups = addressIn(prefix, "").split(":");
  return Buffer.from(bytes).includes(groups.map((group) => group.padStart(4, "0")).join(""), 0, "hex");
}

function firstReplyMs({ results }: ConnectClient): number {
  return Math.min(...results.filter(({ ok }) => ok).map(({ startMs, latencyMs }) => startMs + latencyMs));
}

/** Each run has a new pool, because Berth renumbers a pool at most once a minute. */
async function measureRun(tenant: Tenant, kind: HomeRouterKind, change: Change): Promise<number> {
  const { lab } = tenant.berth;
  const [before, after] = [newPrefix(), newPrefix()];
  const network = new HomeNetwork(lab);
  const pool = new DynamicPool(tenant, NAMESPACE);
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => network.reset());
  cleanUp.defer(() => pool.remove());
  await network.acceptAdvertisements();
  const router = await network.addRouter(kind, before);
  await pool.create();
  const addresses = addressesOf(renumbered(await pool.untilServing(before), after), "ipv6");

  const capture = await lab.capture("switch", ADVERTISEMENTS);
  cleanUp.defer(async () => void (await capture.stop()));
  const clients = addresses.map((address) => lab.connect("c1", target(address), { everyMs: 50 }));
  cleanUp.defer(async () => void (await Promise.all(clients.map((client) => client.finish()))));
  await (change === "withdrawal" ? router.renumber(after) : router.boot(after));
  await Promise.all(clients.map((client) => client.untilOk(1, 60_000)));
  const advertised = capture.frames.find((frame) => mentions(frame, after));
  if (advertised === undefined) throw new Error(`the capture has no advertisement of ${after}`);
  return Math.max(...clients.map(firstReplyMs)) - advertised.timeMs;
}

function figure(kind: HomeRouterKind, change: Change): Figure<Tenant> {
  const goal = GOALS_MS[change];
  return {
    name: `lan/${kind}/${change}`,
    unit: "ms",
    async measure(tenant) {
      const samples: number[] = [];
      for (let run = 0; run < runs(20); run += 1) samples.push(await measureRun(tenant, kind, change));
      return { samples, also: { goal, missed: samples.filter((sample) => sample > goal).length } };
    },
  };
}

const figures = [
  ...HOME_ROUTER_KINDS.flatMap((kind) => [figure(kind, "withdrawal"), figure(kind, "omission")]),
  ...dhcpFigures,
];
export const lanNames: readonly string[] = figures.map(({ name }) => name);

export async function measureLan(chosen: ReadonlySet<string>): Promise<void> {
  const wanted = figures.filter(({ name }) => chosen.has(name));
  if (wanted.length === 0) return;
  await inSharedLab(async (berth) => {
    const tenant = new Tenant(berth, NAMESPACE);
    await berth.install();
    await berth.apply(namespace(NAMESPACE));
    await tenant.deploy("web", ["n2"]);
    await printFigures(wanted, tenant).finally(() => berth.deleteNamespace(NAMESPACE));
  });
}
