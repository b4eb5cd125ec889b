/** Edits the chart's pools while one node is off, so that the speakers' DaemonSet never becomes ready. */
import { beforeAll, describe, expect, test } from "@jest/globals";
import { chartPath } from "../lab/addons/helm.ts";
import { berthNamespace } from "./berth.ts";
import { useHelmRelease } from "./helm-release.ts";

const DEAD_NODE = "n3";
const WAIT = ["--wait", "--timeout=20s"];

describe("the chart, while a node is off", () => {
  const { lab, berth, release } = useHelmRelease("helm-dead-node", 4);

  // Keeps the controller off the dead node, from which Kubernetes would evict it only after five minutes.
  const args = (verb: string, address: string, ...more: readonly string[]) => [
    ...[verb, "berth", chartPath, `--set=pools[0].name=default,pools[0].addresses=${address}`],
    ...['--set-json=controller={"replicas":1,"nodeSelector":{"kubernetes.io/hostname":"n1"}}', ...more],
  ];
  const poolAddress = () => berth.kubectl("get", "ipp/default", "-o", "jsonpath={.spec.addresses[0]}");
  const timedOut = { code: 1, stderr: expect.stringContaining("berth-speaker") };

  beforeAll(async () => {
    await release.run(...args("install", "10.99.0.232", "--wait"));
    await lab.pullCable(DEAD_NODE);
    const speakersReady = "--for=jsonpath={.status.numberReady}=2";
    const isNoticed = async () =>
      (await lab.kubectl(["-n", berthNamespace, "wait", "ds/berth-speaker", speakersReady, "--timeout=5s"])).code === 0;
    await lab.waitUntil("Kubernetes to notice the dead node", isNoticed, { timeoutMs: 120_000 });
  }, 1_500_000);

  test("an upgrade without --wait, as in the Flux example, succeeds", async () => {
    await release.run(...args("upgrade", "10.99.0.233"));
    expect(await poolAddress()).toBe("10.99.0.233");
  }, 100_000);

  test("with --wait, an edit of the pools takes effect before Helm times out", async () => {
    expect(await release.helm(...args("upgrade", "10.99.0.234", ...WAIT))).toMatchObject(timedOut);
    expect(await poolAddress()).toBe("10.99.0.234");
  }, 100_000);

  test("an upgrade that also needs new permissions runs the Job last, and first when it is repeated", async () => {
    const upgrade = args("upgrade", "10.99.0.235", "--set-json=bgp.peers=[]");
    expect(await release.helm(...upgrade, "--wait", "--timeout=5s")).toMatchObject(timedOut);
    expect(await poolAddress()).toBe("10.99.0.234");
    expect(await release.helm(...upgrade, ...WAIT)).toMatchObject(timedOut);
    expect(await poolAddress()).toBe("10.99.0.235");
  }, 100_000);

  test("with the tolerations in the chart's README, --wait does not count the dead node", async () => {
    const keys = ["node-role.kubernetes.io/control-plane", "node.kubernetes.io/not-ready"];
    const tolerations = JSON.stringify(keys.map((key) => ({ key, operator: "Exists" })));
    await release.run(...args("upgrade", "10.99.0.236", `--set-json=speaker.tolerations=${tolerations}`, "--wait"));
    expect(await poolAddress()).toBe("10.99.0.236");
  }, 300_000);
});
