/** The inputs that bring a speaker to a synced state. This node is n1, and n2 is a live peer. */
import type { SpeakerLease } from "../../../../lib/model/speaker-lease.ts";
import type { SpeakerInput } from "../../../../speaker/layer2/node/state.ts";
import type { FromWorker } from "../../../../speaker/layer2/worker/messages.ts";
import { endpointsOn, link, macOf, nodeObject, SERVICE, speakerLease, virtualIP } from "../../../sim/world/objects.ts";

export const ADDRESS = "10.0.0.100";
export const worker = (message: FromWorker): SpeakerInput => ({ type: "worker", message });
export const lease = (node: string, resourceVersion: number, changes: Partial<SpeakerLease> = {}): SpeakerInput => ({
  type: "lease",
  input: { type: "lease", lease: { ...speakerLease(node, `i-${node}`, resourceVersion), ...changes } },
});
export const nodeInfo = (node: string) => ({
  nodeInfo: {
    interfaces: [
      {
        name: "eth0",
        mac: macOf(node),
        subnets: ["10.0.0.0/24"],
        addresses: [],
        carrier: true,
        linkLocal: "",
        address4: "",
      },
    ],
    proxyReady: true,
    kernelOwnedAddresses: [],
    uplinkLost: [],
    segments: {},
    connectivity: {},
    announcesDespiteExcludeLabel: true,
  },
});
export const record = (node: string, epoch: number, from = "") => ({
  ...virtualIP(ADDRESS, 10),
  holder: {
    node,
    instance: `i-${node}`,
    epoch,
    since: "",
    interface: "eth0",
    mac: macOf(node),
    from,
    reason: "first-holder",
  },
});
export const vipEvent = (vip: ReturnType<typeof record> | undefined): SpeakerInput => ({
  type: "virtual-ip",
  name: ADDRESS,
  vip,
});

/** After these inputs all watches are synced, n1 (this node) and n2 are alive, and this process is active. */
export const STARTUP_INPUTS: readonly SpeakerInput[] = [
  worker({ type: "links", links: [link("n1", true)] }),
  { type: "node", name: "n1", node: nodeObject() },
  { type: "node", name: "n2", node: nodeObject() },
  { type: "endpoints", service: SERVICE, endpoints: endpointsOn(["n1", "n2"]) },
  lease("n1", 1, nodeInfo("n1")),
  lease("n2", 2, nodeInfo("n2")),
  { type: "synced" },
  { type: "own-lease", phase: "acting", adopted: false },
];
