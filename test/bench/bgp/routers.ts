/** The benchmarks' routers: FRR on the nodes' default gateway and BIRD on c2, with the client "remote" behind both. */
import { type ForwardingRouterKind, Router, type RouterKind } from "../../lab/addons/routers.ts";
import type { Lab } from "../../lab/lab.ts";
import { createRemoteSegment, ROUTER_HOSTS } from "../../lab/network/remote-segment.ts";
import type { Spawned } from "../../lab/network/spawned.ts";
import { createOpenbgpdParser, parseGobgpChanges, parseRouteChange, type RouteChange } from "./route-changes.ts";

export const ROUTER_ASN = 64500;
export const NODE_ASN = 64512;

/**
 * The routers offer BFD at 100 ms, so that the BGPPeer alone decides whether and how fast BFD runs. That needs a listen
 * range, because FRR 10.3 refuses a named neighbour until BFD is up. With FRR 10.7, the range defeats graceful restart.
 */
export const ROUTER_CONFIGS = {
  frr: `
log timestamp precision 3
bfd
 profile fast
  receive-interval 100
  transmit-interval 100
router bgp ${ROUTER_ASN}
 no bgp ebgp-requires-policy
 neighbor nodes peer-group
 neighbor nodes remote-as ${NODE_ASN}
 neighbor nodes bfd profile fast
 bgp listen range 10.99.0.0/24 peer-group nodes
 address-family ipv6 unicast
  neighbor nodes activate
`,
  bird: `
protocol device {}
protocol kernel { merge paths; ipv4 { export all; }; }
protocol kernel { merge paths; ipv6 { export all; }; }
protocol bfd { interface "*" { interval 100 ms; multiplier 3; }; }
protocol bgp nodes {
  local as ${ROUTER_ASN};
  neighbor range 10.99.0.0/24 as ${NODE_ASN};
  error wait time 1, 10;
  bfd on;
  ipv4 { import all; export none; };
  ipv6 { import all; export none; };
}`,
} as const;

/** A command, and what its output contains once for each session that is up. */
const SESSION_QUERIES = {
  frr: { bgp: ["show bgp neighbors", /BGP state = Established/g], bfd: ["show bfd peers", /Status: up/g] },
  bird: { bgp: ["show protocols", /Established/g], bfd: ["show bfd sessions", / Up /g] },
} as const;

type LineParser = (line: string) => RouteChange | readonly RouteChange[] | undefined;

/** A router, and a record of the changes to its routes: in the kernel, or for GoBGP and OpenBGPD, in the IPv4 table. */
export class MonitoredRouter {
  readonly router: Router;
  readonly #monitor: Spawned;
  readonly #parse: LineParser;
  readonly #changes: RouteChange[] = [];
  #parsedLines = 0;

  constructor(router: Router, monitor: Spawned, parse: LineParser) {
    this.#parse = parse;
    this.router = router;
    this.#monitor = monitor;
  }

  changesSince(startMs: number): readonly RouteChange[] {
    const { lines, stderr } = this.#monitor;
    if (stderr !== "") throw new Error(`the monitor of ${this.router.kind} may have missed route changes: ${stderr}`);
    for (const line of lines.slice(this.#parsedLines)) this.#changes.push(...[this.#parse(line) ?? []].flat());
    this.#parsedLines = lines.length;
    return this.#changes.filter(({ timeMs }) => timeMs >= startMs);
  }

  /** When the last of the addresses had its first matching change since `startMs`; undefined until all have had one. */
  timeOfAll(addresses: readonly string[], startMs: number, matches: (change: RouteChange) => boolean) {
    const pending = new Set(addresses);
    for (const change of this.changesSince(startMs).filter(matches))
      if (pending.delete(change.address) && pending.size === 0) return change.timeMs;
    return undefined;
  }

  /** Only for FRR and BIRD. */
  async sessionsUp(protocol: "bgp" | "bfd"): Promise<number> {
    const [command, pattern] = SESSION_QUERIES[this.router.kind === "frr" ? "frr" : "bird"][protocol];
    return (await this.router.command(command)).match(pattern)?.length ?? 0;
  }

  async stop(): Promise<void> {
    await this.#monitor.stop();
    await this.router.stop();
  }
}

export function createClientSegment(lab: Lab): Promise<void> {
  return createRemoteSegment(Object.values(ROUTER_HOSTS).map((name) => lab.host(name)));
}

/** A command line that puts the time before each line of the output. */
function withTimes(argv: readonly string[], redirection = ""): string[] {
  const addTimes = 'while read -r line; do echo "$EPOCHREALTIME $line"; done';
  return ["bash", "-c", `LC_ALL=C; exec "$@" > >(${addTimes}) ${redirection}`, "-", ...argv];
}

export async function startMonitoredRouter(lab: Lab, kind: RouterKind, host: string, config: string) {
  const spawn = (argv: readonly string[]) => lab.spawn(host, argv);
  const options = { kind, namespace: lab.host(host).namespace, config };
  if (kind === "openbgpd") {
    let daemon!: Spawned;
    const spawnDaemon = (argv: readonly string[]) => {
      daemon = spawn(withTimes(argv, "2>&1"));
      return daemon;
    };
    const router = await Router.start({ ...options, spawn: spawnDaemon });
    return new MonitoredRouter(router, daemon, createOpenbgpdParser());
  }
  const router = await Router.start({ ...options, spawn });
  if (kind === "gobgp") {
    const monitor = spawn(withTimes(router.commandLine("--json monitor global rib --current")));
    return new MonitoredRouter(router, monitor, parseGobgpChanges);
  }
  return new MonitoredRouter(
    router,
    spawn("ip -oneline -tshort -rcvbuf 4194304 monitor route".split(" ")),
    parseRouteChange,
  );
}

export function startRouter(lab: Lab, kind: ForwardingRouterKind): Promise<MonitoredRouter> {
  return startMonitoredRouter(lab, kind, ROUTER_HOSTS[kind], ROUTER_CONFIGS[kind]);
}
