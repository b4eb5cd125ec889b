/** A host on the lab's switch that runs one daemon of a home router, in a namespace of its own. */
import { inNamespace, run, runOrThrow } from "../host/run.ts";
import type { Lab } from "../lab.ts";
import { batch, setSysctls } from "../network/network.ts";
import type { Spawned } from "../network/spawned.ts";
import { bridgeName, prefix, switchNamespace } from "../plan.ts";
import { Installation } from "./routers/installation.ts";

export class RouterHost {
  readonly lab: Lab;
  readonly number: number;
  readonly namespace: string;
  readonly mac: string;
  readonly installation: Installation;
  readonly #port: string;
  readonly #launcher: readonly string[];
  #daemon: Spawned | undefined;

  /**
   * @param number 1 to 9
   * @param tree The unpacked packages.
   * @param launcher A command that the daemon runs under.
   */
  constructor(lab: Lab, number: number, tree: string, launcher: readonly string[] = []) {
    this.lab = lab;
    this.number = number;
    this.namespace = `${prefix}r${number}`;
    this.mac = `02:be:00:00:02:0${number}`;
    this.#launcher = launcher;
    this.#port = `v-r${number}`;
    this.installation = new Installation(tree, this.namespace, (argv) => this.#spawn(argv));
  }

  /** Enters the router's namespace from the switch's, so that the process ends with an interrupted lab. */
  #spawn(argv: readonly string[]): Spawned {
    return this.lab.spawn("switch", inNamespace(this.namespace, [...this.#launcher, ...argv]));
  }

  /** Creates the namespace and its link to the switch. eth0 stays down. */
  async connect(): Promise<void> {
    await runOrThrow(["ip", "netns", "add", this.namespace]);
    await setSysctls(this.namespace, { "ipv6/conf/all/forwarding": "1", "ipv6/conf/default/accept_dad": "0" });
    await batch(switchNamespace, [
      `link add ${this.#port} type veth peer name eth0 address ${this.mac} netns ${this.namespace}`,
      `link set ${this.#port} master ${bridgeName} up`,
    ]);
  }

  async bringUp(): Promise<void> {
    await batch(this.namespace, ["link set lo up", "link set eth0 up"]);
    const show = ["ip", "-n", this.namespace, "-6", "addr", "show", "dev", "eth0", "-tentative"];
    await this.lab.waitUntil("the router's link-local address", async () => (await runOrThrow(show)).includes("fe80"));
  }

  startDaemon(argv: readonly string[]): Spawned {
    this.#daemon = this.#spawn(argv);
    return this.#daemon;
  }

  signalDaemon(signal: NodeJS.Signals): void {
    this.#daemon?.signal(signal);
  }

  async killDaemon(): Promise<void> {
    await this.#daemon?.stop("SIGKILL");
    this.#daemon = undefined;
  }

  async remove(): Promise<void> {
    await this.killDaemon();
    await run(["ip", "-n", switchNamespace, "link", "delete", this.#port]);
    await run(["ip", "netns", "delete", this.namespace]);
    await this.installation.remove();
  }
}
