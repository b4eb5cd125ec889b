/** Runs `explain` and `doctor` on faults outside Berth, and as users with few permissions. */
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { beforeAll, expect, test } from "@jest/globals";
import { load } from "js-yaml";
import { CliRunner } from "../cli/program.ts";
import { sourceDir } from "../lab/paths.ts";
import { berthNamespace } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";

const ns = "diagnosis";
/** The commands of the last run with what they printed, for people to read. */
const transcript = `${sourceDir}../../build/diagnosis-transcript.txt`;
const ENFORCE = "pod-security.kubernetes.io/enforce";

const { lab, berth, tenant, onCleanUp } = useTenant(ns);
let program: CliRunner;

beforeAll(async () => {
  mkdirSync(dirname(transcript), { recursive: true });
  writeFileSync(transcript, "");
  program = await CliRunner.build();
  await tenant.deployBackends();
  await berth.apply(manualPool(ns, ["10.99.0.50-10.99.0.59"]));
  await berth.expectReachable(await createService("good", 8080));
}, 600_000);

onCleanUp(() => program.remove());

/** Creates a Service for the pod on n2, which listens on port 8080. Returns its address. */
async function createService(name: string, targetPort: number | string, spec = {}, annotations = {}): Promise<string> {
  await berth.apply(
    tenant.serviceManifest(name, ns, { annotations, spec: { ports: [{ port: 80, targetPort }], ...spec } }),
  );
  return tenant.address(name);
}

/** Runs the plugin on the control plane's host, which is on the nodes' network but is not a node. */
async function run(command: string, kubeconfig = lab.kubeconfigPath, skewMs = 0): Promise<string> {
  const clock = `--import=data:text/javascript,const now = Date.now; Date.now = () => now() + ${skewMs};`;
  const argv = [process.execPath, clock, program.path, "--kubeconfig", kubeconfig, "-n", ns, ...command.split(" ")];
  const { code, stdout, stderr } = await lab.exec("cp", argv, { timeoutMs: 60_000 });
  const output = `${stdout}${stderr}(exit code ${code})`;
  appendFileSync(transcript, `# ${expect.getState().currentTestName}\n$ kubectl berth ${command}\n${output}\n\n`);
  return output;
}

/** Repeats the command until its output matches, because kube-proxy and the controllers take a moment. */
function runUntil(command: string, pattern: RegExp, kubeconfig?: string): Promise<string> {
  const probe = async () => {
    const output = await run(command, kubeconfig);
    return pattern.test(output) ? output : undefined;
  };
  return lab.waitFor(`${command} to print ${pattern}`, probe, { timeoutMs: 40_000, everyMs: 1_000 });
}

test("names source ranges and a wrong targetPort", async () => {
  await berth.holder(await createService("ranges", 8080, { loadBalancerSourceRanges: ["192.0.2.0/24"] }));
  await berth.holder(await createService("wrongport", 81));
  const annotation = { "service.beta.kubernetes.io/load-balancer-source-ranges": "192.0.2.0/24" };
  await berth.expectReachable(await createService("legacy", 8080, {}, annotation));
  try {
    expect(await run("explain svc ranges")).toContain("→ spec.loadBalancerSourceRanges allows only 192.0.2.0/24");
    expect(await run("explain svc/legacy")).toContain("→ kube-proxy ignores the annotation");
    expect(await run("explain svc/wrongport")).toMatch(/• Port 80\/TCP +→ targetPort 81 → endpoint port 81/);
    const text = await runUntil("doctor", /wrongport: .*connection refused.*do not listen on targetPort 81/);
    expect(text).toMatch(
      /ranges: .*timed out.*loadBalancerSourceRanges allows only 192.0.2.0\/24, and this machine is 10\.99\./,
    );
    expect(text).not.toContain("Check that this machine is on");
    expect(text).toContain("? kube-proxy settings were not checked");
  } finally {
    await tenant.remove("ranges", "wrongport", "legacy");
  }
}, 120_000);

test("names an address in externalIPs, and a named targetPort that no pod has", async () => {
  await berth.holder(await createService("gateway", 8080, { externalIPs: ["10.99.0.59"] }));
  await createService("named", "web");
  try {
    expect(await run("explain svc/gateway")).toContain("Use the annotation berth.dev/ips: 10.99.0.59");
    expect(await run("explain 10.99.0.59")).toContain(`→ 10.99.0.59 is in spec.externalIPs of ${ns}/gateway`);
    await runUntil("explain svc/named", /→ No pod has a TCP port named "web"/);
    const text = await run("doctor");
    expect(text).toContain(`• ${ns}/gateway: Addresses in spec.externalIPs`);
    expect(text).toMatch(/diagnosis\/named\)?: .*No pod has a TCP port named "web"/);
  } finally {
    await tenant.remove("gateway", "named");
  }
}, 120_000);

test("separates Berth from a firewall on the announcing node that drops forwarded traffic", async () => {
  const address = await tenant.address("good");
  await run("move good --to n1");
  await berth.holder(address, (node) => node === "n1");
  const rules = "table inet host_firewall { chain forward { type filter hook forward priority 0; policy drop; }; }";
  expect(await lab.exec("n1", ["nft", rules])).toMatchObject({ code: 0 });
  try {
    const explanation = await run("explain svc/good");
    expect(explanation).toMatch(/\? Connection +not checked: firewalls/);
    expect(explanation).toMatch(/try the NodePort on n1.*curl http:\/\/10\.99\.0\.\d+:3\d{4}/);
    const text = await run("doctor");
    expect(text).toMatch(/timed out.*NodePort \d+ on n1 .*fails too.*The fault is on n1.*firewall/);
    await run(/kubectl berth (move \S+ --to \S+)/.exec(text)?.[1] ?? "");
    await runUntil("doctor", /port 80 accepted a connection from this machine.*exit code 0/s);
  } finally {
    await lab.exec("n1", ["nft", "delete", "table", "inet", "host_firewall"]);
  }
}, 120_000);

