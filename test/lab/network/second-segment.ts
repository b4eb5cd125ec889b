/**
 * A second L2 segment for the tests that need one: a bridge in the switch's namespace, linked to eth1 of every node and
 * client. The nodes' own addresses stay on eth0.
 *
 * It is added and removed while the cluster runs. A node that is reachable on a second segment does not count as failed
 * when its first cable is pulled, so a permanent one would change what all other tests measure.
 */

import { run, runOrThrow } from "../host/run.ts";
import type { LabHost } from "../plan.ts";
import { switchNamespace } from "../plan.ts";
import { batch } from "./network.ts";

export const secondDevice = "eth1";
const secondBridge = "br1";

/** A host's interface on the second segment. */
interface SecondInterface {
  readonly port: string;
  readonly ipv4: string;
  readonly ipv6: string;
  readonly mac: string;
}

/** Uses the host numbers of the first segment in separate subnets (10.98.0.0/24, fd98::/64). */
export function secondInterfaceOf({ name, ipv4, ipv6, mac }: LabHost): SecondInterface {
  return {
    port: `w-${name}`,
    ipv4: ipv4.replace(/^10\.99\./, "10.98."),
    ipv6: ipv6.replace(/^fd99:/, "fd98:"),
    mac: mac.replace(/^02:be:00:/, "02:be:01:"),
  };
}

/** Creates the bridge and the links. Throws BerthError "os" if they already exist. */
export async function createSecondSegment(hosts: readonly LabHost[]): Promise<void> {
  await batch(switchNamespace, [`link add ${secondBridge} type bridge`, `link set ${secondBridge} up`]);
  const cables = hosts.map((host) => {
    const { port, mac } = secondInterfaceOf(host);
    const own = `link add ${secondDevice} address ${mac} netns ${host.namespace} type veth`;
    return `${own} peer name ${port} netns ${switchNamespace}\n`;
  });
  await runOrThrow(["ip", "-batch", "-"], { input: cables.join("") });
  const ports = hosts.map((host) => `link set ${secondInterfaceOf(host).port} master ${secondBridge} up`);
  await batch(switchNamespace, ports);
  for (const host of hosts) {
    const { ipv4, ipv6 } = secondInterfaceOf(host);
    await batch(host.namespace, [
      `addr add ${ipv4}/24 brd + dev ${secondDevice}`,
      `addr add ${ipv6}/64 dev ${secondDevice} nodad`,
      `link set ${secondDevice} up`,
    ]);
  }
}

/** Removes the segment, if it exists, and the hosts' routes through it. */
export async function removeSecondSegment(hosts: readonly LabHost[]): Promise<void> {
  for (const { namespace } of hosts) await run(["ip", "-n", namespace, "link", "delete", secondDevice]);
  await run(["ip", "-n", switchNamespace, "link", "delete", secondBridge]);
}
