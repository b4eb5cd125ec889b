/**
 * Turns the lab's segment into a home network, in which Debian's radvd or dnsmasq sends router advertisements (RAs) and
 * the hosts configure themselves by SLAAC. Each router has its own namespace on the switch. Both programs keep their
 * default intervals.
 */
import { inNamespace, run, runOrThrow } from "../host/run.ts";
import type { Lab } from "../lab.ts";
import { batch, setSysctls } from "../network/network.ts";
import type { Spawned } from "../network/spawned.ts";
import { bridgeName, prefix as labPrefix, switchNamespace } from "../plan.ts";
import { unpackedPackages } from "../toolchain/packages.ts";
import { Installation } from "./routers/installation.ts";

export const HOME_ROUTER_KINDS = ["radvd", "dnsmasq"] as const;
export type HomeRouterKind = (typeof HOME_ROUTER_KINDS)[number];

const PACKAGES = ["radvd", "dnsmasq-base"];
/** The lifetimes of a router's own addresses, which dnsmasq advertises. They match radvd's defaults. */
const LIFETIMES = "valid_lft 86400 preferred_lft 14400";
const ACCEPT_RA = "ipv6/conf/eth0/accept_ra";

/** Returns the address with a suffix such as "::1:53" in a /64 such as "2001:db8:a:1::/64". */
export function addressIn(prefix: string, suffix: string): string {
  return prefix.replace("::/64", suffix);
}

function radvdConfig(prefixes: readonly string[], withdrawn: readonly string[]): string {
  const statements = [
    ...withdrawn.map((prefix) => `prefix ${prefix} { AdvValidLifetime 0; AdvPreferredLifetime 0; };`),
    ...prefixes.map((prefix) => `prefix ${prefix} {};`),
  ];
  return `interface eth0 {\n  AdvSendAdvert on;\n  ${statements.join("\n  ")}\n};\n`;
}

/** dnsmasq advertises the prefixes of the interface's addresses, and deprecates one whose address is removed. */
const DNSMASQ_CONFIG = "port=0\ninterface=eth0\nleasefile-ro\nenable-ra\ndhcp-range=::,constructor:eth0,ra-only\n";

class HomeRouter {
  readonly #number: number;
  readonly #kind: HomeRouterKind;
  readonly #lab: Lab;
  readonly #namespace: string;
  readonly #port: string;
  readonly #installation: Installation;
  #daemon: Spawned | undefined;
  #prefixes: readonly string[] = [];

  /** @param number 1 to 9 */
  constructor(lab: Lab, kind: HomeRouterKind, number: number, tree: string) {
    this.#number = number;
    this.#kind = kind;
    this.#lab = lab;
    this.#namespace = `${labPrefix}r${number}`;
    this.#port = `v-r${number}`;
    this.#installation = new Installation(tree, this.#namespace, (argv) => this.#spawn(argv));
  }