test("reports a partial failure if the announcing node reaches only one of two pods", async () => {
  await tenant.deploy("halves", ["n1", "n2"]);
  const address = await createService("halves", 8080, { selector: { app: "halves" } });
  await berth.expectReachable(address);
  await run("move halves --to n1");
  await berth.holder(address, (node) => node === "n1");
  const rules = "table inet host_firewall { chain forward { type filter hook forward priority 0; policy drop; }; }";
  expect(await lab.exec("n2", ["nft", rules])).toMatchObject({ code: 0 });
  try {
    await runUntil("doctor", /halves: .* only partly reachable .*\d of 8 connections failed.*pod network/);
  } finally {
    await lab.exec("n2", ["nft", "delete", "table", "inet", "host_firewall"]);
    await tenant.remove("halves");
  }
}, 120_000);

test.each([
  ["ahead", 300_000],
  ["behind", -300_000],
])(
  "finds everything running if this machine's clock is %s, and names that clock",
  async (direction, skewMs) => {
    const text = await run("doctor --no-connect", undefined, skewMs);
    expect(text).toMatch(new RegExp(`• Clock skew: this machine is about \\d+ s ${direction}\\. .*exit code 0`, "s"));
  },
  30_000,
);

test("works with the view role in one namespace, and in full with berth-diagnose", async () => {
  await berth.kubectl("-n", ns, "create", "serviceaccount", "viewer");
  const token = (await berth.kubectl("-n", ns, "create", "token", "viewer")).trim();
  const config = load(readFileSync(lab.kubeconfigPath, "utf8")) as { users: readonly object[] };
  const users = config.users.map((user) => ({ ...user, user: { token } }));
  const viewerKubeconfig = program.write("viewer", JSON.stringify({ ...config, users }));
  const bind = (kind: string, role: string) =>
    berth.kubectl("-n", ns, "create", kind, `${ns}-${role}`, `--clusterrole=${role}`, `--serviceaccount=${ns}:viewer`);
  try {
    await bind("rolebinding", "view");
    const text = await runUntil("explain svc/good", /✓ Endpoints +IPv4: ready on n2/, viewerKubeconfig);
    expect(text).toMatch(/\? Berth +not checked: the announcement/);
    expect(await run("status", viewerKubeconfig)).toMatch(/berth-diagnose.*kubectl berth explain.*exit code 1/s);
    await bind("clusterrolebinding", "view");
    await runUntil("explain svc/good", /last report: announced by n/, viewerKubeconfig);
    await berth.kubectl("delete", "clusterrolebinding", `${ns}-view`);
    await bind("clusterrolebinding", "berth-diagnose");
    await runUntil("explain svc/good", /✓ Controller/, viewerKubeconfig);
    expect(await run("status", viewerKubeconfig)).toContain("(exit code 0)");
    await runUntil("doctor", /\? Berth's pods were not checked.*exit code 0/s, viewerKubeconfig);
  } finally {
    await berth.kubectl("delete", "clusterrolebinding", `${ns}-view`, `${ns}-berth-diagnose`, "--ignore-not-found");
  }
}, 120_000);

test("names the ready endpoints on a dead holder, also after the speakers' reports have ended", async () => {
  await tenant.deploy("pair", ["n2", "n3"]);
  const address = await createService("pair", 8080, { selector: { app: "pair" } });
  await berth.holder(address);
  await run("move pair --to n3");
  await berth.holder(address, (node) => node === "n3");
  await lab.pullCable("n3");
  try {
    const explanation = await runUntil("explain svc/pair", /✗ Endpoints +IPv4: ready on n2, n3\s+but n3 seems dead/);
    const [text, doctor] = await Promise.all([runUntil("status", /^n3 +silent/m), run("doctor --no-connect")]);
    expect(text).toMatch(/Ready endpoints .* n3 seems dead.*turn on markPodsNotReady.*\n +diagnosis\/pair/);
    for (const output of [text, explanation, doctor]) {
      expect(output).toMatch(new RegExp(`Node n3 is unreachable .*\\s.*${address}.* moved to n[12]`));
      expect(output).not.toMatch(/credentials|restart kube-proxy/);
    }
  } finally {
    await lab.plugCable("n3");
    await tenant.remove("pair");
  }
  await runUntil("status", /No problems found/);
}, 180_000);

test("gives the command that lets Pod Security admit the speakers", async () => {
  const enforce = (level: string) =>
    berth.kubectl("label", "--overwrite", "namespace", berthNamespace, `${ENFORCE}=${level}`);
  await enforce("baseline");
  try {
    await berth.kubectl("-n", berthNamespace, "delete", "pods", "-l", "app.kubernetes.io/component=speaker");
    await runUntil("doctor", new RegExp(`kubectl label namespace ${berthNamespace} ${ENFORCE}=privileged`));
    expect(await run("explain svc/good")).toMatch(/✗ 10\.99\.0\.5/);
  } finally {
    await enforce("privileged");
    // The DaemonSet controller backs off after failures, but reacts to a change at once.
    await berth.restartSpeakers();
  }
}, 240_000);
