/** Runs the real PodMarker against an in-memory API server, with simulated speakers, kubelets and time. */
import { parsePodSlice } from "../../../controller/dead-nodes/objects.ts";
import { PodMarker } from "../../../controller/dead-nodes/pod-marker.ts";
import type { Warning } from "../../../controller/events/warning.ts";
import { parseServiceWithRelevantAnnotations } from "../../../controller/ipam/rules/relevant-annotations.ts";
import { parseLeaseSummary } from "../../../controller/leases/summary.ts";
import { LeaseTracker } from "../../../controller/leases/tracker.ts";
import { objectKey } from "../../../lib/kube/path.ts";
import { GONE_PEERS_ANNOTATION, type MarkScope } from "../../../lib/model/dead-nodes.ts";
import { fields, items, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { parseNodeAddresses } from "../../../lib/model/node.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { FakeTime } from "../../lib/kube/fakes.ts";
import { clientOf, MemoryApi } from "../../lib/kube/memory-api.ts";
import { must } from "../../objects.ts";
import { seededRandom } from "../../seeded-random.ts";

const NODES = "/api/v1/nodes";
const PODS = "/api/v1/namespaces/default/pods";
const LEASES = "/apis/coordination.k8s.io/v1/namespaces/berth-system/leases";

interface ServiceOptions {
  readonly spec?: JsonObject;
  readonly annotations?: JsonObject;
}

export class MarkerCluster {
  readonly api = new MemoryApi();
  readonly warnings: Warning[] = [];
  /** The nodes whose speaker renews its Lease, whose kubelet does, and whose kubelet's port replies. */
  readonly speakers = new Set<string>();
  readonly kubelets = new Set<string>();
  readonly ports = new Set<string>();
  /** Called before each write to a pod's status. It may throw, to refuse the write. */
  beforeWrite: (pod: string) => void = () => {};
  scope: MarkScope = "berth";
  readonly #time = new FakeTime();
  readonly #names: readonly string[];
  readonly #renewals = new LeaseTracker();
  readonly #kubeletRenewals = new LeaseTracker();
  /** The names of each Service's pods. */
  readonly #selected = new Map<string, readonly string[]>();
  #markers: PodMarker[] = [];
  #renewalCount = 0;

  constructor(nodeCount = 3) {
    this.#names = Array.from({ length: nodeCount }, (_, index) => `n${index + 1}`);
    for (const name of this.#names) {
      this.api.call({ verb: "create", path: NODES, body: { metadata: { name } } });
      this.setNode(name);
      const metadata = { name: `berth-speaker-${name}`, namespace: "berth-system" };
      this.api.call({ verb: "create", path: LEASES, body: { metadata, spec: { holderIdentity: name } } });
      this.revive(name);
      this.renew(name);
      this.#renewKubelet(name);
    }
  }

  /** Replaces all controller processes with new ones. */
  async start(replicas = 1): Promise<void> {
    await Promise.all(this.#markers.map((marker) => marker.stop()));
    this.#markers = Array.from({ length: replicas }, () => this.#createMarker());
    await this.#time.advance(0);
  }

  setNode(name: string, { bootID = "boot-1", ready = "True" } = {}): void {
    const addresses = [{ type: "InternalIP", address: `192.0.2.${name.slice(1)}` }];
    const lastTransitionTime = new Date(this.#time.wallMs()).toISOString();
    const conditions = [{ type: "Ready", status: ready, lastTransitionTime }];
    const status = { addresses, nodeInfo: { bootID }, conditions };
    this.#patch(`${NODES}/${name}/status`, { status });
  }

  /** Creates a Service, and those of its pods that do not exist. The pod `web-n2` runs on n2. */
  service(name: string, pods: readonly string[], { spec = {}, annotations = {} }: ServiceOptions = {}): void {
    const body = { metadata: { name, namespace: "default", annotations }, spec: { type: "LoadBalancer", ...spec } };
    this.api.call({ verb: "create", path: "/api/v1/namespaces/default/services", body });
    this.#selected.set(name, pods);
    for (const pod of pods) if (this.api.get("pods", `default/${pod}`) === undefined) this.createPod(pod);
  }

  createPod(name: string, nodeName = must(name.split("-").at(-1))): void {
    this.api.call({
      verb: "create",
      path: PODS,
      body: { metadata: { name, namespace: "default" }, spec: { nodeName } },
    });
    for (const type of ["ContainersReady", "Ready"]) this.setCondition(name, { type, status: "True" });
  }

  deletePod(name: string): void {
    this.api.call({ verb: "delete", path: `${PODS}/${name}` });
  }

  editPod(name: string, spec: JsonObject): void {
    this.#patch(`${PODS}/${name}`, { spec });
  }

  setCondition(pod: string, condition: JsonObject): void {
    const others = this.conditions(pod).filter(({ type }) => type !== condition["type"]);
    this.#patch(`${PODS}/${pod}/status`, { status: { conditions: [...others, condition] } });
  }

  conditions(pod: string): readonly JsonObject[] {
    return items(fields(this.api.get("pods", `default/${pod}`)?.["status"])["conditions"]).map(fields);
  }

  notReady(): readonly string[] {
    const names = this.api.list("pods").map((pod) => String(fields(pod["metadata"])["name"]));
    return names.filter((name) => !this.#isReady(name));
  }

  kill(node: string): void {
    for (const set of [this.speakers, this.kubelets, this.ports]) set.delete(node);
  }

  revive(node: string): void {
    for (const set of [this.speakers, this.kubelets, this.ports]) set.add(node);
  }

  /** Publishes the speaker's gone peers, and lets the controller react without time passing. */
  async report(reporter: string, ...nodes: readonly string[]): Promise<void> {
    const annotations = { [GONE_PEERS_ANNOTATION]: JSON.stringify({ instance: reporter, nodes }) };
    this.#patch(`${LEASES}/berth-speaker-${reporter}`, { metadata: { annotations } });
    this.renew(reporter);
    await this.#time.advance(0);
  }

  /** Renews the speaker's Lease. Unless `isDelivered`, the controller's watch misses that. */
  renew(node: string, isDelivered = true): void {
    const spec = { renewTime: String(this.#renewalCount++) };
    const lease = must(parseLeaseSummary(this.#patch(`${LEASES}/berth-speaker-${node}`, { spec })));
    if (!isDelivered) return;
    this.#renewals.observe(node, lease, this.#time.monotonicMs());
    for (const marker of this.#markers) {
      marker.onRenewal(node);
      marker.onReport(node, lease.gonePeers);
    }
  }

  /** Speakers renew every 3 s, and kubelets every 10 s. */
  async run(seconds: number): Promise<void> {
    for (let step = 0; step < seconds; step++) {
      await this.#time.advance(500);
      const second = Math.ceil(this.#time.monotonicMs() / 1_000);
      if (second % 3 === 0) for (const node of this.speakers) this.renew(node);
      if (second % 10 === 0) for (const node of this.kubelets) this.#renewKubelet(node);
      await this.#time.advance(500);
    }
  }

  #renewKubelet(node: string): void {
    const renewal = { instance: node, renewTime: String(this.#renewalCount++), leaseSeconds: 10 };
    this.#kubeletRenewals.observe(node, renewal, this.#time.monotonicMs());
    for (const marker of this.#markers) marker.onRenewal(node);
  }

  #createMarker(): PodMarker {
    const api = clientOf(async (verb, path, body, patch) => {
      if (verb === "patch") this.beforeWrite(must(path.split("/").at(-2)));
      return this.api.call({ verb, path, body, patch });
    });
    return new PodMarker({
      api,
      namespace: "berth-system",
      clock: this.#time,
      scheduler: this.#time,
      random: seededRandom(1),
      log: silentLogger,
      classLess: true,
      scope: () => this.scope,
      renewals: this.#renewals,
      kubeletRenewals: this.#kubeletRenewals,
      services: this.#cache("services", parseServiceWithRelevantAnnotations),
      nodes: this.#cache("nodes", parseNodeAddresses),
      leases: this.#cache("leases", parseLeaseSummary),
      slices: { get: () => undefined, list: () => this.slices().map((raw) => must(parsePodSlice(raw))) },
      tryConnect: async ({ host }) => this.ports.has(`n${host.split(".").at(-1)}`),
      warn: (warning) => this.warnings.push(warning),
    });
  }

  /** The EndpointSlices in the controller's cache. A test may replace the function, to make them stale. */
  slices = (): readonly Json[] =>
    [...this.#selected].map(([service, pods]) => ({
      metadata: { name: service, namespace: "default", labels: { "kubernetes.io/service-name": service } },
      addressType: "IPv4",
      endpoints: pods.map((name) => {
        const { metadata, spec } = must(this.api.get("pods", objectKey("default", name)));
        const targetRef = { kind: "Pod", name, uid: fields(metadata)["uid"] };
        const serving = this.#isReady(name);
        const { publishNotReadyAddresses } = fields(this.api.get("services", `default/${service}`)?.["spec"]);
        const conditions = { ready: serving || publishNotReadyAddresses === true, serving };
        return { nodeName: fields(spec)["nodeName"], conditions, targetRef };
      }),
    }));

  #isReady(pod: string): boolean {
    return this.conditions(pod).some(({ type, status }) => type === "Ready" && status === "True");
  }

  #cache<T>(resource: string, parse: (raw: Json) => T | undefined) {
    return {
      get: (key: string) => parse(this.api.get(resource, key) ?? null),
      list: () => this.api.list(resource).map((raw) => must(parse(raw))),
    };
  }

  #patch(path: string, body: Json): Json {
    return this.api.call({ verb: "patch", path, body, patch: "merge" });
  }
}
