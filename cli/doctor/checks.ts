/** What stands in Berth's way in this cluster: before it is installed, and as its speakers see it afterwards. */

import { runs } from "../../controller/pools/interval-set.ts";
import { END_SERVICELB, otherWriterMessage, otherWriterWayOut } from "../../controller/rules/other-writers.ts";
import { outsidePoolProblems, statusOf } from "../../controller/view/status.ts";
import { formatRange } from "../../lib/address/range.ts";
import { serviceKey } from "../../lib/model/service.ts";
import { listed } from "../../lib/model/text.ts";
import { interfacesFor } from "../../speaker/candidates/interfaces.ts";
import { PROXY_NOT_READY } from "../explain/holder.ts";
import { isOverwritten, nodesOf, type Snapshot } from "../snapshot.ts";

export interface Finding {
  readonly isGood: boolean;
  readonly message: string;
}

export interface DaemonSet {
  /** `namespace/name`. */
  readonly name: string;
  readonly images: readonly string[];
  /** `name=value`, of all its containers. */
  readonly env: readonly string[];
}

/** What the cluster runs beside Berth. */
export interface Surroundings {
  /** `v1.36.0`. */
  readonly version: string;
  /** undefined: there is no ConfigMap of kube-proxy, as on k3s or with Cilium, or the account may not read it. */
  readonly proxy: { readonly mode: string; readonly strictARP: boolean } | undefined;
  /** undefined where the account may not list them. */
  readonly daemonSets: readonly DaemonSet[] | undefined;
  readonly isInstalled: boolean;
}

const MINOR_MIN = 31;
const NAMED_MAX = 8;

/** Programs that announce addresses or write them, and how each is told to stop. The mark is in a name, an image or a variable. */
const OTHERS: readonly { readonly mark: RegExp; readonly problem: string }[] = [
  {
    mark: /\/svclb-/,
    problem: `ServiceLB is running and writes its own addresses to every Service. To disable it, ${END_SERVICELB}`,
  },
  {
    mark: /^[^=]*metallb[^=]*speaker/,
    problem:
      "MetalLB speakers are running and announce the addresses in MetalLB's pools. Delete their DaemonSet when you switch to Berth",
  },
  {
    mark: /^svc_enable=(true|t|1)$/i,
    problem:
      "kube-vip adds Service addresses to the nodes. Remove svc_enable from its environment when you switch to Berth",
  },
  {
    mark: /\/openelb-speaker/,
    problem: "OpenELB speakers are running and announce addresses. Uninstall OpenELB when you switch to Berth",
  },
  { mark: /\/lbnodeagent/, problem: "PureLB adds addresses to the nodes. Uninstall PureLB when you switch to Berth" },
];

/** These take kube-proxy's place on some interfaces alone. Berth does not read on which; an address elsewhere is dead. */
const DATA_PLANES: readonly { readonly mark: RegExp; readonly setting: string }[] = [
  {
    mark: /\/cilium$/,
    setting: "If Cilium replaces kube-proxy, its devices setting must include the nodes' interface",
  },
  {
    mark: /\/calico-node$/,
    setting: "If Calico uses eBPF, bpfDataIfacePattern in its FelixConfiguration must match the nodes' interface",
  },
];

/** What to look at in this cluster when an address is not reached. */
export function unreachedWayOut({ daemonSets = [] }: Surroundings): string {
  const found = DATA_PLANES.filter(({ mark }) => daemonSets.some(({ name }) => mark.test(name)));
  const settings = found.map(({ setting }) => `${setting}. `).join("");
  return `Check that this machine is on the nodes' network. ${settings}For other causes, run: kubectl berth explain svc/NAME`;
}

export function examine(snapshot: Snapshot, around: Surroundings): readonly Finding[] {
  const before = [version(around), proxy(around), ...others(around), ...writers(snapshot, around)];
  if (!around.isInstalled) {
    const message = "Berth is not installed yet. To install it, run: kubectl apply -f deploy/berth.yaml";
    return [...before, { isGood: true, message }];
  }
  const fault = (message: string): Finding => ({ isGood: false, message });
  const outside = outsidePoolProblems(snapshot, snapshot.vips);
  const problems = statusOf(snapshot)
    .problems.filter((message) => !outside.includes(message))
    .map(fault);
  return [...before, ...outside.map(fault), ...pools(snapshot), ...speakers(snapshot), ...problems];
}

