/** Debian's FRR, BIRD, GoBGP and OpenBGPD as BGP routers in a network namespace. They need root, but not the lab. */
import { envChoice } from "../host/env-choice.ts";
import { inNamespace, runOrThrow } from "../host/run.ts";
import { Spawned } from "../network/spawned.ts";
import { releasePackages } from "../toolchain/debian-release.ts";
import { unpackedPackages } from "../toolchain/packages.ts";
import { bird } from "./routers/bird.ts";
import { frr } from "./routers/frr.ts";
import { gobgp } from "./routers/gobgp.ts";
import { Installation, type NextHopsByPrefix, type Peering } from "./routers/installation.ts";
import { openbgpd } from "./routers/openbgpd.ts";

export const ROUTER_KINDS = ["frr", "bird", "gobgp", "openbgpd"] as const;
export type RouterKind = (typeof ROUTER_KINDS)[number];
/** The routers that have BFD, and forward by ECMP. */
export type ForwardingRouterKind = "frr" | "bird";

/** The Debian releases with FRR 8.4, 10.3 and the newest version. */
export const FRR_RELEASES = ["bookworm", "trixie", "sid"] as const;
export type FrrRelease = (typeof FRR_RELEASES)[number];

const PACKAGES = ["frr", "bird2", "gobgpd", "openbgpd"];
const DRIVERS = { frr, bird, gobgp, openbgpd } as const;

/** A peering, and for each router further statements for every neighbour, in its own syntax. */
export type RouterPeering = Peering & { readonly [kind in RouterKind]?: readonly string[] };

export function routerConfig(kind: RouterKind, peering: RouterPeering): string {
  return DRIVERS[kind].config(peering, peering[kind] ?? []);
}

/** Downloads a router once, and returns the root of its files. Without a release, it is the machine's own version. */
export function routerPrograms(
  kind: RouterKind,
  frrRelease = envChoice("BERTH_LAB_FRR", FRR_RELEASES),
): Promise<string> {
  if (kind === "frr" && frrRelease !== undefined) return releasePackages(frrRelease, ["frr"]);
  return unpackedPackages("routers", PACKAGES);
}

interface RouterOptions {
  readonly kind: RouterKind;
  /** Overrides BERTH_LAB_FRR. */
  readonly frrRelease?: FrrRelease | undefined;
  /** The name of an existing network namespace. */
  readonly namespace: string;
  /** The text of the router's configuration file. */
  readonly config: string;
  /** Starts a daemon in the namespace. Pass the lab's `spawn`, so that the router ends with an interrupted lab. */
  readonly spawn?: (argv: readonly string[]) => Spawned;
}

export class Router {
  readonly kind: RouterKind;
  readonly #installation: Installation;

  private constructor(kind: RouterKind, installation: Installation) {
    this.kind = kind;
    this.#installation = installation;
  }

  /** Resolves once the router has loaded its configuration. Throws BerthError "os" if it rejects it. */
  static async start(options: RouterOptions): Promise<Router> {
    const { kind, namespace, config, spawn = (argv) => new Spawned(inNamespace(namespace, argv)) } = options;
    const installation = new Installation(await routerPrograms(kind, options.frrRelease), namespace, spawn);
    try {
      await DRIVERS[kind].start(installation, config);
    } catch (thrown) {
      await installation.remove();
      throw thrown;
    }
    return new Router(kind, installation);
  }

  /** Runs a command of the router's command line client, and returns its output. */
  command(text: string): Promise<string> {
    return runOrThrow(this.commandLine(text));
  }

  /** For a command that keeps running. */
  commandLine(text: string): string[] {
    return DRIVERS[this.kind].client(this.#installation, text);
  }

  /** The routes that FRR or BIRD has put into the kernel, or all paths in the table of GoBGP or OpenBGPD. */
  routes(): Promise<NextHopsByPrefix> {
    return DRIVERS[this.kind].routes(this.#installation);
  }

  /** The sorted next hops of an address's host route. Empty if there is none. */
  async nextHops(address: string): Promise<string[]> {
    return (await this.routes())[address] ?? [];
  }

  /** What the daemons have logged so far. */
  get log(): string {
    return this.#installation.log;
  }

  /** How many established sessions have ended since the router started, including by graceful restart. */
  get sessionDrops(): number {
    return this.log.match(DRIVERS[this.kind].sessionDrop)?.length ?? 0;
  }

  /** Stops the daemons, which remove their routes from the kernel. */
  stop(): Promise<void> {
    return this.#installation.remove();
  }
}
