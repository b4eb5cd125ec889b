/** GoBGP, which puts no routes into the kernel. A command is the arguments of gobgp. */
import { runOrThrow, waitFor } from "../../host/run.ts";
import { groupPaths, type Installation, type RouterDriver } from "./installation.ts";

/** A path in gobgp's JSON. The next hop is in NEXT_HOP or in MP_REACH_NLRI. */
interface Path {
  readonly attrs: readonly { readonly nexthop?: string }[];
}

const socketUrl = (installation: Installation) => `unix://${installation.path("gobgp.sock")}`;

export const gobgp: RouterDriver = {
  sessionDrop: /msg="Peer Down"/g,

  // The statements are TOML tables. In iBGP and eBGP alike, a neighbour gets only its own address's family by default.
  config({ asn, routerId, neighbours, localAsn, password, isMultihop }, statements) {
    const family = (name: string) => `
[[neighbors.afi-safis]]
config.afi-safi-name = "${name}-unicast"
mp-graceful-restart.config.enabled = true`;
    const neighbour = (address: string) => `
[[neighbors]]
config = { neighbor-address = "${address}", peer-as = ${localAsn}, auth-password = "${password ?? ""}" }
${isMultihop ? "ebgp-multihop.config = { enabled = true, multihop-ttl = 2 }" : ""}
${statements.join("\n")}${family("ipv4")}${family("ipv6")}`;
    return `global.config = { as = ${asn}, router-id = "${routerId}" }\n${neighbours.map(neighbour).join("")}\n`;
  },

  async start(installation, config) {
    const flags = ["--log-plain", "--pprof-disable", "--api-hosts", socketUrl(installation)];
    const file = installation.write("gobgpd.toml", config);
    await installation.startDaemon(installation.program("usr/bin/gobgpd", ...flags, "-f", file), "gobgp.sock");
    await waitFor("GoBGP to add its neighbours", () => installation.log.includes("Add a peer") || undefined, {
      timeoutMs: 30_000,
      everyMs: 20,
    });
  },

  client: (installation, text) =>
    installation.program("usr/bin/gobgp", "--target", socketUrl(installation), ...text.split(" ")),

  async routes(installation) {
    const tables = await Promise.all(
      ["ipv4", "ipv6"].map((family) => runOrThrow(gobgp.client(installation, `--json global rib -a ${family}`))),
    );
    const entries = tables.flatMap((table) => Object.entries(JSON.parse(table) as Record<string, Path[]>));
    const nextHopOf = ({ attrs }: Path) => attrs.find(({ nexthop }) => nexthop !== undefined)?.nexthop ?? "";
    return groupPaths(entries.flatMap(([prefix, paths]) => paths.map((path) => [prefix, nextHopOf(path)] as const)));
  },
};
