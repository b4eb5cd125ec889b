/** Raises `leaseSeconds` and returns to the default under traffic, with rolling updates of the plain manifest. */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, expect, test } from "@jest/globals";
import { LEADER_LEASE } from "../../lib/model/leader-lease.ts";
import { Spawned } from "../lab/network/spawned.ts";
import { berthNamespace } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool, service } from "./manifests.ts";
import { expectNoDisruption } from "./undisturbed.ts";

const ns = "lease-seconds";
const annotations = { "berth.dev/pool": ns };
/** By default, a standby reads the Lease at least every 2.4 s. The rest allows for its requests on a busy machine. */
const HAND_OVER_MAX_MS = 3_500;

const { lab, berth, tenant, onCleanUp } = useTenant(ns);
let addresses: readonly string[];

async function setEnv(setting: string): Promise<void> {
  const programs = ["deployment/berth-controller", "daemonset/berth-speaker"];
  await berth.kubectl("-n", berthNamespace, "set", "env", ...programs, setting);
  await berth.ready();
}

async function leaseDurations(): Promise<string> {
  return berth.kubectl("-n", berthNamespace, "get", "leases", "-o", "jsonpath={.items[*].spec.leaseDurationSeconds}");
}

/** Collects each holder of the leader's Lease, or "" for a release, with the time at which it was first seen. */
function watchLeaders() {
  const holders: { readonly holder: string; readonly atMs: number }[] = [];
  const output = "jsonpath=holder={.spec.holderIdentity}{'\\n'}";
  const argv = [lab.kubectlPath, "-n", berthNamespace, "get", "lease", LEADER_LEASE, "--watch", "-o", output];
  let text = "";
  const watch = new Spawned(argv, (chunk) => {
    const lines = (text + chunk).split("\n");
    text = lines.pop() ?? "";
    for (const holder of lines.map((line) => line.slice("holder=".length)))
      if (holder !== holders.at(-1)?.holder) holders.push({ holder, atMs: Date.now() });
  });
  onCleanUp(() => watch.stop());
  return holders;
}

beforeAll(async () => {
  onCleanUp(() => setEnv("BERTH_LEASE_SECONDS-"));
  const names = ["one", "two", "three"];
  await berth.apply(
    manualPool(ns, ["10.99.0.220/30"]),
    ...names.map((name) => service(name, { namespace: ns, annotations, app: "web" })),
  );
  await tenant.deploy("web", ["n2", "n3"]);
  addresses = await Promise.all(names.map((name) => tenant.address(name)));
  await berth.expectReachable(...addresses);
}, 300_000);

test.each([
  { name: "raised", setting: "BERTH_LEASE_SECONDS=40", durations: "32 40 40 40" },
  { name: "lowered", setting: "BERTH_LEASE_SECONDS-", durations: "8 10 10 10" },
])(
  "when leaseSeconds is $name, no address moves and there are never two leaders",
  async ({ name, setting, durations }) => {
    const holders = watchLeaders();
    await lab.waitUntil("the leader's Lease", async () => holders.length > 0);
    await expectNoDisruption({ berth, ns, annotations, addresses }, name, async () => {
      await setEnv(setting);
      await lab.waitUntil(`the durations ${durations}`, async () => (await leaseDurations()).trim() === durations);
      // Longer than a default Lease, so that a reader that ignores the duration would act.
      await sleep(15_000);
    });
    // A leader stops acting before it releases the Lease, so leaders cannot overlap if a release precedes each.
    expect(holders.map(({ holder }) => (holder === "" ? "release" : "leader")).join(" ")).toMatch(
      /^leader( release leader)+$/,
    );
    const gapsMs = holders.flatMap(({ holder, atMs }, at) =>
      holder === "" ? (holders[at + 1]?.atMs ?? 0) - atMs : [],
    );
    expect(Math.max(...gapsMs)).toBeLessThan(HAND_OVER_MAX_MS);
  },
  300_000,
);
