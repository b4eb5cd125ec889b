/**
 * Turns the lab's segment into a home network, in which Debian's radvd or dnsmasq sends router advertisements (RAs) and
 * the hosts configure themselves by SLAAC. Each router has its own namespace on the switch. Both programs keep their
 * default intervals. DHCP servers join in the same way.
 */
import { inNamespace, runOrThrow } from "../host/run.ts";
import type { Lab } from "../lab.ts";
import { batch, setSysctls } from "../network/network.ts";
import { unpackedPackages } from "../toolchain/packages.ts";
import { DhcpServer, type DhcpServerKind, type DhcpSettings, dhcpPrograms } from "./dhcp-server.ts";
import { RouterHost } from "./router-host.ts";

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

function radvdConfig(prefixes: readonly string[], withdrawn: readonly string[], isManaged: boolean): string {
  const autonomous = `AdvAutonomous ${isManaged ? "off" : "on"};`;
  const statements = [
    ...withdrawn.map((prefix) => `prefix ${prefix} { ${autonomous} AdvValidLifetime 0; AdvPreferredLifetime 0; };`),
    ...prefixes.map((prefix) => `prefix ${prefix} { ${autonomous} };`),
  ];
  return `interface eth0 {\n  AdvSendAdvert on;\n  ${statements.join("\n  ")}\n};\n`;
}

/** dnsmasq advertises the prefixes of the interface's addresses, and deprecates one whose address is removed. */
const DNSMASQ_CONFIG = "port=0\ninterface=eth0\nleasefile-ro\nenable-ra\ndhcp-range=::,constructor:eth0,ra-only\n";

class HomeRouter {
  readonly #kind: HomeRouterKind;
  readonly #host: RouterHost;
  readonly #isManaged: boolean;
  #prefixes: readonly string[] = [];

  constructor(kind: HomeRouterKind, host: RouterHost, isManaged = false) {
    this.#isManaged = isManaged;
    this.#kind = kind;
    this.#host = host;
  }

  /** Starts or restarts the daemon, which then omits any earlier prefix from its RAs, as after a power cut. */
  async boot(...prefixes: readonly string[]): Promise<void> {
    await this.#host.killDaemon();
    await this.#host.bringUp();
    await this.#setAddresses(prefixes);
    const daemon = this.#host.startDaemon(this.#configure());
    await daemon.until(`${this.#kind} to start`, ({ stderr }) => stderr.includes("started"));
  }

  /** Makes the running daemon advertise these prefixes, and its other ones with a preferred lifetime of 0. */
  async renumber(...prefixes: readonly string[]): Promise<void> {
    const withdrawn = this.#prefixes.filter((prefix) => !prefixes.includes(prefix));
    await this.#setAddresses(prefixes);
    if (this.#kind === "dnsmasq") return;
    this.#configure(withdrawn);
    this.#host.signalDaemon("SIGHUP");
  }

  /** Takes the router down without a final RA, until the next `boot`. */
  async powerOff(): Promise<void> {
    await this.#host.killDaemon();
    await batch(this.#host.namespace, ["link set eth0 down"]);
    // The kernel removes the IPv6 addresses of a link that goes down.
    this.#prefixes = [];
  }

  async #setAddresses(prefixes: readonly string[]): Promise<void> {
    const own = (prefix: string) => `${addressIn(prefix, `::${this.#host.number}`)}/64 dev eth0`;
    await batch(this.#host.namespace, [
      ...this.#prefixes.filter((prefix) => !prefixes.includes(prefix)).map((prefix) => `addr del ${own(prefix)}`),
      ...prefixes
        .filter((prefix) => !this.#prefixes.includes(prefix))
        .map((prefix) => `addr add ${own(prefix)} ${LIFETIMES}`),
    ]);
    this.#prefixes = prefixes;
  }

  /** Writes the configuration file, and returns the daemon's command line. */
  #configure(withdrawn: readonly string[] = []): string[] {
    const { installation } = this.#host;
    if (this.#kind === "dnsmasq") {
      const file = installation.write("dnsmasq.conf", DNSMASQ_CONFIG);
      return installation.program("usr/sbin/dnsmasq", "--no-daemon", `--conf-file=${file}`);
    }
    const file = installation.write("radvd.conf", radvdConfig(this.#prefixes, withdrawn, this.#isManaged));
    const flags = ["--nodaemon", "--logmethod=stderr", `--config=${file}`, `--pidfile=${installation.path("pid")}`];
    return installation.program("usr/sbin/radvd", ...flags);
  }
}

export class HomeNetwork {
  readonly #lab: Lab;
  #hosts: RouterHost[] = [];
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

  async #addHost(tree: string): Promise<RouterHost> {
    const host = new RouterHost(this.#lab, this.#hosts.length + 1, tree);
    this.#hosts.push(host);
    await host.connect();
    return host;
  }

  /** Connects a router that advertises these /64 prefixes. */
  async addRouter(kind: HomeRouterKind, ...prefixes: readonly string[]): Promise<HomeRouter> {
    const router = new HomeRouter(kind, await this.#addHost(await unpackedPackages("home-routers", PACKAGES)));
    await router.boot(...prefixes);
    return router;
  }

  /** Connects a radvd that advertises these prefixes as on-link, but without the autonomous flag that allows SLAAC. */
  async addManagedRouter(...prefixes: readonly string[]): Promise<HomeRouter> {
    const router = new HomeRouter("radvd", await this.#addHost(await unpackedPackages("home-routers", PACKAGES)), true);
    await router.boot(...prefixes);
    return router;
  }

  /** Gives each node a /128 in the prefix, as a DHCPv6 client does. */
  async addHostAddresses(prefix: string): Promise<void> {
    for (const [index, { namespace }] of this.#lab.nodes.entries()) {
      const address = addressIn(prefix, `::d:${index + 1}`);
      await batch(namespace, [`addr add ${address}/128 dev eth0 noprefixroute ${LIFETIMES}`]);
    }
  }

  async addDhcpServer(kind: DhcpServerKind, settings?: Partial<DhcpSettings>): Promise<DhcpServer> {
    const server = new DhcpServer(kind, await this.#addHost(await dhcpPrograms()));
    await server.start(settings);
    return server;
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
    for (const host of this.#hosts) await host.remove();
    this.#hosts = [];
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
