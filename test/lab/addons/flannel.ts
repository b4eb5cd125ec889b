/**
 * Real flannel as the lab's pod network, configured like k3s: VXLAN with masquerading. Flannel's CNI plugin only passes
 * the node's subnet and MTU to the bridge plugin, so the lab configures the bridge plugin directly.
 */
import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { podNetwork } from "../cluster/node-config.ts";
import { inNodeMounts } from "../host/mounts.ts";
import { logPath } from "../host/programs.ts";
import { runOrThrow, waitFor } from "../host/run.ts";
import type { Lab } from "../lab.ts";
import { cacheDir, dataDir, nodePaths, sourceDir } from "../paths.ts";
import { type LabNode, podCidrs } from "../plan.ts";
import { cachedDirectory } from "../toolchain/cache.ts";
import { goDependency, goProgram, progressLogger } from "../toolchain/toolchain.ts";
import { handOverPodRoutes } from "./pod-routes.ts";

/** 1500 minus the headers of VXLAN over IPv6. */
const POD_MTU = 1430;

const configPath = join(dataDir, "flannel.json");
const config = { Network: podCidrs.ipv4, EnableIPv6: true, IPv6Network: podCidrs.ipv6, Backend: { Type: "vxlan" } };

/**
 * Builds flanneld or finds it in the cache. Two unused backends are left out: udp needs cgo, and tencentvpc needs an
 * SDK that not every module proxy has.
 */
export async function flannelProgram(): Promise<string> {
  if (!existsSync("/proc/sys/net/bridge"))
    throw new BerthError("os", "flannel needs br_netfilter: run sudo modprobe br_netfilter");
  const { path, version } = await goDependency(join(sourceDir, "go", "flannel"), "github.com/flannel-io/flannel");
  const source = await cachedDirectory(join(cacheDir(), `flannel-${version}`), async (copy) => {
    await runOrThrow(["cp", "--recursive", "--no-preserve=mode", `${path}/.`, copy]);
    const main = join(copy, "main.go");
    await writeFile(main, (await readFile(main, "utf8")).replace(/^.*\/backend\/(tencentvpc|udp)"\n/gm, ""));
  });
  return goProgram(source, "flanneld", progressLogger("flannel"));
}

/** Replaces the static routes between the nodes' pod subnets with flannel. Call it before the first pod starts. */
export async function startFlannel(lab: Lab, flanneld: string): Promise<void> {
  await writeFile(configPath, JSON.stringify(config));
  await Promise.all(lab.nodes.map((node) => startOnNode(lab, node, flanneld)));
}

async function startOnNode(lab: Lab, node: LabNode, flanneld: string): Promise<void> {
  const remoteSubnets = await handOverPodRoutes(lab, node);
  await writeFile(join(nodePaths(node.name).cniDir, "10-lab.conflist"), podNetwork(node, POD_MTU));

  const name = `flanneld-${node.name}`;
  const argv = inNodeMounts(node.name, [
    ...["env", `NODE_NAME=${node.name}`, flanneld, "--kube-subnet-mgr", "--ip-masq", "--iface=eth0"],
    ...[`--kubeconfig-file=${lab.kubeconfigPath}`, `--net-config-path=${configPath}`],
  ]);
  lab.addProgram({ name, namespace: node.namespace, argv });
  const usesOverlay = async () => {
    const routes = await runOrThrow(["ip", "-n", node.namespace, "route", "show", "table", "all"]);
    return remoteSubnets.every((subnet) => new RegExp(`^${subnet} .*dev flannel`, "m").test(routes)) || undefined;
  };
  await waitFor(`routes through flannel (see ${logPath(name)})`, usesOverlay, { timeoutMs: 120_000, everyMs: 500 });
}
