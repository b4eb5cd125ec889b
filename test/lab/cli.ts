import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { Command, InvalidArgumentError, Option } from "commander";
import { BerthError } from "../../lib/runtime/errors.ts";
import { inNamespace, searchPath } from "./host/run.ts";
import { attach, type Lab, startLab, stopLab } from "./lab.ts";
import { runDir } from "./paths.ts";
import {
  type Datastore,
  datastores,
  defaultOptions,
  type KubernetesVersion,
  kubernetesVersions,
  type ProxyMode,
} from "./plan.ts";
import { missingForNetworkNamespaces, refuseIfMissing } from "./prerequisites.ts";
import { deadPrograms } from "./start.ts";
import { ownershipOf, readState } from "./state.ts";

function integer(text: string): number {
  if (!/^\d+$/.test(text)) throw new InvalidArgumentError("Expected a whole number.");
  return Number(text);
}

function describe(lab: Lab): string {
  const roleOf = (name: string, kind: string): string => {
    if (lab.servers.some((server) => server.name === name)) return "node, server";
    return kind === "control-plane" && lab.servers.length > 0 ? "gateway" : kind;
  };
  const hosts = [lab.controlPlane, ...lab.nodes, ...lab.clients].map(
    ({ name, kind, ipv4, ipv6, mac }) =>
      `  ${name.padEnd(4)} ${roleOf(name, kind).padEnd(14)} ${ipv4.padEnd(12)} ${ipv6.padEnd(10)} ${mac}`,
  );
  return `${hosts.join("\n")}
${lab.kubernetesDescription} on ${lab.options.datastore}, kube-proxy mode ${lab.options.proxyMode}; logs in ${lab.logDir}
Commands to try:
  make install POOL=10.99.0.200-10.99.0.220     (if kubectl has another context, first export KUBECONFIG)
  ${lab.kubectlPath} get nodes -o wide        (or KUBECONFIG=${lab.kubeconfigPath})
  npx node test/lab/cli.ts exec c1 -- curl http://10.99.0.200/
  npx node test/lab/cli.ts pull n2              # disconnect n2; "plug n2" reconnects it
To stop the lab:
  make lab-down`;
}

/** Strips the leading "--" with which the user may mark the start of a command. */
function commandOf(words: readonly string[]): readonly string[] {
  return words[0] === "--" ? words.slice(1) : words;
}

async function inherit(argv: readonly string[]): Promise<void> {
  const [file = "", ...rest] = argv;
  const child = spawn(file, rest, { stdio: "inherit", env: { ...process.env, PATH: searchPath } });
  process.exitCode = await new Promise<number>((resolve, reject) => {
    child.on("error", reject).on("close", (code) => resolve(code ?? 1));
  });
}

interface UpFlags {
  readonly nodes: number;
  readonly clients: number;
  readonly servers: number;
  readonly datastore: Datastore;
  readonly proxy: ProxyMode;
  readonly kubernetes?: KubernetesVersion;
  readonly taint: boolean;
}

async function up(flags: UpFlags): Promise<void> {
  const { nodes, clients, servers, datastore, proxy: proxyMode, kubernetes, taint: controlPlaneNode } = flags;
  const lab = await startLab({
    nodes,
    clients,
    servers,
    datastore,
    proxyMode,
    kubernetes,
    controlPlaneNode,
    keep: true,
  });
  console.log(`The lab is running.\n${describe(lab)}`);
}

async function down(): Promise<void> {
  const missing = missingForNetworkNamespaces();
  if (missing !== undefined && !existsSync(runDir)) return console.log("No lab is running.");
  refuseIfMissing("stopping the lab", missing);
  await stopLab();
}

function statusText(): string {
  const state = readState();
  const ownership = ownershipOf(state);
  if (ownership === "none") return "No lab is running.";
  if (ownership === "left-over") return "A lab was interrupted. The next start, or `make lab-down`, cleans it up.";
  const whose = ownership === "kept" ? "kept until `make lab-down`" : `owned by process ${state?.owner?.pid}`;
  if (state?.phase !== "up") return `A lab is starting (${whose}).`;
  const dead = deadPrograms();
  const note = dead.length === 0 ? "" : ` These programs are NOT running: ${dead.join(", ")}.`;
  return `A lab is running (${whose}).${note}\n${describe(attach())}`;
}

const program = new Command("lab")
  .description("A real Kubernetes cluster in network namespaces of this machine (needs root)")
  .enablePositionalOptions();

program
  .command("up")
  .description("start the lab and leave it running")
  .option("--nodes <number>", "number of nodes: n1, n2, …", integer, defaultOptions.nodes)
  .option("--clients <number>", "number of clients outside the cluster: c1, c2, …", integer, defaultOptions.clients)
  .option("--servers <number>", "run the control plane on 1 or 3 nodes, as k3s does, instead of on cp", integer, 0)
  .addOption(
    new Option("--datastore <name>", "the API server's datastore; kine uses SQLite, as in k3s")
      .choices(datastores)
      .default(defaultOptions.datastore)
      .env("BERTH_LAB_DATASTORE"),
  )
  .addOption(new Option("--proxy <mode>", "kube-proxy mode").choices(["nftables", "iptables"]).default("nftables"))
  .addOption(
    new Option("--kubernetes <version>", "use exactly this version, compiled if it is not available prebuilt").choices(
      kubernetesVersions,
    ),
  )
  .option("--no-taint", "make n1 a plain node, without the control-plane label and taint")
  .action(up);
program.command("down").description("stop the lab and clean up").action(down);
program
  .command("status")
  .description("show whether a lab is running, and how to use it")
  .action(() => console.log(statusText()));
program
  .command("exec <host> <command...>")
  .description("run a command in the network namespace of n1…, c1…, cp or switch")
  .passThroughOptions()
  .action((host: string, command: string[]) => inherit(inNamespace(attach().namespaceOf(host), commandOf(command))));
program
  .command("pull <host>")
  .description("disconnect a host from the switch")
  .action((name: string) => attach().pullCable(name));
program
  .command("plug <host>")
  .description("reconnect a host to the switch")
  .action((name: string) => attach().plugCable(name));
program
  .command("heal")
  .description("reconnect all hosts and remove all faults injected at the switch")
  .action(() => attach().heal());
program
  .command("load-image <archive>")
  .description("load a docker-archive or OCI archive into all nodes")
  .action((archive: string) => attach().loadImage(archive));
program
  .command("kubectl [arguments...]")
  .description("run kubectl as the cluster's admin")
  .helpOption(false)
  .allowUnknownOption()
  .passThroughOptions()
  .action((args: string[]) => inherit([attach().kubectlPath, ...args]));

try {
  await program.parseAsync();
} catch (thrown) {
  console.error(`lab: ${BerthError.from(thrown).message}`);
  process.exitCode = 1;
}
