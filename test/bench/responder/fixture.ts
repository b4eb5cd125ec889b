/**
 * The network in which the responder is measured: the shipped speaker in one namespace, linked to the generator's
 * namespace, and a third namespace whose kernel replies for its own address.
 *
 *     node (speaker, API server) eth0 ─── eth0 generator eth1 ─── eth0 kernel
 */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { appDirectory, imageEnvironment, nativeRootFs } from "../../../scripts/image/names.ts";
import { berthNamespace } from "../../e2e/berth.ts";
import { inNamespace, run, runOrThrow, waitFor } from "../../lab/host/run.ts";
import { monitorProcess, shippedNodeCommand, stopProcess, withNiceness } from "../processes.ts";
import { type ClusterOptions, INTERFACE, NODE, type NodeInterface } from "./cluster.ts";

const NODE_NS = "berth-bench-node";
const GENERATOR_NS = "berth-bench-generator";
const KERNEL_NS = "berth-bench-kernel";
const GENERATOR_CPU = 0;
const SPEAKER_CPU = 1;
const API_PORT = 6443;

export const NODE_MAC = "02:00:00:00:77:01";
const node: NodeInterface = { mac: NODE_MAC, address4: "10.77.0.1", linkLocal: "fe80::ff:fe00:7701" };
const peer: NodeInterface = { mac: "02:00:00:00:77:02", address4: "10.77.0.2", linkLocal: "fe80::ff:fe00:7702" };
export const KERNEL_ADDRESS = "10.78.0.1";
const KERNEL_SOURCE = "10.78.0.2";
/** The requests' source addresses. The speaker does not know them, so they are ordinary clients. */
export const SOURCE_ADDRESSES = { arp: "10.77.0.9", nd: "fd77::9", kernel: KERNEL_SOURCE } as const;

/**
 * The generator has one CPU, and all of the speaker's threads share another. Both get priority over other work, so that
 * it does not affect the figures. On an idle machine this changes nothing.
 */
function onProcessor(cpu: number): readonly string[] {
  return withNiceness(-20, ["taskset", "--cpu-list", String(cpu)]);
}

/** Wraps a command to run in the generator's namespace and on its CPU. */
export function inGeneratorNamespace(argv: readonly string[]): readonly string[] {
  return inNamespace(GENERATOR_NS, [...onProcessor(GENERATOR_CPU), ...argv]);
}

/** Creates the three namespaces and their links, after removing what a killed run left behind. */
export async function buildNamespaces(): Promise<void> {
  if (availableParallelism() < 2) throw new BerthError("os", "the responder benchmark needs at least two CPUs");
  await removeNamespaces();
  for (const ns of [NODE_NS, GENERATOR_NS, KERNEL_NS]) {
    await ip("netns", "add", ns);
    await runOrThrow(inNamespace(ns, ["sysctl", "-qw", "net.ipv6.conf.default.accept_dad=0"]));
    await ip("-n", ns, "link", "set", "lo", "up");
  }
  await cable([GENERATOR_NS, "eth0", peer.mac], [NODE_NS, INTERFACE, node.mac]);
  await cable([GENERATOR_NS, "eth1", "02:00:00:00:78:02"], [KERNEL_NS, "eth0", "02:00:00:00:78:01"]);
  await ip("-n", NODE_NS, "addr", "add", `${node.address4}/16`, "dev", INTERFACE);
  await ip("-n", NODE_NS, "addr", "add", "fd77::a/64", "dev", INTERFACE);
  await ip("-n", GENERATOR_NS, "addr", "add", `${peer.address4}/16`, "dev", "eth0");
  await ip("-n", GENERATOR_NS, "addr", "add", "fd77::b/64", "dev", "eth0");
  await ip("-n", GENERATOR_NS, "addr", "add", `${KERNEL_SOURCE}/16`, "dev", "eth1");
  await ip("-n", KERNEL_NS, "addr", "add", `${KERNEL_ADDRESS}/16`, "dev", "eth0");
}

export async function removeNamespaces(): Promise<void> {
  for (const ns of [NODE_NS, GENERATOR_NS, KERNEL_NS]) await run(["ip", "netns", "del", ns]);
}

type End = readonly [namespace: string, interfaceName: string, mac: string];

async function cable([ns, name, mac]: End, [otherNs, other, otherMac]: End): Promise<void> {
  const peerEnd = ["peer", "name", other, "netns", otherNs, "address", otherMac];
  await ip("link", "add", name, "netns", ns, "address", mac, "type", "veth", ...peerEnd);
  await ip("-n", ns, "link", "set", name, "up");
  await ip("-n", otherNs, "link", "set", other, "up");
}

function ip(...args: readonly string[]): Promise<string> {
  return runOrThrow(["ip", ...args]);
}

