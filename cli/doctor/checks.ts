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
    problem: `ServiceLB writes its own addresses into every Service: ${END_SERVICELB}`,
  },
  {
    mark: /^[^=]*metallb[^=]*speaker/,
    problem: "MetalLB's speakers answer for the addresses of its pools: delete their DaemonSet when Berth takes over",
  },
  {
    mark: /^svc_enable=(true|t|1)$/i,
    problem:
      "kube-vip puts the addresses of Services on the nodes: take svc_enable out of its environment when Berth takes over",
  },
  { mark: /\/openelb-speaker/, problem: "OpenELB's speakers answer for addresses: remove it when Berth takes over" },
  { mark: /\/lbnodeagent/, problem: "PureLB puts addresses on the nodes: remove it when Berth takes over" },
];

/** These take kube-proxy's place on some interfaces alone. Berth does not read on which; an address elsewhere is dead. */
const DATA_PLANES: readonly { readonly mark: RegExp; readonly setting: string }[] = [
  { mark: /\/cilium$/, setting: "Cilium without kube-proxy needs the nodes' interface in its setting devices" },
  {
    mark: /\/calico-node$/,
    setting: "Calico with eBPF needs the nodes' interface in bpfDataIfacePattern of its FelixConfiguration",
  },
];

/** What to look at in this cluster when an address is not reached. */
export function unreachedWayOut({ daemonSets = [] }: Surroundings): string {
  const found = DATA_PLANES.filter(({ mark }) => daemonSets.some(({ name }) => mark.test(name)));
  const settings = found.map(({ setting }) => `${setting}; `).join("");
  return `is this machine on the nodes' network? ${settings}kubectl berth explain says what stands in the way otherwise`;
}

export function examine(snapshot: Snapshot, around: Surroundings): readonly Finding[] {
  const before = [version(around), proxy(around), ...others(around), ...writers(snapshot, around)];
  if (!around.isInstalled) {
    const message = "Berth is not installed yet: kubectl apply -f deploy/berth.yaml";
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
  return { isGood, message: isGood ? `Kubernetes ${version}` : `Kubernetes ${version}: Berth needs 1.${MINOR_MIN}` };
}

function proxy({ proxy }: Surroundings): Finding {
  if (proxy === undefined)
    return { isGood: true, message: "no ConfigMap of kube-proxy to read: its settings are not known" };
  const { mode, strictARP } = proxy;
  const isGood = mode !== "ipvs" || strictARP;
  const wayOut =
    "kube-proxy in ipvs mode answers for every address on every node: set ipvs.strictARP to true in its ConfigMap and restart it";
  return { isGood, message: isGood ? `kube-proxy in ${mode || "iptables"} mode` : wayOut };
}

function others({ daemonSets }: Surroundings): readonly Finding[] {
  if (daemonSets === undefined) {
    return [
      {
        isGood: true,
        message: "DaemonSets are not for this account to list: other load balancers were not looked for",
      },
    ];
  }
  const texts = daemonSets.flatMap(({ name, images, env }) => [name, ...images, ...env]);
  const found = OTHERS.filter(({ mark }) => texts.some((one) => mark.test(one)));
  if (found.length === 0) return [{ isGood: true, message: "no other load balancer runs on the nodes" }];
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
    const before = `"${writer}" writes the addresses. When Berth takes over: ${otherWriterWayOut(writer)}`;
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
    const wayOut = `no node has an interface for ${listed(far.map(formatRange), NAMED_MAX)}: use a range of the nodes' network, or name the interface in spec.l2.interfaces`;
    const podOverlap = problems.find(({ reason }) => reason === "PodCIDROverlap");
    const note = podOverlap === undefined ? "on the nodes' network" : `warning: ${podOverlap.message}`;
    return { isGood, message: `IPPool ${name}: ${isGood ? note : wayOut}` };
  });
}

/** What each speaker says of its node in its Lease. */
function speakers(snapshot: Snapshot): readonly Finding[] {
  return snapshot.speakers.map(({ node, facts }) => {
    const deaf = Object.entries(facts.hearing).flatMap(([name, hears]) => (hears ? [] : [name]));
    const troubles = [
      ...(facts.proxyReady ? [] : [PROXY_NOT_READY]),
      ...(deaf.length === 0 ? [] : [`nobody is heard on ${deaf.join(", ")}: look at its cable and its switch port`]),
      ...(facts.uplinkLost.length === 0 ? [] : [`the gateway behind ${facts.uplinkLost.join(", ")} is silent`]),
      ...(facts.kernelAnswers.length === 0
        ? []
        : [`its kernel answers for ${listed(facts.kernelAnswers, NAMED_MAX)}: ip -br address there shows where`]),
    ];
    return {
      isGood: troubles.length === 0,
      message: `node ${node}: ${troubles.join("; ") || "its speaker sees no fault"}`,
    };
  });
}
