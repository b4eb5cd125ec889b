import { parseSliceBackends, type SliceBackends } from "../../../lib/model/endpoint-slice.ts";
import { parseSpeakerLease, type SpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { initialSpeakerState } from "../../../speaker/layer2/node/initial-state.ts";
import type { PeerView } from "../../../speaker/layer2/peers/dead-nodes.ts";
import type { Peer } from "../../../speaker/layer2/peers/peers.ts";
import type { EvaluatedVerdict } from "../../../speaker/layer2/peers/verdicts.ts";
import { stepPeers } from "../../../speaker/lease/peer-leases.ts";
import { nodeObject } from "../../sim/world/objects.ts";

export const VIP = "10.0.0.200";
export const VIP6 = "fd00::200";

export function lease(node: string, renewTime = "t0", annotations = {}, instance = "old/1"): SpeakerLease {
  const spec = { renewTime, holderIdentity: instance };
  const parsed = parseSpeakerLease({
    metadata: { name: `berth-speaker-${node}`, resourceVersion: renewTime, annotations },
    spec,
  });
  if (parsed === undefined) throw new Error("invalid Lease");
  return parsed;
}

export function peer(name: string, isVoter = true, ready = true): Peer {
  const node = nodeObject({ ready });
  return { name, isVoter, node, speaker: undefined, lease: "fresh", segments: {}, leaseFingerprint: "" };
}

/** The view of n1, which reaches its peers on eth0 and last saw every Lease renewed at time 0. */
export function healthyView(nodes = 3): PeerView {
  const names = Array.from({ length: nodes }, (_, index) => `n${index + 1}`);
  const others = names.slice(1);
  const view = {
    ...initialSpeakerState("n1", "pod/1", 0),
    peers: new Map(others.map((name) => [name, peer(name)])),
    reachedPaths: new Set(others.map((name) => `${name} eth0`)),
    listening: { interfaces: ["eth0", "eth1"] },
  };
  return names.reduce<PeerView>((before, name) => withRenewal(before, name, 0), view);
}

export function withRenewal<View extends PeerView>(view: View, node: string, atMs: number, instance?: string): View {
  return {
    ...view,
    peerLeases: stepPeers(view.peerLeases, { type: "lease", lease: lease(node, `t${atMs}`, {}, instance) }, atMs).state,
  };
}

/** Adds a verdict that was first reported at 1,000 ms, 300 ms after the node's last reply. */
export function withVerdict<View extends PeerView>(view: View, node: string, parts = {}, link = "eth0"): View {
  const verdict: EvaluatedVerdict = {
    ...{ interface: link, instance: "old/1", addresses: new Set(), brokenPath: undefined },
    ...{ voters: 3, reachableVoters: 2, reachableNonVoters: 0 },
    node,
    kind: "gone",
    actionable: true,
    sinceMs: 1_000,
    reportedMs: 1_000,
    lastReplyMs: 700,
    ...parts,
  };
  return { ...view, verdicts: new Map(view.verdicts).set(`${node} ${link}`, verdict) };
}

export function service(spec = {}, metadata = {}, ingress: readonly object[] = [{ ip: VIP }]) {
  return JSON.parse(
    JSON.stringify({
      metadata: { namespace: "a", name: "web", uid: "u", resourceVersion: "1", ...metadata },
      spec: { type: "LoadBalancer", ports: [{ name: "http", port: 80 }], ...spec },
      status: { loadBalancer: { ingress } },
    }),
  );
}

/** Each endpoint is "IP NODE", followed by "unready" if it is not ready. */
export function slice(endpoints: readonly string[], port: Partial<SliceBackends["ports"][number]> = {}): SliceBackends {
  return parseSliceBackends({
    metadata: { labels: { "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io" } },
    ports: [{ name: "http", protocol: "TCP", port: 8080, ...port }],
    endpoints: endpoints
      .map((text) => text.split(" "))
      .map(([ip = "", nodeName = "", state]) => ({
        addresses: [ip],
        nodeName,
        conditions: { ready: state === undefined },
      })),
  });
}

/** The node nX has the address 10.0.0.X, and its pods are in 10.X.0.0/24. */
export function networkOf(node: string) {
  return { addresses: [node, `10.0.0.${node.slice(1)}`], podCIDRs: [`10.${node.slice(1)}.0.0/24`] };
}