type FromInside =
  | { readonly allocatedBytes: number }
  | { readonly blockingSinceMs: number }
  | { readonly blockedFromMs: number; readonly blockedToMs: number };

/** A speaker from the built image with a given number of addresses per family, and its fake API server. */
export class MeasuredSpeaker {
  readonly #directory = mkdtempSync(join(tmpdir(), "berth-bench-"));
  readonly #api: ChildProcess;
  #speaker: ChildProcess | undefined;
  #readPid = (): number => 0;

  private constructor(addresses: number) {
    const options: ClusterOptions & { readonly port: number } = { port: API_PORT, addresses, node, peer };
    const file = fileURLToPath(new URL("api.ts", import.meta.url));
    const [command = "", ...args] = inNamespace(NODE_NS, [process.execPath, file, JSON.stringify(options)]);
    this.#api = spawn(command, args, { stdio: ["pipe", "pipe", "inherit"] });
  }

  static async start(addresses: number): Promise<MeasuredSpeaker> {
    const speaker = new MeasuredSpeaker(addresses);
    try {
      await speaker.#start();
      return speaker;
    } catch (thrown) {
      await speaker.stop();
      throw thrown;
    }
  }

  async #start(): Promise<void> {
    let listening = false;
    this.#api.stdout?.once("data", () => {
      listening = true;
    });
    await waitFor("the API server", () => (listening ? true : undefined));
    const kubeconfig = join(this.#directory, "kubeconfig");
    writeFileSync(kubeconfig, JSON.stringify(kubeconfigObject()));
    const [command = "", ...args] = inNamespace(NODE_NS, speakerCommand(kubeconfig));
    const child = spawn(command, args, {
      stdio: ["ignore", "pipe", "pipe", "ipc"],
      env: { ...imageEnvironment, PATH: process.env["PATH"] },
    });
    this.#speaker = child;
    this.#readPid = monitorProcess("the speaker", child);
  }

  /** Throws with the speaker's last output if it has exited. */
  get pid(): number {
    return this.#readPid();
  }

  /** Bytes that the frame worker has allocated on its heap since it began. */
  async allocatedBytes(): Promise<number> {
    const message = this.#nextMessage("allocatedBytes");
    this.#speaker?.send({ heap: true });
    return (await message).allocatedBytes;
  }

  /** Blocks the main thread, and resolves once the block has begun. `ended` gives its start and end times. */
  async block(blockMs: number) {
    const ended = this.#nextMessage("blockedToMs", blockMs + 10_000);
    const begun = this.#nextMessage("blockingSinceMs");
    this.#speaker?.send({ blockMs });
    await begun;
    return { ended };
  }

  async #nextMessage<Key extends string>(key: Key, timeoutMs = 10_000) {
    type Matching = Extract<FromInside, Readonly<Record<Key, number>>>;
    return new Promise<Matching>((resolve, reject) => {
      const child = this.#speaker;
      const timer = setTimeout(() => reject(new Error(`the speaker did not report ${key}`)), timeoutMs);
      const listen = (message: unknown): void => {
        if (typeof message !== "object" || message === null || !(key in message)) return;
        clearTimeout(timer);
        child?.off("message", listen);
        resolve(message as Matching);
      };
      child?.on("message", listen);
    });
  }

  async stop(): Promise<void> {
    for (const child of [this.#speaker, this.#api]) if (child !== undefined) await stopProcess(child);
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

/** As in deploy/parts/4-speaker.yaml: root with no capability except NET_RAW, and the same Node.js flags. */
function speakerCommand(kubeconfig: string): string[] {
  const inside = fileURLToPath(new URL("inside.mjs", import.meta.url));
  const flags = ["--node-name", NODE, "--namespace", berthNamespace, "--kubeconfig", kubeconfig];
  return [
    ...onProcessor(SPEAKER_CPU),
    ...["setpriv", "--bounding-set=-all,+net_raw", "--inh-caps=-all,+net_raw", "--no-new-privs"],
    ...shippedNodeCommand("speaker"),
    ...["--import", inside, join(nativeRootFs, appDirectory, "speaker.js"), ...flags],
  ];
}

function kubeconfigObject(): object {
  return {
    apiVersion: "v1",
    kind: "Config",
    // The client refuses plain HTTP unless the cluster says that TLS is not to be checked.
    clusters: [
      { name: "bench", cluster: { server: `http://127.0.0.1:${API_PORT}`, "insecure-skip-tls-verify": true } },
    ],
    users: [{ name: "bench", user: { token: "bench" } }],
    contexts: [{ name: "bench", context: { cluster: "bench", user: "bench" } }],
    "current-context": "bench",
  };
}
