/** With Helm, the permission to write pod status never exists without an admission policy that confines it. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeAll, describe, expect, test } from "@jest/globals";
import { chartPath, prepareHelm } from "../lab/addons/helm.ts";
import { apiPatchAs } from "../lab/cluster/api-probe.ts";
import { RELEASED_COMMITS, releasedChart } from "../lab/toolchain/released.ts";
import { berthNamespace, markPodsPath } from "./berth.ts";
import { useTenantWithoutBerth } from "./fixture.ts";
import { namespace } from "./manifests.ts";

const ns = "helm-policy";
const NAME = "berth-mark-pods-not-ready";
const KINDS = ["clusterrole", "clusterrolebinding", "validatingadmissionpolicy", "validatingadmissionpolicybinding"];
const INSTALLED = KINDS.map((kind) => `${kind}/${NAME}`);
const ON = "--set=controller.markPodsNotReady=true";
/** Only the API server takes part in these tests. */
const NO_PODS = "--set=controller.replicas=0,speaker.nodeSelector.no-such-label=a";
const RELEASES_WITH_POLICY = RELEASED_COMMITS.slice(3);
const POD = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "idle", namespace: ns },
  spec: { schedulerName: "none", containers: [{ name: "idle", image: "none" }] },
};

const { lab, berth, onCleanUp } = useTenantWithoutBerth(ns);
const folder = mkdtempSync(join(tmpdir(), "berth-chart-"));
onCleanUp(() => rmSync(folder, { recursive: true }));

/** Returns a copy of the chart in which `file` has one text replaced. */
function editedChart(file: string, text: string, replacement: string): string {
  const copy = mkdtempSync(join(folder, "edited-"));
  cpSync(chartPath, copy, { recursive: true });
  writeFileSync(join(copy, file), readFileSync(join(copy, file), "utf8").replace(text, replacement));
  return copy;
}

/** Lists the feature's permissions and policies. */
async function objects(): Promise<readonly string[]> {
  const names = (await berth.kubectl("get", KINDS.join(), "-o=name")).split("\n");
  return names.filter((name) => name.includes(NAME)).map((name) => name.replace(/\..*\//, "/"));
}

/** The API server takes a moment to load a policy, so this waits. */
async function expectConfined(): Promise<void> {
  const token = (await berth.kubectl("-n", berthNamespace, "create", "token", "berth-controller")).trim();
  const path = `/api/v1/namespaces/${ns}/pods/idle/status?dryRun=All`;
  const isDenied = async () => {
    const { body } = await apiPatchAs(token, path, [{ op: "add", path: "/status/phase", value: "Failed" }]);
    expect(body).toContain("may change only the Ready condition");
  };
  await lab.eventually("a policy to deny the patch", isDenied, { timeoutMs: 10_000 });
}

/** The API server rejects every policy of this chart. */
let invalidChart: string;
/** The API server accepts this chart's hooks, and rejects the release's own policy. */
let lateFailureChart: string;

beforeAll(async () => {
  const [valid, invalid] = ["failurePolicy: Fail", "failurePolicy: Invalid"];
  invalidChart = editedChart("files/mark-pods-not-ready.yaml", valid, invalid);
  const include = '(list . "mark-pods-not-ready.yaml")';
  lateFailureChart = editedChart(
    "templates/mark-pods-not-ready.yaml",
    include,
    `${include} | replace "${valid}" "${invalid}"`,
  );
  const hasAccount = async () => (await lab.kubectl(["-n", ns, "get", "serviceaccount", "default"])).code === 0;
  await lab.waitUntil("the default service account", hasAccount);
  // A namespace that the release does not own makes each uninstall faster.
  await berth.apply(POD, namespace(berthNamespace));
}, 120_000);

describe.each([3, 4] as const)("Helm %d", (major) => {
  const attempt = async (...args: readonly string[]) => (await prepareHelm(lab.kubeconfigPath, { major }))(...args);
  const helm = async (...args: readonly string[]) => expect(await attempt(...args)).toMatchObject({ code: 0 });
  const deploy = (chart: string, ...more: readonly string[]) => [
    "upgrade",
    "--install",
    "berth",
    chart,
    NO_PODS,
    ...more,
  ];
  const expectFailure = async (chart: string) =>
    expect(await attempt(...deploy(chart, ON))).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("failurePolicy"),
    });

  beforeAll(() => prepareHelm(undefined, { major }), 1_500_000);

  afterEach(async () => {
    await attempt("uninstall", "berth", "--wait");
    await berth.kubectl("delete", "-f", markPodsPath, "--ignore-not-found");
  }, 120_000);

  describe.each(["install", "upgrade"])("%s", (operation) => {
    const prepare = () => (operation === "upgrade" ? helm(...deploy(chartPath)) : undefined);

    test("grants nothing if no policy can be created", async () => {
      await prepare();
      await expectFailure(invalidChart);
      expect(await objects()).toEqual([]);
      await helm(...deploy(chartPath, ON));
      expect(await objects()).toEqual(INSTALLED);
    }, 120_000);

    test("leaves the permission confined if the policy fails later, also after a failed retry", async () => {
      await prepare();
      await expectFailure(lateFailureChart);
      await expectConfined();
      await expectFailure(invalidChart);
      expect(await objects()).toContain(`validatingadmissionpolicy/${NAME}-interim`);
      await expectConfined();
      await helm("uninstall", "berth", "--wait");
      expect(await objects()).toEqual([]);
    }, 120_000);
  });

  test.each(RELEASES_WITH_POLICY)(
    "a release of %s upgrades, rolls back and uninstalls, and leaves nothing",
    async (commit) => {
      const previousChart = await releasedChart(commit, mkdtempSync(join(folder, "released-")));
      const policyUid = () => berth.kubectl("get", "validatingadmissionpolicy", NAME, "-o=jsonpath={.metadata.uid}");
      await helm(...deploy(previousChart, ON));
      const uid = await policyUid();
      for (const command of [deploy(chartPath, ON), ["rollback", "berth", "1"]]) {
        await helm(...command);
        expect([await objects(), await policyUid()]).toEqual([INSTALLED, uid]);
      }
      await helm(...deploy(chartPath));
      expect(await objects()).toEqual([]);
      await helm("rollback", "berth", "2");
      expect(await objects()).toEqual(INSTALLED);
      await expectConfined();
      await helm("uninstall", "berth", "--wait");
      expect(await objects()).toEqual([]);
    },
    180_000,
  );

  test("helm template gives kubectl the same objects", async () => {
    const { stdout } = await attempt("template", "berth", chartPath, NO_PODS, ON, "--set=crds.enabled=false");
    const path = join(folder, "rendered.yaml");
    writeFileSync(path, stdout);
    const applied = await berth.kubectl("apply", "-f", path, "--dry-run=server", "-o=name");
    expect(applied.match(/^validatingadmission.*/gm)).toHaveLength(2);
  });
});
