/** The steps and the output that the demos share. */
import { recommendedManifestPath } from "../../scripts/deploy/manifest.ts";
import { untilAvoidDeadNodesIs } from "../e2e/avoid-dead-nodes.ts";
import { Berth, target } from "../e2e/berth.ts";
import { attach, type Lab, startLab } from "../lab/lab.ts";
import { ownershipOf, readState } from "../lab/state.ts";

const startedAt = performance.now();

export function log(line: string): void {
  console.log(`${((performance.now() - startedAt) / 1000).toFixed(1).padStart(6)} s  ${line}`);
}

export function heading(text: string): void {
  console.log(`\n── ${text}`);
}

export async function show(berth: Pick<Berth, "kubectl">, ...args: readonly string[]): Promise<void> {
  console.log(`$ kubectl ${args.join(" ")}`);
  console.log((await berth.kubectl(...args)).trimEnd());
}

export async function curl(lab: Lab, client: string, address: string): Promise<void> {
  const url = `http://${target(address)}/`;
  const response = await lab.exec(client, ["curl", "-sS", "--max-time", "5", url], { timeoutMs: 10_000 });
  console.log(`client ${client}$ curl ${url}\n${(response.stdout || response.stderr).trimEnd()}`);
}

export function isLabRunning(): boolean {
  return ownershipOf(readState()) === "kept";
}

async function startOrAttachLab(): Promise<Lab> {
  if (!isLabRunning()) return startLab({ keep: true, servers: 1, log });
  log("using the lab that is already running");
  const running = attach();
  await running.heal();
  return running;
}

export async function installBerth(): Promise<Berth> {
  const berth = new Berth(await startOrAttachLab());
  log("installing Berth: loading its image on every node, then applying deploy/recommended/berth.yaml");
  await berth.install(recommendedManifestPath);
  await untilAvoidDeadNodesIs(berth, true);
  log("Berth is ready: two controllers, and a speaker on every node");
  return berth;
}

export function suggestCommands(lab: Lab, commands: readonly string[]): void {
  heading("The cluster is still running. Commands to try:");
  console.log(`  export KUBECONFIG=${lab.kubeconfigPath} PATH=${lab.kubectlPath.replace(/\/kubectl$/, "")}:$PATH
  ${commands.join("\n  ")}
  npx node test/lab/cli.ts pull n2          # disconnect n2; "plug n2" reconnects it
To stop the lab:
  make lab-down`);
}
