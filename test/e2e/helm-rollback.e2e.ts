/** Undoes a stalled upgrade of a Helm 4 release with the commands in docs/operations.md and in doctor's advice. */
import { readFileSync } from "node:fs";
import { beforeAll, expect, test } from "@jest/globals";
import { chartPath } from "../lab/addons/helm.ts";
import { berthNamespace } from "./berth.ts";
import { useHelmRelease } from "./helm-release.ts";

const MANUAL = readFileSync(new URL("../../docs/operations.md", import.meta.url), "utf8");
const ROLLBACK = "helm rollback berth -n berth-system";
const UNDO = "kubectl -n berth-system rollout undo daemonset/berth-speaker";
const FORCE = "--force-conflicts";

const { lab, berth, release } = useHelmRelease("helm-rollback", 4);

const argumentsOf = (command: string) => command.split(" ").slice(1);
/** The nodes have no image with any tag but "dev", so the update stalls. */
const upgradeTo = (tag: string) => ["upgrade", "berth", chartPath, "-n", berthNamespace, `--set=image.tag=${tag}`];
const speakerImage = () =>
  berth.kubectl("-n", berthNamespace, "get", "daemonset/berth-speaker", "-o=jsonpath={..containers[0].image}");

beforeAll(async () => {
  await release.run("install", "berth", chartPath, "-n", berthNamespace, "--create-namespace");
  await berth.ready();
}, 300_000);

test("the manual gives these commands, with helm rollback first", () => {
  expect(MANUAL).toMatch(new RegExp([ROLLBACK, UNDO, FORCE].join(".*"), "s"));
});

test("doctor recommends helm rollback, after which the next upgrade has no conflict", async () => {
  await release.run(...upgradeTo("missing"));
  const diagnosed = async () => {
    expect((await berth.cli("c1", ["doctor", "-o", "json"])).stdout).toContain(`To undo the update: ${ROLLBACK}`);
  };
  await lab.eventually("doctor to recommend the rollback", diagnosed, { timeoutMs: 60_000, everyMs: 4_000 });
  await release.run(...argumentsOf(ROLLBACK));
  await berth.ready();
  await release.run(...upgradeTo("next"));
  expect(await speakerImage()).toBe("localhost/berth:next");
  await release.run(...argumentsOf(ROLLBACK));
}, 300_000);

test(`after rollout undo, an upgrade needs ${FORCE} once`, async () => {
  await release.run(...upgradeTo("missing"));
  await berth.kubectl(...argumentsOf(UNDO));
  expect(await speakerImage()).toBe("localhost/berth:dev");
  expect(await release.helm(...upgradeTo("next"))).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/conflict with "kubectl".*\.image/),
  });
  await release.run(...upgradeTo("next"), FORCE);
  expect(await speakerImage()).toBe("localhost/berth:next");
  await release.run(...upgradeTo("dev"));
  await berth.ready();
}, 300_000);
