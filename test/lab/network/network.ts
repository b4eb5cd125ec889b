import { existsSync, readdirSync } from "node:fs";
import { inNamespace, run, runOrThrow } from "../host/run.ts";
import { bridgeName, hostsOf, type LabHost, type LabPlan, outsideLink, prefix, switchNamespace } from "../plan.ts";

/** A node's sysctls: the defaults of a systemd distribution, plus those that Kubernetes requires. */
const nodeSettings: Readonly<Record<string, string>> = {
  "ipv4/ip_forward": "1",
  "ipv6/conf/all/forwarding": "1",
  "ipv4/conf/all/rp_filter": "2",
  "ipv4/conf/default/rp_filter": "2",
  "ipv4/conf/all/promote_secondaries": "1",
  "bridge/bridge-nf-call-iptables": "1",
  "bridge/bridge-nf-call-ip6tables": "1",
};

/** The switch must not filter what it forwards. */
const switchSettings: Readonly<Record<string, string>> = {
  "bridge/bridge-nf-call-iptables": "0",
  "bridge/bridge-nf-call-ip6tables": "0",
  "bridge/bridge-nf-call-arptables": "0",
  "ipv6/conf/default/disable_ipv6": "1",
};

/** Sets sysctls under /proc/sys/net in a namespace, skipping those whose module is not loaded. */
export async function setSysctls(namespace: string, settings: Readonly<Record<string, string>>): Promise<void> {
  const script = Object.entries(settings)
    .map(([key, value]) => `[ ! -e /proc/sys/net/${key} ] || echo ${value} >/proc/sys/net/${key}`)
    .join("\n");
  await runOrThrow(inNamespace(namespace, ["sh", "-ec", script]));
}

export function batch(namespace: string, lines: readonly string[]): Promise<string> {
  return runOrThrow(["ip", "-n", namespace, "-batch", "-"], { input: `${lines.join("\n")}\n` });
}

/**
 * Returns the `ip -batch` lines that configure a host. Duplicate address detection is off, because the addresses are
 * known to be unique.
 */
export function hostSetupLines(plan: LabPlan, host: LabHost): string[] {
  const gateway = plan.controlPlane;
  const isGateway = host.name === gateway.name;
  const pods = host.kind === "client" ? [] : plan.nodes.filter((node) => node.name !== host.name);
  return [
    "link set lo up",
    `addr add ${host.ipv4}/24 brd + dev eth0`,
    `addr add ${host.ipv6}/64 dev eth0 nodad`,
    "link set eth0 up",
    // There is nothing behind the gateway, but without a default route a Service's address would be rejected before
    // kube-proxy saw it.
    ...(isGateway ? [] : [`route add default via ${gateway.ipv4}`, `route add ::/0 via ${gateway.ipv6}`]),
    ...pods.flatMap((node) => [
      `route add ${node.podCidr4} via ${node.ipv4}`,
      `route add ${node.podCidr6} via ${node.ipv6}`,
    ]),
  ];
}

/** Creates the switch, all namespaces and links, and this machine's link to the API server. */
export async function createNetwork(plan: LabPlan): Promise<void> {
  const hosts = hostsOf(plan);
  const namespaces = [switchNamespace, ...hosts.map((host) => host.namespace)];
  await runOrThrow(["ip", "-batch", "-"], { input: namespaces.map((name) => `netns add ${name}\n`).join("") });
  await setSysctls(switchNamespace, switchSettings);
  await Promise.all(plan.nodes.map((node) => setSysctls(node.namespace, nodeSettings)));
  const cables = hosts.map(
    ({ namespace, port, mac }) =>
      `link add eth0 address ${mac} netns ${namespace} type veth peer name ${port} netns ${switchNamespace}`,
  );
  const { device, machine, controlPlane, prefixLength } = outsideLink;
  const outside = [
    `link add ${device} type veth peer name root0 netns ${plan.controlPlane.namespace}`,
    `addr add ${machine}/${prefixLength} dev ${device}`,
    `link set ${device} up`,
  ];
  await runOrThrow(["ip", "-batch", "-"], { input: `${[...cables, ...outside].join("\n")}\n` });
  await batch(switchNamespace, [
    "link set lo up",
    `link add ${bridgeName} type bridge`,
    `link set ${bridgeName} up`,
    ...hosts.map(({ port }) => `link set ${port} master ${bridgeName} up`),
  ]);
  await Promise.all(
    hosts.map((host) =>
      batch(host.namespace, [
        ...hostSetupLines(plan, host),
        ...(host.kind === "control-plane"
          ? [`addr add ${controlPlane}/${prefixLength} dev root0`, "link set root0 up"]
          : []),
      ]),
    ),
  );
}

/** Matches the namespaces of a lab of any size. Tests that create their own use longer names after the prefix. */
const labNamespace = new RegExp(`^${prefix}(switch|cp|remote|[ncr]\\d)$`);

/** Removes the lab's namespaces and this machine's link to the API server, if they exist. */
export async function removeNetwork(): Promise<void> {
  const directory = "/var/run/netns";
  const ours = existsSync(directory) ? readdirSync(directory).filter((name) => labNamespace.test(name)) : [];
  for (const name of ours) await run(["ip", "netns", "delete", name]);
  if (existsSync(`/sys/class/net/${outsideLink.device}`)) await run(["ip", "link", "delete", outsideLink.device]);
}

/** Unplugs (false) or plugs in (true) a host's cable at the switch, so that the host's carrier changes. */
export async function setCable(host: LabHost, plugged: boolean): Promise<void> {
  await runOrThrow(["ip", "-n", switchNamespace, "link", "set", host.port, plugged ? "up" : "down"]);
}
