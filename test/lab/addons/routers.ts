/** Debian's FRR and BIRD 2 as BGP routers in a network namespace. They need root, but not the lab's cluster. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { inNamespace, runOrThrow } from "../host/run.ts";
import { Spawned } from "../network/spawned.ts";
import { libraryPath, unpackedPackages } from "../toolchain/packages.ts";

export type RouterKind = "frr" | "bird";

export interface RouterOptions {
  readonly kind: RouterKind;
  /** The name of an existing network namespace. */
  readonly namespace: string;
  /** The text of frr.conf or bird.conf. */
  readonly config: string;
  /** Starts a daemon in the namespace. Pass the lab's `spawn`, so that the router ends with an interrupted lab. */
  readonly spawn?: (argv: readonly string[]) => Spawned;
}

interface KernelNextHop {
  readonly gateway?: string;
  /** Replaces `gateway` in an IPv4 route with an IPv6 next hop. */
  readonly via?: { readonly host: string };
}

interface KernelRoute extends KernelNextHop {
  readonly dst: string;
  readonly nexthops?: readonly KernelNextHop[];
}

/** The routing protocol numbers with which zebra and BIRD mark their routes in the kernel. */
const KERNEL_PROTOCOL = { frr: "186", bird: "12" } as const;
const SESSION_DROP = { frr: /%ADJCHANGE: neighbor .* Down/g, bird: /: BGP session closed/g } as const;

/**
 * FRR insists on the group frrvty and writes below /run and /var/tmp. It gets all three in a private mount namespace.
 * $0 is the router's directory.
 */
const FRR_MOUNTS =
  'mount -n --bind "$0/group" /etc/group; mount -n -t tmpfs tmpfs /run; mount -n -t tmpfs tmpfs /var/tmp';

export class Router {
  readonly kind: RouterKind;
  readonly #options: RouterOptions;
  readonly #tree: string;
  readonly #directory = mkdtempSync(join(tmpdir(), "berth-router-"));
  readonly #daemons: Spawned[] = [];

  private constructor(options: RouterOptions, tree: string) {
    this.kind = options.kind;
    this.#options = options;
    this.#tree = tree;
  }

  /** Resolves once the router has loaded its configuration. Throws BerthError "os" if it rejects it. */
  static async start(options: RouterOptions): Promise<Router> {
    const router = new Router(options, await unpackedPackages("routers", ["frr", "bird2"]));
    try {
      await (options.kind === "frr" ? router.#startFrr() : router.#startBird());
    } catch (thrown) {
      await router.stop();
      throw thrown;
    }
    return router;
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }

  #program(path: string, ...args: readonly string[]): string[] {
    const libraries = libraryPath(this.#tree)
      .split(delimiter)
      .flatMap((directory) => [directory, join(directory, "frr")]);
    return ["env", `LD_LIBRARY_PATH=${libraries.join(delimiter)}`, join(this.#tree, path), ...args];
  }

  #frrProgram(path: string, ...args: readonly string[]): string[] {
    const isolated = ["unshare", "--mount", "sh", "-ec", `${FRR_MOUNTS}; exec "$@"`, this.#directory];
    return [...isolated, ...this.#program(path, "--vty_socket", this.#directory, ...args)];
  }

  async #startDaemon(argv: readonly string[], socket: string): Promise<void> {
    const { namespace, spawn = (command) => new Spawned(inNamespace(namespace, command)) } = this.#options;
    const daemon = spawn(argv);
    this.#daemons.push(daemon);
    await daemon.until(`the router's socket ${socket}`, () => existsSync(this.#path(socket)), 30_000);
  }

  async #startFrr(): Promise<void> {
    writeFileSync(this.#path("group"), "root:x:0:\nfrrvty:x:0:root\n");
    writeFileSync(this.#path("vtysh.conf"), "username root nopassword\n");
    writeFileSync(this.#path("frr.conf"), this.#options.config);
    const flags = ["-u", "root", "-g", "root", "-P", "0", "-f", "/dev/null", "--log", "stdout"];
    for (const name of ["zebra", "bfdd", "bgpd"]) {
      const files = ["-i", this.#path(`${name}.pid`), "-z", this.#path("zserv.api")];
      await this.#startDaemon(this.#frrProgram(`usr/lib/frr/${name}`, ...flags, ...files), `${name}.vty`);
    }
    await this.#vtysh("-f", this.#path("frr.conf"));
    await this.command("configure\nrouter bgp\nbgp log-neighbor-changes");
  }

  async #startBird(): Promise<void> {
    writeFileSync(this.#path("bird.conf"), `log stderr all;\ndebug protocols { events };\n${this.#options.config}`);
    const flags = ["-f", "-c", this.#path("bird.conf"), "-s", this.#path("bird.ctl")];
    await runOrThrow(this.#program("usr/sbin/bird", "-p", ...flags));
    await this.#startDaemon(this.#program("usr/sbin/bird", ...flags), "bird.ctl");
    await this.command("show status");
  }

  #vtysh(...args: readonly string[]): Promise<string> {
    return runOrThrow(this.#frrProgram("usr/bin/vtysh", "--config_dir", this.#directory, ...args));
  }

  /** Runs a command of vtysh (several, one on each line) or of birdc, and returns its output. */
  command(text: string): Promise<string> {
    if (this.kind === "frr") return this.#vtysh("-c", text);
    return runOrThrow(this.#program("usr/sbin/birdcl", "-s", this.#path("bird.ctl"), text));
  }

  /** The routes that the router has put into the kernel, with their sorted next hops. A host route has no "/32". */
  async routes(): Promise<Record<string, string[]>> {
    const show = ["-n", this.#options.namespace, "-json", "route", "show", "proto", KERNEL_PROTOCOL[this.kind]];
    const outputs = await Promise.all(["-4", "-6"].map((family) => runOrThrow(["ip", family, ...show])));
    const routes = outputs.flatMap((output) => JSON.parse(output || "[]") as KernelRoute[]);
    const gateways = (route: KernelRoute) =>
      (route.nexthops ?? [route]).flatMap(({ gateway, via }) => gateway ?? via?.host ?? []).sort();
    return Object.fromEntries(routes.map((route) => [route.dst, gateways(route)]));
  }

  /** The sorted next hops of an address's host route in the kernel. Empty if there is none. */
  async nextHops(address: string): Promise<string[]> {
    return (await this.routes())[address] ?? [];
  }

  /** What the daemons have logged so far. */
  get log(): string {
    return this.#daemons.flatMap(({ lines, stderr }) => [...lines, stderr]).join("\n");
  }

  /** How many established sessions have ended since the router started, including by graceful restart. */
  get sessionDrops(): number {
    return this.log.match(SESSION_DROP[this.kind])?.length ?? 0;
  }

  /** Stops the daemons, which remove their routes from the kernel. */
  async stop(): Promise<void> {
    for (const daemon of this.#daemons.toReversed()) await daemon.stop();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
