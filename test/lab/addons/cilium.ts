/**
 * Real Cilium as the lab's pod network, in place of kube-proxy, with its default VXLAN and SNAT modes. The agents and
 * the operator run as programs of the lab, because Cilium's images cannot be pulled. Envoy is not built, so nothing
 * serves a Gateway or an Ingress.
 */
import { existsSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { basename, delimiter, join } from "node:path";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { pauseImage } from "../cluster/node-config.ts";
import { labGroup } from "../host/cgroups.ts";
import { inNodeMounts } from "../host/mounts.ts";
import { logPath, programNames, removeProgram } from "../host/programs.ts";
import { inNamespace, runOrThrow, searchPath, shellQuote } from "../host/run.ts";
import type { Lab } from "../lab.ts";
import { dataDir, nodePaths, sourceDir } from "../paths.ts";
import type { LabNode } from "../plan.ts";
import { readState } from "../state.ts";
import { cniPlugins, unpackedPackages, writeLauncher } from "../toolchain/packages.ts";
import { backendImage, goDependency, goProgram, progressLogger } from "../toolchain/toolchain.ts";
import { prepareHelm } from "./helm.ts";
import { handOverPodRoutes } from "./pod-routes.ts";

const MODULE = "github.com/cilium/cilium";
const NAMESPACE = "kube-system";
const moduleDir = join(sourceDir, "go", "cilium");
const configDir = join(dataDir, "cilium", "config");
const launchersDir = join(dataDir, "cilium", "bin");
const BUILD_FLAGS = ["-gcflags=all=-dwarf=false", "-tags=ipam_provider_operator,osusergo"];
const CHART_VALUES = [
  ...["kubeProxyReplacement=true", "ipv6.enabled=true", "ipam.mode=kubernetes"],
  ...["hubble.enabled=false", "envoy.enabled=false", "l7Proxy=false", "endpointHealthChecking.enabled=false"],
  // The worse case for Berth, since the agent then looks like kube-proxy.
  "kubeProxyReplacementHealthzBindAddr=0.0.0.0:10256",
];
/** Each agent compiles its BPF programs for about a CPU minute. */
const START_TIMEOUT_MS = 600_000;
const PROBE_NODE_PORT = 30_999;

const log = progressLogger("cilium");

interface Cilium {
  readonly agent: string;
  readonly operator: string;
  readonly cniPlugin: string;
  /** The Go module's directory, with the chart and the BPF sources. */
  readonly source: string;
  /** The unpacked packages of the programs that the agent runs. */
  readonly tools: string;
}

/** Builds Cilium unless it is cached, which takes about twenty minutes. */
export async function prepareCilium(): Promise<Cilium> {
  const build = (name: string, path: string) => goProgram(moduleDir, name, log, `${MODULE}/${path}`, BUILD_FLAGS);
  return {
    source: (await goDependency(moduleDir, MODULE)).path,
    tools: await unpackedPackages("cilium-tools", ["clang-19", "ipset"]),
    agent: await build("cilium-agent", "daemon"),
    operator: await build("cilium-operator-generic", "operator"),
    cniPlugin: await build("cilium-cni", "plugins/cilium-cni"),
  };
}

/** Renders some templates of Cilium's chart, with the lab's values and further ones. */
export async function renderCiliumChart(templates: readonly string[], ...values: readonly string[]): Promise<string> {
  const chart = join((await goDependency(moduleDir, MODULE)).path, "install/kubernetes/cilium");
  const helm = await prepareHelm();
  const { code, stdout, stderr } = await helm(
    ...["template", "cilium", chart, `--namespace=${NAMESPACE}`, "--kube-version=1.34.0"],
    ...[...CHART_VALUES, ...values].map((value) => `--set=${value}`),
    ...templates.map((name) => `--show-only=templates/${name}.yaml`),
  );
  if (code !== 0) throw new BerthError("os", `cannot render Cilium's chart: ${stderr}`);
  return stdout;
}

/**
 * Replaces the bridge plugin and kube-proxy with Cilium, unless that was done before. Call it before the first pod
 * starts. The agents are the programs cilium-n1, cilium-n2 and so on.
 */
export async function startCilium(lab: Lab, cilium: Cilium): Promise<void> {
  if (programNames().includes("cilium-operator")) return;
  await configure(lab, cilium.tools);
  for (const node of lab.nodes) await prepareNode(lab, node, cilium);
  const start = (name: string, namespace: string, node: string, ...command: readonly string[]): void => {
    const path = `PATH=${launchersDir}${delimiter}${searchPath}`;
    const argv = inNodeMounts(node, [
      ...["env", path, `K8S_NODE_NAME=${node}`, `CILIUM_K8S_NAMESPACE=${NAMESPACE}`, ...command],
      ...[`--config-dir=${configDir}`, `--k8s-kubeconfig-path=${lab.kubeconfigPath}`, "--enable-gops=false"],
    ]);
    lab.addProgram({ name, namespace, argv });
  };
  start("cilium-operator", lab.controlPlane.namespace, "n1", cilium.operator);
  for (const { name, namespace } of lab.nodes) {
    const cniConfig = `--write-cni-conf-when-ready=${join(nodePaths(name).cniDir, "05-cilium.conflist")}`;
    start(`cilium-${name}`, namespace, name, cilium.agent, "--procfs=/proc", cniConfig);
  }
  await untilForwarding(lab);
}

/** An agent reports ready long before it forwards, so this waits until a client reaches a pod on every node. */
export async function untilForwarding(lab: Lab): Promise<void> {
  const name = "cilium-probe";
  const ports = [{ port: 8080, nodePort: PROBE_NODE_PORT }];
  const spec = { type: "NodePort", externalTrafficPolicy: "Local", selector: { "k8s-app": name }, ports };
  await lab.apply(
    `${JSON.stringify({ apiVersion: "v1", kind: "Service", metadata: { name, namespace: NAMESPACE }, spec })}\n`,
  );
  await lab.apply(daemonSet(name, { image: backendImage }));
  const curl = ["curl", "--silent", "--fail", "--noproxy", "*", "--max-time", "1"];
  for (const node of lab.nodes) {
    const isForwarding = async () => (await lab.exec("c1", [...curl, `${node.ipv4}:${PROBE_NODE_PORT}`])).code === 0;
    const what = `Cilium to forward on ${node.name} (see ${logPath(`cilium-${node.name}`)})`;
    await lab.waitUntil(what, isForwarding, { timeoutMs: START_TIMEOUT_MS, everyMs: 2_000 });
  }
  await runOrThrow([lab.kubectlPath, "--namespace", NAMESPACE, "delete", "daemonset,service", name]);
}

/** The node's cgroup in the v2 hierarchy, which is the only kind that takes BPF programs. */
function nodeCgroup(node: string): string {
  const root = readState()?.cgroups.roots.find((path) => existsSync(join(path, "cgroup.controllers")));
  if (root === undefined) throw new BerthError("os", "Cilium needs a cgroup v2 hierarchy, alone or beside v1");
  return join(root, labGroup, node);
}

function daemonSet(name: string, container: object, podSpec: object = {}): string {
  const labels = { "k8s-app": name };
  const containers = [{ name, imagePullPolicy: "Never", ...container }];
  const pod = { ...podSpec, terminationGracePeriodSeconds: 1, tolerations: [{ operator: "Exists" }], containers };
  const spec = { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: pod } };
  return `${JSON.stringify({ apiVersion: "apps/v1", kind: "DaemonSet", metadata: { name, namespace: NAMESPACE }, spec })}\n`;
}

