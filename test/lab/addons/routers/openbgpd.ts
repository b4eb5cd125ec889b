/** OpenBGPD, whose Debian build puts no routes into the kernel. A command is the arguments of bgpctl. */
import { runOrThrow } from "../../host/run.ts";
import { groupPaths, type RouterDriver } from "./installation.ts";

/** OpenBGPD insists on the user _openbgpd, and changes its root to that user's home. */
const MOUNTS = 'mount -n --bind "$0/passwd" /etc/passwd; mount -n -t tmpfs tmpfs /run; mkdir /run/openbgpd';
const USERS = "root:x:0:0::/root:/bin/sh\n_openbgpd:x:65534:65534::/run/openbgpd:/bin/false\n";

interface Path {
  readonly prefix: string;
  readonly exit_nexthop: string;
}

export const openbgpd: RouterDriver = {
  sessionDrop: /state change Established -> /g,

  config({ asn, routerId, neighbours, localAsn, password, isMultihop }, statements) {
    const options = [...(password ? [`tcp md5sig password ${password}`] : []), ...(isMultihop ? ["multihop 2"] : [])];
    const lines = [
      `remote-as ${localAsn}`,
      "announce IPv4 unicast",
      "announce IPv6 unicast",
      ...options,
      ...statements,
    ];
    const neighbour = (address: string) => `neighbor ${address} {\n  ${lines.join("\n  ")}\n}\n`;
    return `AS ${asn}\nrouter-id ${routerId}\n${neighbours.map(neighbour).join("")}allow from any\n`;
  },

  async start(installation, config) {
    installation.write("passwd", USERS);
    const file = installation.write("bgpd.conf", `socket "${installation.path("bgpd.sock")}"\nlog updates\n${config}`);
    const argv = installation.withMounts(MOUNTS, installation.program("usr/sbin/bgpd", "-d", "-v", "-f", file));
    await installation.startDaemon(argv, "bgpd.sock");
    await runOrThrow(openbgpd.client(installation, "show summary"));
  },

  client: (installation, text) =>
    installation.program("usr/sbin/bgpctl", "-s", installation.path("bgpd.sock"), ...text.split(" ")),

  async routes(installation) {
    const { rib = [] } = JSON.parse(await runOrThrow(openbgpd.client(installation, "-j show rib"))) as { rib?: Path[] };
    return groupPaths(rib.map((path) => [path.prefix, path.exit_nexthop]));
  },
};
