/**
 * The network of the guest tests. Node n1 is the guest; n2, n3 and the client are namespaces on the host.
 *
 *     guest:  n1 e0, e1 ══ p0, p1 VLAN-aware switch ── untagged ── host: bridge "lan" ──── n2, n3, client
 *                                                   └─ VLAN 7 ──── host: bridge "vlan7" ── n2, n3, client
 *
 * The switch is a namespace in the guest, because the host's kernel may have no VLANs or bonds. The nodes reach the API
 * server over a third bridge, "api", which no test disturbs.
 */

import { inNamespace, runOrThrow } from "../lab/host/run.ts";
import { defaultOptions, planLab } from "../lab/plan.ts";

const HOST_NUMBERS = { n1: 11, n2: 12, n3: 13, client: 50 } as const;
export type Host = keyof typeof HOST_NUMBERS;
export const NATIVE_NODES = ["n2", "n3"] as const;
export const NODES = ["n1", ...NATIVE_NODES] as const;

/** The IPv4 and IPv6 prefix of each segment. A segment's name is also that of its interface on the native hosts. */
const PREFIXES = { lan: ["192.0.2.", "2001:db8:1::"], vlan7: ["198.51.100.", "2001:db8:7::"] } as const;
export type Segment = keyof typeof PREFIXES;
export const SEGMENTS = ["lan", "vlan7"] as const;

const BRIDGES = ["api", ...SEGMENTS];
export const TAPS = BRIDGES.map((bridge) => `tap-${bridge}`);

/** The control plane uses the lab's addresses, so that the lab's code can issue its certificates. */
export const plan = planLab(defaultOptions);

/** The MAC of n1's second NIC. */
export const SECOND_MAC = "02:00:00:00:01:11";

export const macOf = (host: Host): string => `02:00:00:00:00:${HOST_NUMBERS[host]}`;
export const apiAddressOf = (host: Host): string => plan.controlPlane.ipv4.replace(/\d+$/, `${HOST_NUMBERS[host]}`);
/** Named so that `removeNamespaces` of the network tests removes them, and the lab's cleanup does not. */
export const namespaceOf = (host: Host | "core"): string => `berth-nettest-guest_${host}-${process.pid}`;

function addressPair(segment: Segment, number: number): readonly [ipv4: string, ipv6: string] {
  const [ipv4, ipv6] = PREFIXES[segment];
  return [`${ipv4}${number}`, `${ipv6}${number}`];
}

export const addressesOf = (host: Host, segment: Segment) => addressPair(segment, HOST_NUMBERS[host]);
/** The addresses of the segment's LoadBalancer Service. */
export const vipsOf = (segment: Segment) => addressPair(segment, 100);
export const VIPS = SEGMENTS.flatMap(vipsOf);
export const segmentOf = (vip: string): Segment => (vipsOf("lan").includes(vip) ? "lan" : "vlan7");

export function shellOn(host: Exclude<Host, "n1"> | "core", script: string): Promise<string> {
  return runOrThrow(inNamespace(namespaceOf(host), ["sh", "-ec", script]));
}

export function addAddressesScript(host: Host, segment: Segment, device: string = segment): string {
  const [ipv4, ipv6] = addressesOf(host, segment);
  return `ip address replace ${ipv4}/24 dev ${device}; ip address replace ${ipv6}/64 dev ${device} nodad`;
}

export async function createHostNetwork(): Promise<void> {
  const hosts = [...NATIVE_NODES, "client"] as const;
  for (const host of ["core", ...hosts] as const) {
    await runOrThrow(["ip", "netns", "add", namespaceOf(host)]);
    // A new namespace inherits these settings from the host.
    await shellOn(host, "ip link set lo up; sysctl -w net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0");
  }
  for (const bridge of BRIDGES) {
    await shellOn(
      "core",
      `ip link add ${bridge} up type bridge mcast_snooping 0
      ip tuntap add tap-${bridge} mode tap
      ip link set tap-${bridge} master ${bridge} up`,
    );
    for (const host of hosts) {
      const peer = `peer port-${bridge} netns ${namespaceOf(host)}`;
      await shellOn("core", `ip link add ${host}-${bridge} up master ${bridge} type veth ${peer}`);
      // The interface is a bridge because the speaker ignores a veth without an address, as belonging to a pod.
      await shellOn(
        host,
        `ip link add ${bridge} address ${macOf(host)} up type bridge mcast_snooping 0
        ip link set port-${bridge} master ${bridge} up`,
      );
    }
  }
  await shellOn("core", `ip address add ${plan.controlPlane.ipv4}/24 dev api`);
  for (const host of hosts) {
    await shellOn(host, `ip address add ${apiAddressOf(host)}/24 dev api`);
    for (const segment of SEGMENTS) await shellOn(host, addAddressesScript(host, segment));
  }
}

/** Creates the switch in the guest. */
export const SWITCH_SCRIPT = `
  modprobe bonding max_bonds=0
  ip netns add switch
  ip netns exec switch sysctl -w net.ipv6.conf.default.disable_ipv6=1
  ip -n switch link add br0 up type bridge vlan_filtering 1 mcast_snooping 0
  for uplink in eth1 eth2; do
    ip link set $uplink netns switch
    ip -n switch link set $uplink master br0 up
  done
  bridge -n switch vlan delete dev eth2 vid 1
  bridge -n switch vlan add dev eth2 vid 7 pvid untagged`;

/** How n1 is connected to the switch: by one NIC, or by a bond of both in this mode. */
export type Uplink = "single" | "active-backup" | "802.3ad" | "balance-alb";

const trunk = (port: string): string =>
  `ip -n switch link set ${port} master br0 up; bridge -n switch vlan add dev ${port} vid 7`;

function bondCommands(mode: Uplink): string[] {
  const type = `type bond miimon 100 mode ${mode}${mode === "802.3ad" ? " lacp_rate fast" : ""}`;
  const ports = ["p0", "p1"];
  const lag = [`ip -n switch link add lag ${type}`, ...ports.map((port) => `ip -n switch link set ${port} master lag`)];
  return [
    ...(mode === "802.3ad" ? [...lag, trunk("lag")] : ports.map(trunk)),
    `ip link add bond0 ${type}`,
    "ip link set e0 master bond0",
    "ip link set e1 master bond0",
  ];
}

/** Recreates n1's interfaces: the uplink, which is on the segment "lan", and vlan7 on top of it. */
export function uplinkScript(uplink: Uplink): string {
  const device = uplink === "single" ? "e0" : "bond0";
  return [
    "for link in bond0 e0 e1; do ip link delete $link || true; done",
    "ip -n switch link delete lag || true",
    `ip link add e0 address ${macOf("n1")} type veth peer p0 netns switch`,
    `ip link add e1 address ${SECOND_MAC} type veth peer p1 netns switch`,
    ...(uplink === "single" ? [trunk("p0")] : bondCommands(uplink)),
    `ip link set ${device} up`,
    `ip link add vlan7 link ${device} up type vlan id 7`,
    addAddressesScript("n1", "lan", device),
    addAddressesScript("n1", "vlan7"),
  ].join("\n");
}
