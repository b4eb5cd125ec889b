import { parseSpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { type Holder, parseVirtualIP, type VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { initialPeers, stepPeers } from "../../../speaker/lease/peer-leases.ts";
import type { Layer2View } from "../../../speaker/nftables/rings.ts";
import type { Link } from "../../../speaker/sockets/link.ts";

export const FAR_FUTURE = "2999-01-01T00:00:00Z";

export function link(index: number, name: string, ...addresses: readonly string[]): Link {
  const own = addresses.map((address) => ({ address, prefixLength: 24, metric: 0 }));
  return { index, name, mac: "", carrier: true, master: "", kind: "", broadcast: true, addresses: own };
}

export const LINKS = [link(1, "lo", "127.0.0.1", "::1"), link(7, "eth0", "10.0.0.9", "fe80::9", "fd00::9")];

export interface VipParts {
  readonly holder?: string;
  readonly previous?: Holder["previous"];
  /** The source ranges of each Service. */
  readonly services?: readonly (readonly string[])[];
  readonly spec?: object;
}

export function vip(
  address: string,
  { holder = "n1", previous = [], services = [[]], spec }: VipParts = {},
): VirtualIP {
  const entries = services.map((sourceRanges, at) => ({
    namespace: "a",
    name: `s${at}`,
    uid: "u",
    ports: [],
    sourceRanges,
  }));
  const parsed = parseVirtualIP({
    metadata: { name: "vip" },
    spec: { address, services: entries, l2: {}, ...spec },
    status: { holder: { node: holder, epoch: 1, previous } },
  });
  if (parsed === undefined) throw new Error("invalid VirtualIP");
  return parsed;
}

type LeaseState = "fresh" | "expired" | "released" | "none";

/** The view of `node` in a cluster of n1 to n5, whose Leases last changed at monotonic time 0. */
export function viewOf(
  node: string,
  leases: Readonly<Record<string, LeaseState>> = {},
  renewTimes: Readonly<Record<string, string>> = {},
): Layer2View {
  const others = ["n1", "n2", "n3", "n4", "n5"].filter((name) => name !== node);
  let peerLeases = initialPeers(node, 0);
  for (const name of [node, ...others]) {
    const eth = { mac: "02:00:00:00:00:01", carrier: true };
    const interfaces = [
      { ...eth, name: "eth0", subnets: ["192.168.0.0/24"], address4: `192.168.0.${name[1]}` },
      { ...eth, name: "lan", subnets: ["10.0.0.0/24"], address4: `10.0.0.${name[1]}`, linkLocal: `fe80::${name[1]}` },
    ];
    const annotations = { "berth.dev/interfaces": JSON.stringify(interfaces) };
    const lease = parseSpeakerLease({
      metadata: { name: `berth-speaker-${name}`, annotations },
      spec: { renewTime: renewTimes[name] ?? "" },
    });
    if (lease !== undefined) peerLeases = stepPeers(peerLeases, { type: "lease", lease }, 0).state;
  }
  return {
    node,
    interfaces: [{ name: "eth0", subnets: ["10.0.0.0/24"], address4: "10.0.0.9", linkLocal: "fe80::9" }],
    listening: { interfaces: ["eth0"] },
    placements: new Map([["vip", { eligibility: { usable: [{ interface: "eth0" }] } }]]),
    peers: new Map(
      others.map((name) => [name, { lease: leases[name] ?? "fresh", isVoter: leases[name] === undefined }]),
    ),
    peerLeases,
    verdicts: new Map(),
  };
}