/** Creates the chart's ConfigMap, and the files that a pod would get by mounting it. */
async function configure(lab: Lab, tools: string): Promise<void> {
  await lab.apply(await renderCiliumChart(["cilium-configmap", "cilium-secrets-namespace"]));
  // The operator taints a node whose agent's pod is not ready. This stand-in is ready when its node's agent is.
  const readinessProbe = { httpGet: { host: "127.0.0.1", port: 9879, path: "/healthz" }, periodSeconds: 2 };
  await lab.apply(daemonSet("cilium", { image: pauseImage, readinessProbe }, { hostNetwork: true }));
  const { data } = await lab.get<{ data: object }>(`/api/v1/namespaces/${NAMESPACE}/configmaps/cilium-config`);
  await mkdir(configDir, { recursive: true });
  for (const [key, value] of Object.entries(data)) await writeFile(join(configDir, key), String(value));
  for (const program of ["usr/lib/llvm-19/bin/clang", "usr/sbin/ipset"])
    writeLauncher(join(launchersDir, basename(program)), tools, join(tools, program));
}

async function prepareNode(lab: Lab, node: LabNode, { source, cniPlugin }: Cilium): Promise<void> {
  await removeProgram(`kube-proxy-${node.name}`);
  await runOrThrow(inNamespace(node.namespace, ["nft", "flush", "ruleset"]));
  await handOverPodRoutes(lab, node);
  await rm(join(nodePaths(node.name).cniDir, "10-lab.conflist"));
  const plugins = shellQuote(await cniPlugins(() => {}));
  const script = [
    "mount -n -t bpf bpf /sys/fs/bpf",
    "mkdir -p /run/cilium/cgroupv2 /var/lib/cilium/bpf /var/lib/cni-plugins",
    // Without this mount, the agent would attach its socket programs to the machine's root cgroup.
    `mount -n --bind ${shellQuote(nodeCgroup(node.name))} /run/cilium/cgroupv2`,
    `cp -r ${shellQuote(source)}/bpf/. /var/lib/cilium/bpf`,
    `cp ${plugins}/loopback ${shellQuote(cniPlugin)} /var/lib/cni-plugins`,
    `mount -n --bind /var/lib/cni-plugins ${plugins}`,
  ];
  await runOrThrow(inNodeMounts(node.name, ["sh", "-ec", script.join("\n")]), { timeoutMs: 120_000 });
}
