/** Explains why a feature that needs nftables does not work on this node. Each text names the cause and the remedy. */
import type { NftablesFeature } from "../../lib/model/nftables-report.ts";
import type { ProxyPresence } from "../eligibility/proxy-health.ts";
import type { Link } from "../sockets/link.ts";
import type { TablePlan } from "./rules.ts";

export const MISSING_NET_ADMIN =
  "the speaker lacks the NET_ADMIN capability. Add it to the container's securityContext, or turn the setting off";

const KERNEL_MODULES: Readonly<Record<NftablesFeature | "avoidDeadNodes", string>> = {
  avoidDeadNodes: "nft_nat, nft_chain_nat, nft_masq, nft_numgen and nft_ct",
  keepConnections: "nft_ct, nft_dup_ipv4 and nft_dup_ipv6",
  answerPing: "nft_nat and nft_chain_nat",
};

/** Two features rely on conntrack knowing each Service connection. Undefined if the data plane is suitable. */
export function dataPlaneProblem(proxy: ProxyPresence, links: readonly Link[]): string | undefined {
  const requirement = "it needs kube-proxy in iptables or nftables mode";
  if (links.some(({ name }) => name === "kube-ipvs0"))
    return `${requirement}, but the interface kube-ipvs0 shows that this node uses IPVS. Change the mode, or turn the setting off`;
  if (proxy !== "absent") return undefined;
  return `${requirement}, but nothing listens on kube-proxy's health port 10256. If Cilium or another plugin replaces kube-proxy, turn the setting off`;
}

/** Network plugins that can forward Service traffic without conntrack, by an interface that each of them creates. */
const PLUGIN_BY_INTERFACE: ReadonlyMap<string, string> = new Map([
  ["cilium_host", "Cilium"],
  ["bpfin.cali", "Calico with eBPF"],
  ["ovn-k8s-mp0", "OVN-Kubernetes"],
]);

/**
 * Why a working health port does not show that keepConnections works. These plugins can serve that port themselves, or
 * take Service traffic before a running kube-proxy sees it. They can also leave Services to kube-proxy, and the speaker
 * cannot tell which, so it keeps the rules.
 */
export function dataPlaneDoubt(links: readonly Link[]): string | undefined {
  const evidence = describePlugin(links);
  return (
    evidence &&
    `keepConnections may not work: ${evidence}. If that replaces kube-proxy, open connections are reset, so turn the setting off`
  );
}

/** Unlike keepConnections, avoidDeadNodes writes no rules beside such a plugin, since they could bypass its policies. */
export function steeringDataPlaneProblem(proxy: ProxyPresence, links: readonly Link[]): string | undefined {
  const evidence = describePlugin(links);
  if (evidence === undefined) return dataPlaneProblem(proxy, links);
  return `${evidence}, which may handle Service traffic before netfilter does. Turn the setting off, and use controller.markPodsNotReady`;
}

function describePlugin(links: readonly Link[]): string | undefined {
  const name = links.find((link) => PLUGIN_BY_INTERFACE.has(link.name))?.name;
  return name && `the interface ${name} shows that this node runs ${PLUGIN_BY_INTERFACE.get(name)}`;
}

/** What keeps a feature from working for some of the node's addresses of one family. */
export function missingAddressProblem(
  feature: NftablesFeature,
  plan: TablePlan,
  unaddressedInterface: string | undefined,
): string | undefined {
  const { family, addresses, answerPing } = plan;
  if (feature === "answerPing")
    return addresses.length > 0 && answerPing === undefined
      ? `the node has no IPv${family} address of its own to reply from. Add one`
      : undefined;
  const kind = family === 4 ? "IPv4 address" : "IPv6 link-local address";
  return (
    unaddressedInterface &&
    `the interface ${unaddressedInterface} has no ${kind} to which other nodes could forward. Add one`
  );
}

/** @param error What `nft` printed, or why it could not be run. */
export function describeNftError(feature: keyof typeof KERNEL_MODULES, error: string): string {
  if (/\bENOENT\b/.test(error))
    return "the image has no nft program. Build it on Debian or Ubuntu, or with Docker, Podman or Buildah";
  if (/Operation not permitted/.test(error)) return MISSING_NET_ADMIN;
  const firstLine = error
    .trim()
    .split("\n")[0]
    ?.replace(/^.*Error: /, "");
  if (/No such file or directory|not supported/.test(error))
    return `the kernel rejected the rules (${firstLine}). Load the modules ${KERNEL_MODULES[feature]}, or turn the setting off if the kernel lacks them`;
  return `nft failed (${firstLine}). The speaker logs its whole output at the debug level`;
}
