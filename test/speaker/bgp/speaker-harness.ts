import type { Json, JsonObject } from "../../../lib/model/decode.ts";
import type { SpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { parseVirtualIP } from "../../../lib/model/virtual-ip.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import type { DesiredSession, SessionStatus } from "../../../speaker/bgp/engine.ts";
import { BgpSpeaker } from "../../../speaker/bgp/io/bgp-speaker.ts";
import { mergeServiceSlices } from "../../../speaker/eligibility/endpoints.ts";
import type { NodeObjectInfo } from "../../../speaker/eligibility/node.ts";
import { FakeApi, FakeTime } from "../../lib/kube/fakes.ts";
import { seededRandom } from "../../seeded-random.ts";

export const ADDRESS = "203.0.113.1";
export const HEALTHY: NodeObjectInfo = {
  labels: { rack: "a" },
  ready: true,
  networkUnavailable: false,
  agentNotReady: false,
  excluded: false,
  drained: false,
  outOfService: false,
  internalIps: [],
  kubeletPort: 10_250,
};

/** @param ranks The rank of each node that has a session. */
export function peer(name: string, spec: JsonObject = {}, ranks: Readonly<Record<string, number>> = {}): Json {
  const connectedNodes = Object.entries(ranks).map(([name, rank]) => ({ name, rank }));
  const metadata = { name, uid: name, resourceVersion: "1" };
  return { metadata, spec: { asn: 64500, addresses: ["10.0.0.1"], ...spec }, status: { connectedNodes } };
}

export const nextUpdate = () => new Promise((resolve) => setImmediate(resolve));

/** The BGP side of a speaker (by default on n1), with a recording engine. */
export class Harness {
  readonly api = new FakeApi();
  readonly time = new FakeTime();
  readonly speaker: BgpSpeaker;
  readonly stops: string[] = [];
  gateways: readonly string[] = [];
  /** Undefined until the engine is first configured. */
  desired: readonly DesiredSession[] | undefined;
  report = "";
  lease: SpeakerLease | undefined;
  setSessions: (sessions: readonly SessionStatus[]) => void = () => {};

  readonly node: string;

  constructor({ strictExcludeLabel = false, node = "n1", instance = "i1" } = {}) {
    this.node = node;
    const { time } = this;
    this.speaker = new BgpSpeaker({
      node,
      instance,
      strictExcludeLabel,
      api: this.api,
      namespace: "berth-system",
      deps: { clock: time, random: seededRandom(1), log: silentLogger, scheduler: time },
      createEngine: (onChange) => {
        this.setSessions = onChange;
        const configure = (sessions: readonly DesiredSession[]) => {
          this.desired = sessions;
        };
        return { configure, stop: async (mode) => void this.stops.push(mode) };
      },
      readGateways: () => this.gateways,
      readLease: () => this.lease,
      onReport: (report) => {
        this.report = report;
      },
    });
    this.speaker.start();
  }

  async start(peers: readonly Json[], node: Partial<NodeObjectInfo> = {}, isProxyReady = true): Promise<void> {
    await this.listPeers(peers);
    this.speaker.onWatchEvent({ type: "node", name: this.node, node: { ...HEALTHY, ...node } });
    this.speaker.onWatchEvent({ type: "synced" });
    this.speaker.onProxyReady(isProxyReady);
    this.speaker.onHeartbeatEvent({ type: "acting", adopt: "" });
    await nextUpdate();
  }

  listPeers(items: readonly Json[]): Promise<void> {
    return this.api.last.answer({ metadata: { resourceVersion: "1" }, items });
  }

  /** Adds a BGP address whose Service has ready pods on `ready`, and terminating ones on `terminating`. */
  async serve(policy: string, ready: readonly string[], terminating: readonly string[] = [], spec: JsonObject = {}) {
    const services = [{ namespace: "ns", name: "web", uid: "u", externalTrafficPolicy: policy, ports: [] }];
    const vip = parseVirtualIP({ metadata: { name: ADDRESS }, spec: { address: ADDRESS, services, bgp: {}, ...spec } });
    const serving = [...ready, ...terminating];
    const slice = { service: "ns/web", addressType: "IPv4", hasAny: serving.length > 0, ready, serving } as const;
    this.speaker.onWatchEvent({ type: "virtual-ip", name: ADDRESS, vip });
    this.speaker.onWatchEvent({ type: "endpoints", service: "ns/web", endpoints: mergeServiceSlices([slice]) });
    await nextUpdate();
  }

  /** Each session as "PEER ADDRESS", followed by its routes. */
  get sessions(): readonly string[] | undefined {
    return this.desired?.map(({ config, routes }) => [config.peer, config.address, ...routes.keys()].join(" "));
  }
}