  /** Enters the router's namespace from the switch's, so that the process ends with an interrupted lab. */
  #spawn(argv: readonly string[]): Spawned {
    return this.#lab.spawn("switch", inNamespace(this.#namespace, argv));
  }

  /** Creates the namespace and its link to the switch. */
  async connect(): Promise<void> {
    await runOrThrow(["ip", "netns", "add", this.#namespace]);
    await setSysctls(this.#namespace, { "ipv6/conf/all/forwarding": "1", "ipv6/conf/default/accept_dad": "0" });
    await batch(switchNamespace, [
      `link add ${this.#port} type veth peer name eth0 address 02:be:00:00:02:0${this.#number} netns ${this.#namespace}`,
      `link set ${this.#port} master ${bridgeName} up`,
    ]);
  }

  async #bringUp(): Promise<void> {
    await batch(this.#namespace, ["link set lo up", "link set eth0 up"]);
    const show = ["ip", "-n", this.#namespace, "-6", "addr", "show", "dev", "eth0", "-tentative"];
    await this.#lab.waitUntil("the router's link-local address", async () => (await runOrThrow(show)).includes("fe80"));
  }

  /** Starts or restarts the daemon, which then omits any earlier prefix from its RAs, as after a power cut. */
  async boot(...prefixes: readonly string[]): Promise<void> {
    await this.#kill();
    await this.#bringUp();
    await this.#setAddresses(prefixes);
    const daemon = this.#spawn(this.#configure());
    this.#daemon = daemon;
    await daemon.until(`${this.#kind} to start`, ({ stderr }) => stderr.includes("started"));
  }

  /** Makes the running daemon advertise these prefixes, and its other ones with a preferred lifetime of 0. */
  async renumber(...prefixes: readonly string[]): Promise<void> {
    const withdrawn = this.#prefixes.filter((prefix) => !prefixes.includes(prefix));
    await this.#setAddresses(prefixes);
    if (this.#kind === "dnsmasq") return;
    this.#configure(withdrawn);
    this.#daemon?.signal("SIGHUP");
  }

  /** Takes the router down without a final RA, until the next `boot`. */
  async powerOff(): Promise<void> {
    await this.#kill();
    await batch(this.#namespace, ["link set eth0 down"]);
    // The kernel removes the IPv6 addresses of a link that goes down.
    this.#prefixes = [];
  }

  async remove(): Promise<void> {
    await this.#kill();
    await run(["ip", "-n", switchNamespace, "link", "delete", this.#port]);
    await run(["ip", "netns", "delete", this.#namespace]);
    await this.#installation.remove();
  }

  async #kill(): Promise<void> {
    await this.#daemon?.stop("SIGKILL");
    this.#daemon = undefined;
  }

  async #setAddresses(prefixes: readonly string[]): Promise<void> {
    const own = (prefix: string) => `${addressIn(prefix, `::${this.#number}`)}/64 dev eth0`;
    await batch(this.#namespace, [
      ...this.#prefixes.filter((prefix) => !prefixes.includes(prefix)).map((prefix) => `addr del ${own(prefix)}`),
      ...prefixes
        .filter((prefix) => !this.#prefixes.includes(prefix))
        .map((prefix) => `addr add ${own(prefix)} ${LIFETIMES}`),
    ]);
    this.#prefixes = prefixes;
  }

  /** Writes the configuration file, and returns the daemon's command line. */
  #configure(withdrawn: readonly string[] = []): string[] {
    const installation = this.#installation;
    if (this.#kind === "dnsmasq") {
      const file = installation.write("dnsmasq.conf", DNSMASQ_CONFIG);
      return installation.program("usr/sbin/dnsmasq", "--no-daemon", `--conf-file=${file}`);
    }
    const file = installation.write("radvd.conf", radvdConfig(this.#prefixes, withdrawn));
    const flags = ["--nodaemon", "--logmethod=stderr", `--config=${file}`, `--pidfile=${installation.path("pid")}`];
    return installation.program("usr/sbin/radvd", ...flags);
  }
}

export class HomeNetwork {
  readonly #lab: Lab;
  #routers: HomeRouter[] = [];
  /** The nodes' accept_ra before `acceptAdvertisements`, by namespace. */
  readonly #acceptRaBefore = new Map<string, string>();

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  /** Sets accept_ra=2 on the nodes. By default they ignore RAs, because they forward. The clients accept them. */
  async acceptAdvertisements(): Promise<void> {
    for (const { namespace } of this.#lab.nodes) {
      const before = await runOrThrow(inNamespace(namespace, ["cat", `/proc/sys/net/${ACCEPT_RA}`]));
      if (!this.#acceptRaBefore.has(namespace)) this.#acceptRaBefore.set(namespace, before.trim());
      await setSysctls(namespace, { [ACCEPT_RA]: "2" });
    }
  }

  /** Connects a router that advertises these /64 prefixes. */
  async addRouter(kind: HomeRouterKind, ...prefixes: readonly string[]): Promise<HomeRouter> {
    const tree = await unpackedPackages("home-routers", PACKAGES);
    const router = new HomeRouter(this.#lab, kind, this.#routers.length + 1, tree);
    this.#routers.push(router);
    await router.connect();
    await router.boot(...prefixes);
    return router;
  }

  /** Waits until every node has finished duplicate address detection for an address in the prefix. */
  async untilNodesHaveAddressIn(prefix: string): Promise<void> {
    for (const { name, namespace } of this.#lab.nodes) {
      const show = ["ip", "-n", namespace, "-6", "-oneline", "addr", "show", "dev", "eth0", "to", prefix, "-tentative"];
      await this.#lab.waitUntil(`${name} to have an address in ${prefix}`, async () => (await runOrThrow(show)) !== "");
    }
  }

  /** Removes the routers, and restores the hosts' sysctls, addresses and routes. The network can then be used again. */
  async reset(): Promise<void> {
    for (const router of this.#routers) await router.remove();
    this.#routers = [];
    for (const [namespace, value] of this.#acceptRaBefore) await setSysctls(namespace, { [ACCEPT_RA]: value });
    this.#acceptRaBefore.clear();
    const { controlPlane, nodes, clients } = this.#lab;
    await Promise.all([controlPlane, ...nodes, ...clients].map(({ namespace }) => removeAutoconfiguration(namespace)));
  }
}

interface Route {
  readonly dst: string;
  readonly gateway?: string;
  readonly expires?: number;
}

/** Removes the addresses and routes that came from RAs. Only those have a lifetime. */
async function removeAutoconfiguration(namespace: string): Promise<void> {
  const ip = ["ip", "-n", namespace, "-6"];
  await runOrThrow([...ip, "addr", "flush", "dev", "eth0", "scope", "global", "dynamic"]);
  const routes = JSON.parse(await runOrThrow([...ip, "-json", "route", "show", "dev", "eth0"])) as Route[];
  for (const { dst, gateway } of routes.filter(({ expires }) => expires !== undefined))
    await runOrThrow([
      ...ip,
      "route",
      "delete",
      dst,
      ...(gateway === undefined ? [] : ["via", gateway]),
      "dev",
      "eth0",
    ]);
}
