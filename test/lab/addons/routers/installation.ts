/** What the four routers have in common: unpacked programs, a private directory, and daemons in a network namespace. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { inNamespace, runOrThrow, waitUntil } from "../../host/run.ts";
import type { Spawned } from "../../network/spawned.ts";
import { loaderCommand } from "../../toolchain/debian-release.ts";
import { libraryPath } from "../../toolchain/packages.ts";

/** Sorted next hops by prefix. A host route has no prefix length. */
export type NextHopsByPrefix = Record<string, string[]>;

/** A router that accepts both IP families from its neighbours, and otherwise has its default settings. */
export interface Peering {
  readonly asn: number;
  readonly routerId: string;
  /** The nodes' addresses. */
  readonly neighbours: readonly string[];
  /** The nodes' AS number. */
  readonly localAsn: number;
  readonly password?: string;
  readonly isMultihop?: true;
}

export interface RouterDriver {
  /** Matches the log once for each established session that has ended. */
  readonly sessionDrop: RegExp;
  /** @param statements Added to each neighbour. */
  config(peering: Peering, statements: readonly string[]): string;
  start(installation: Installation, config: string): Promise<void>;
  /** The command line that gives a command to the router's client. */
  client(installation: Installation, text: string): string[];
  routes(installation: Installation): Promise<NextHopsByPrefix>;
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

export class Installation {
  readonly directory = mkdtempSync(join(tmpdir(), "berth-router-"));
  readonly tree: string;
  readonly #namespace: string;
  readonly #spawn: (argv: readonly string[]) => Spawned;
  readonly #daemons: Spawned[] = [];

  constructor(tree: string, namespace: string, spawn: (argv: readonly string[]) => Spawned) {
    this.tree = tree;
    this.#namespace = namespace;
    this.#spawn = spawn;
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  /** Returns the file's path. */
  write(name: string, text: string): string {
    writeFileSync(this.path(name), text);
    return this.path(name);
  }

  /** The command line for a program of the packages. Debian 13 has moved those in bin/ and sbin/ below usr/. */
  program(path: string, ...args: readonly string[]): string[] {
    const libraries = libraryPath(this.tree)
      .split(delimiter)
      .flatMap((directory) => [directory, join(directory, "frr")]);
    const file = existsSync(join(this.tree, path)) ? join(this.tree, path) : join(this.tree, "usr", path);
    return [...loaderCommand(this.tree, libraries), file, ...args];
  }

  /** Runs a command line in a private mount namespace, after a script in which $0 is the router's directory. */
  withMounts(script: string, argv: readonly string[]): string[] {
    return ["unshare", "--mount", "sh", "-ec", `${script}; exec "$@"`, this.directory, ...argv];
  }

  /** Resolves once the daemon listens on its control socket in the directory. */
  async startDaemon(argv: readonly string[], socket: string): Promise<void> {
    const daemon = this.#spawn(argv);
    this.#daemons.push(daemon);
    await daemon.until(`the router's socket ${socket}`, () => existsSync(this.path(socket)), 30_000);
    // bind() creates the file, but connections are refused until listen().
    const listListeners = inNamespace(this.#namespace, ["ss", "--unix", "--no-header", "state", "listening"]);
    const isListening = async () => (await runOrThrow(listListeners)).includes(this.path(socket));
    await waitUntil(`the router to listen on ${socket}`, isListening, { everyMs: 20 });
  }

  /** The kernel's routes with a routing protocol number. */
  async kernelRoutes(protocol: number): Promise<NextHopsByPrefix> {
    const show = ["-n", this.#namespace, "-json", "route", "show", "proto", String(protocol)];
    const outputs = await Promise.all(["-4", "-6"].map((family) => runOrThrow(["ip", family, ...show])));
    const routes = outputs.flatMap((output) => JSON.parse(output || "[]") as KernelRoute[]);
    const gateways = (route: KernelRoute) =>
      (route.nexthops ?? [route]).flatMap(({ gateway, via }) => gateway ?? via?.host ?? []).sort();
    return Object.fromEntries(routes.map((route) => [route.dst, gateways(route)]));
  }

  get log(): string {
    return this.#daemons.flatMap(({ lines, stderr }) => [...lines, stderr]).join("\n");
  }

  async remove(): Promise<void> {
    for (const daemon of this.#daemons.toReversed()) await daemon.stop();
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/** Groups the paths of a BGP table. Each is a prefix with its length, and a next hop. */
export function groupPaths(paths: readonly (readonly [string, string])[]): NextHopsByPrefix {
  const routes: NextHopsByPrefix = {};
  for (const [prefix, nextHop] of paths) {
    const key = prefix.replace(prefix.includes(":") ? /\/128$/ : /\/32$/, "");
    routes[key] = [...(routes[key] ?? []), nextHop].sort();
  }
  return routes;
}
