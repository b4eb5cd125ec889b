/** FRR. A command is one of vtysh, or several on a line each. */
import { isIP } from "node:net";
import { runOrThrow, shellQuote, waitUntil } from "../../host/run.ts";
import type { Installation, RouterDriver } from "./installation.ts";

/** FRR insists on the group frrvty, and writes below /run and /var/tmp. FRR 10 also creates /var/lib/frr. */
const MOUNTS = [
  'mount -n --bind "$0/group" /etc/group',
  ...["/run", "/var/tmp", "/var/lib"].map((path) => `mount -n -t tmpfs tmpfs ${path}`),
].join("; ");
const KERNEL_PROTOCOL = 186;
/**
 * In start order, with their own flags. By default, zebra changes an IPv6 route's next hops by deleting the route and
 * adding it again, and the router drops the packets that arrive in between.
 */
const DAEMONS = [
  ["zebra", ["--v6-rr-semantics"]],
  ["bfdd", []],
  ["bgpd", []],
] as const;

function program(installation: Installation, path: string, ...args: readonly string[]): string[] {
  // The libyang of FRR 10.7 reads its modules from /usr/share/yang.
  const mounts = `${MOUNTS}; mount -n --bind ${shellQuote(installation.tree)}/usr/share /usr/share`;
  return installation.withMounts(mounts, installation.program(path, "--vty_socket", installation.directory, ...args));
}

function vtysh(installation: Installation, ...args: readonly string[]): string[] {
  return program(installation, "usr/bin/vtysh", "--config_dir", installation.directory, ...args);
}

interface Neighbour {
  readonly bgpState: string;
  readonly peerBfdInfo?: object;
  readonly nextStartTimerDueInMsecs?: number;
}

/** FRR 10.3 does not start a neighbour with BFD until the BFD session is up. */
function isWaitingForBfd({ peerBfdInfo, nextStartTimerDueInMsecs }: Neighbour): boolean {
  return peerBfdInfo !== undefined && nextStartTimerDueInMsecs === undefined;
}

/**
 * FRR 8.4 starts its neighbours a second after it is configured, and can end a session that opens at that moment. A
 * neighbour that is named by its interface stays idle until the node sends a router advertisement.
 */
async function hasStartedNeighbours(installation: Installation): Promise<boolean> {
  const output = await runOrThrow(vtysh(installation, "-c", "show bgp neighbors json"));
  const neighbours = JSON.parse(output) as Record<string, Neighbour>;
  return Object.entries(neighbours).every(
    ([name, neighbour]) => isIP(name) === 0 || neighbour.bgpState !== "Idle" || isWaitingForBfd(neighbour),
  );
}

export const frr: RouterDriver = {
  sessionDrop: /%ADJCHANGE: neighbor .* Down/g,

  config({ asn, routerId, neighbours, localAsn, password, isMultihop }, statements) {
    const forEach = (...lines: readonly string[]) =>
      neighbours.flatMap((neighbour) => lines.map((line) => `neighbor ${neighbour} ${line}`)).join("\n ");
    const options = [...(password ? [`password ${password}`] : []), ...(isMultihop ? ["ebgp-multihop 2"] : [])];
    return `
router bgp ${asn}
 bgp router-id ${routerId}
 no bgp ebgp-requires-policy
 ${forEach(`remote-as ${localAsn}`, ...statements, ...options)}
 address-family ipv6 unicast
 ${forEach("activate")}
`;
  },

  async start(installation, config) {
    installation.write("group", "root:x:0:\nfrrvty:x:0:root\n");
    installation.write("vtysh.conf", "username root nopassword\n");
    const flags = ["-u", "root", "-g", "root", "-P", "0", "-f", "/dev/null", "--log", "stdout"];
    for (const [name, daemonFlags] of DAEMONS) {
      const files = ["-i", installation.path(`${name}.pid`), "-z", installation.path("zserv.api")];
      const argv = program(installation, `usr/lib/frr/${name}`, ...flags, ...daemonFlags, ...files);
      await installation.startDaemon(argv, `${name}.vty`);
    }
    await runOrThrow(vtysh(installation, "-f", installation.write("frr.conf", config)));
    await runOrThrow(vtysh(installation, "-c", "configure\nrouter bgp\nbgp log-neighbor-changes"));
    await waitUntil("FRR to start its neighbours", () => hasStartedNeighbours(installation), { everyMs: 300 });
  },

  client: (installation, text) => vtysh(installation, "-c", text),
  routes: (installation) => installation.kernelRoutes(KERNEL_PROTOCOL),
};
