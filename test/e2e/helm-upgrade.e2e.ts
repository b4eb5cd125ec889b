/** Upgrades a release of the first chart under traffic, edits its pools and rolls it back. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "@jest/globals";
import { chartPath } from "../lab/addons/helm.ts";
import { RELEASED_COMMITS, releasedBerth, releasedChart } from "../lab/toolchain/released.ts";
import { useHelmRelease } from "./helm-release.ts";
import { manualPool, pool } from "./manifests.ts";
import { expectNoDisruption } from "./undisturbed.ts";

const [, FIRST_CHART] = RELEASED_COMMITS;
const RANGE = "10.99.0.236-10.99.0.239";
const setPools = (...pools: readonly object[]): string => `--set-json=pools=${JSON.stringify(pools)}`;

// The two ways in which that chart could be installed. In both, the release owns the Namespace.
describe.each([
  { major: 3, namespace: "default", flags: [] },
  { major: 4, namespace: "berth-system", flags: ["--create-namespace"] },
] as const)(`a release of ${FIRST_CHART}, stored in $namespace by Helm $major`, ({ major, namespace, flags }) => {
  const folder = mkdtempSync(join(tmpdir(), "berth-chart-"));
  const { lab, berth, tenant, release, onCleanUp } = useHelmRelease(`upgrade-${major}`, major);
  let address: string;
  let uids: Readonly<Record<string, string>>;

  const helm = (...args: readonly string[]) => release.run(...args, "-n", namespace);
  const upgrade = (...args: readonly string[]) => helm("upgrade", "berth", chartPath, ...args);
  const during = (name: string, change: () => Promise<void>) =>
    expectNoDisruption({ berth, ns: tenant.ns, annotations: {}, addresses: [address] }, name, change);
  const pools = async (): Promise<readonly string[]> => {
    const columns = 'jsonpath={range .items[*]}{.metadata.name} {.spec.addresses[*]}{"\\n"}{end}';
    return (await berth.kubectl("get", "ippools", "-o", columns)).trim().split("\n");
  };

  beforeAll(async () => {
    const { archivePath } = await releasedBerth(FIRST_CHART);
    await lab.loadImage(archivePath);
    const chart = await releasedChart(FIRST_CHART, folder);
    await helm("install", "berth", chart, ...flags, `--set=image.tag=${FIRST_CHART}`, "--wait");
    await berth.apply(pool("default", [RANGE]), manualPool("by-hand", ["10.99.0.240"]));
    address = await release.reachableAddress();
    uids = await release.uids();
  }, 1_500_000);

  onCleanUp(() => rmSync(folder, { recursive: true }));

  test("upgrades in place, and the chart adopts the pool that its values name", async () => {
    await during("upgraded", async () => {
      // --reuse-values passes none of the keys that are new in this chart.
      await upgrade(
        "--reuse-values",
        "--set=image.tag=dev",
        setPools({ name: "default", addresses: [RANGE] }),
        "--wait",
      );
      await berth.ready();
    });
    expect(Object.keys(uids)).toEqual(
      expect.arrayContaining(["Namespace/berth-system", "IPPool/default", "DaemonSet/berth-speaker"]),
    );
    // The new chart adds a CRD.
    expect(await release.uids()).toMatchObject(uids);
  }, 400_000);

  test("editing pools and rolling back renumber nothing, and only the chart's own pools are deleted", async () => {
    const extra = { name: "extra", addresses: "10.99.0.241", autoAssign: false };
    await during("edited", async () => {
      await upgrade(setPools({ name: "default", addresses: ["10.99.0.232-10.99.0.239"] }, extra));
      expect(await pools()).toEqual(["by-hand 10.99.0.240", "default 10.99.0.232-10.99.0.239", "extra 10.99.0.241"]);
      expect(await release.uids()).toMatchObject(uids);
      await helm("rollback", "berth");
      expect(await pools()).toEqual(["by-hand 10.99.0.240", `default ${RANGE}`]);
      // An upgrade that forgets the value must not delete the pools.
      await upgrade("--reset-values");
    });
    expect(await release.uids()).toMatchObject(uids);
  }, 300_000);

  test("an invalid entry fails the upgrade with the reason, and changes neither a pool nor the release", async () => {
    const state = async () => [await pools(), await helm("history", "berth")];
    const before = await state();
    const invalid = setPools(
      { name: "valid", addresses: ["10.99.0.242"] },
      { name: "reversed", addresses: ["10.99.0.250-10.99.0.243"] },
      { name: "typo", addresses: ["10.99.0.251"], autoassign: false },
      { name: "reversed-v6", addresses: ["fd99::20-fd99::10"] },
      { name: "valid", addresses: ["10.99.0.252"] },
    );
    const { code, stdout, stderr } = await release.helm("upgrade", "berth", chartPath, "-n", namespace, invalid);
    expect(code).toBe(1);
    for (const reason of [
      /pools\[1\].*Swap the two addresses/,
      /pools\[2\].*autoassign/,
      /pools\[3\].*fd99::20/,
      /pools\[4\].*already used/,
    ])
      expect(stdout + stderr).toMatch(reason);
    expect(await state()).toEqual(before);
  }, 200_000);

  test("rolls back to the first chart without disruption", async () => {
    await during("back", async () => {
      await helm("rollback", "berth", "1", "--wait");
      await berth.ready();
    });
    expect(await release.uids()).toEqual(uids);
  }, 400_000);

  test("a renamed pool keeps its Service's address, and an empty list deletes the chart's pools", async () => {
    await upgrade("--reset-values", setPools({ name: "renamed", addresses: [RANGE] }));
    expect(await pools()).toEqual(["by-hand 10.99.0.240", `renamed ${RANGE}`]);
    expect(await release.reachableAddress()).toBe(address);
    await upgrade(setPools());
    expect(await pools()).toEqual(["by-hand 10.99.0.240"]);
    expect(await release.reachableAddress()).toBe(address);
  }, 300_000);
});