function version({ version }: Surroundings): Finding {
  const minor = Number(/^v1\.(\d+)/.exec(version)?.[1]);
  const isGood = !(minor < MINOR_MIN);
  return {
    isGood,
    message: isGood
      ? `Kubernetes ${version}`
      : `Kubernetes ${version} is not supported. Berth requires 1.${MINOR_MIN} or newer`,
  };
}

function proxy({ proxy }: Surroundings): Finding {
  if (proxy === undefined)
    return { isGood: true, message: "kube-proxy settings were not checked: its ConfigMap is missing or not readable" };
  const { mode, strictARP } = proxy;
  const isGood = mode !== "ipvs" || strictARP;
  const wayOut =
    "kube-proxy in ipvs mode makes every node reply to ARP for every Service address. Set ipvs.strictARP to true in its ConfigMap and restart it";
  return { isGood, message: isGood ? `kube-proxy in ${mode || "iptables"} mode` : wayOut };
}

function others({ daemonSets }: Surroundings): readonly Finding[] {
  if (daemonSets === undefined) {
    return [
      {
        isGood: true,
        message: "Did not check for other load balancers: you need permission to list DaemonSets",
      },
    ];
  }
  const texts = daemonSets.flatMap(({ name, images, env }) => [name, ...images, ...env]);
  const found = OTHERS.filter(({ mark }) => texts.some((one) => mark.test(one)));
  if (found.length === 0) return [{ isGood: true, message: "No other load balancer found on the nodes" }];
  return found.map(({ problem }) => ({ isGood: false, message: problem }));
}

/** Who has written the addresses that stand in the Services' status, if it was not Berth. */
function writers(snapshot: Snapshot, { isInstalled }: Surroundings): readonly Finding[] {
  const written = snapshot.services.filter((one) => isOverwritten(snapshot, one));
  return [...Map.groupBy(written, (one) => one.ingressWriter)].map(([writer, all]) => {
    const names = listed(
      all.map(({ meta }) => serviceKey(meta)),
      NAMED_MAX,
    );
    const before = `"${writer}" writes the addresses in the Service status. When you switch to Berth: ${otherWriterWayOut(writer)}`;
    return { isGood: false, message: `${names}: ${isInstalled ? otherWriterMessage(writer, true) : before}` };
  });
}

/** A pool on none of the nodes' networks, whose addresses nobody announces. */
function pools(snapshot: Snapshot): readonly Finding[] {
  const speakers = nodesOf(snapshot).flatMap(({ speaker }) => speaker?.interfaces ?? []);
  return snapshot.world.ledger.allocator.pools.map(({ name, whole, l2, problems }) => {
    const ranges = ([4, 6] as const).flatMap((family) => runs(whole[family]).map((run) => ({ family, ...run })));
    const far = ranges.filter(
      ({ family, first }) => interfacesFor(speakers, l2.interfaces, { family, value: first }).length === 0,
    );
    const isGood = far.length === 0;
    const wayOut = `no node has an interface for ${listed(far.map(formatRange), NAMED_MAX)}. Use a range in the nodes' subnet, or set spec.l2.interfaces`;
    const podOverlap = problems.find(({ reason }) => reason === "PodCIDROverlap");
    const note = podOverlap === undefined ? "all ranges are on the nodes' network" : `warning: ${podOverlap.message}`;
    return { isGood, message: `IPPool ${name}: ${isGood ? note : wayOut}` };
  });
}

/** What each speaker says of its node in its Lease. */
function speakers(snapshot: Snapshot): readonly Finding[] {
  return snapshot.speakers.map(({ node, facts }) => {
    const deaf = Object.entries(facts.hearing).flatMap(([name, hears]) => (hears ? [] : [name]));
    const troubles = [
      ...(facts.proxyReady ? [] : [PROXY_NOT_READY]),
      ...(deaf.length === 0 ? [] : [`no traffic received on ${deaf.join(", ")} (check the cable and the switch port)`]),
      ...(facts.uplinkLost.length === 0 ? [] : [`the gateway on ${facts.uplinkLost.join(", ")} is not responding`]),
      ...(facts.kernelAnswers.length === 0
        ? []
        : [
            `the kernel replies to ARP or NDP for ${listed(facts.kernelAnswers, NAMED_MAX)} (to find the interface, run on the node: ip -br address)`,
          ]),
    ];
    return {
      isGood: troubles.length === 0,
      message: `Node ${node}: ${troubles.join("; ") || "the speaker reports no problems"}`,
    };
  });
}
