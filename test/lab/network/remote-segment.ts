/**
 * A segment behind routers (10.97.0.0/24, fd97::/64), with one client that spreads its connections across them by ECMP.
 * Existing hosts act as the routers. One must be the control plane, because the nodes reply through their default
 * gateway.
 */
import { run, runOrThrow } from "../host/run.ts";
import { type LabHost, prefix } from "../plan.ts";
import { batch, setSysctls } from "./network.ts";

export const remoteNamespace = `${prefix}remote`;
export const remoteClient = { ipv4: "10.97.0.200", ipv6: "fd97::200" } as const;
/** The hosts on which FRR and BIRD run. */
export const ROUTER_HOSTS = { frr: "cp", bird: "c2" } as const;
const device = "remote0";

/** With hash policy 1, ECMP includes the ports, so that one client's connections use all next hops. */
function routingSettings(value: "0" | "1"): Record<string, string> {
  const keys = ["ipv4/ip_forward", "ipv6/conf/all/forwarding"];
  const policies = ["ipv4", "ipv6"].map((family) => `${family}/fib_multipath_hash_policy`);
  return Object.fromEntries([...keys, ...policies].map((key) => [key, value]));
}

function remoteAddressesOf({ ipv4, ipv6 }: LabHost): { readonly ipv4: string; readonly ipv6: string } {
  return { ipv4: ipv4.replace(/^10\.99\./, "10.97."), ipv6: ipv6.replace(/^fd99:/, "fd97:") };
}

function addressLines({ ipv4, ipv6 }: { readonly ipv4: string; readonly ipv6: string }): string[] {
  return [`addr add ${ipv4}/24 dev ${device}`, `addr add ${ipv6}/64 dev ${device} nodad`, `link set ${device} up`];
}

/** Creates the client and its links, and makes the routers forward. Throws BerthError "os" if the segment exists. */
export async function createRemoteSegment(routers: readonly LabHost[]): Promise<void> {
  await runOrThrow(["ip", "netns", "add", remoteNamespace]);
  await setSysctls(remoteNamespace, routingSettings("1"));
  const nextHops = (family: "ipv4" | "ipv6") =>
    routers.map((router) => `nexthop via ${remoteAddressesOf(router)[family]}`).join(" ");
  await batch(remoteNamespace, [
    `link add ${device} type bridge`,
    ...routers.flatMap(({ port, namespace }) => [
      `link add ${port} type veth peer name ${device} netns ${namespace}`,
      `link set ${port} master ${device} up`,
    ]),
    ...addressLines(remoteClient),
    `route add 0.0.0.0/0 ${nextHops("ipv4")}`,
    `route add ::/0 ${nextHops("ipv6")}`,
  ]);
  for (const router of routers) {
    await setSysctls(router.namespace, routingSettings("1"));
    await batch(router.namespace, addressLines(remoteAddressesOf(router)));
  }
}

/** Removes the segment, if it exists, and turns the routers back into hosts. */
export async function removeRemoteSegment(routers: readonly LabHost[]): Promise<void> {
  for (const { namespace } of routers) {
    await run(["ip", "-n", namespace, "link", "delete", device]);
    await setSysctls(namespace, routingSettings("0"));
  }
  await run(["ip", "netns", "delete", remoteNamespace]);
}
