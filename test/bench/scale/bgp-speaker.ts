/** The BGP side of one speaker, with a real route table whose router reads at once. */
import { parseVirtualIP } from "../../../lib/model/virtual-ip.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import type { BgpEngine, SessionStatus } from "../../../speaker/bgp/engine.ts";
import { BgpSpeaker } from "../../../speaker/bgp/io/bgp-speaker.ts";
import { RouteTable } from "../../../speaker/bgp/protocol/route-table.ts";
import { mergeServiceSlices } from "../../../speaker/eligibility/endpoints.ts";
import { FakeApi, FakeTime, settle } from "../../lib/kube/fakes.ts";
import { seededRandom } from "../../seeded-random.ts";
import { addressOf, bgpPeer, type Change, NODES, nodeName, range, virtualIp } from "./bgp-cluster.ts";

export const INSTANCE = "0b6f3c1e-52d4-4a8e-9c57-000000000000/5f2a91c4";
const NODE = nodeName(0);

function createEngine(onChange: (sessions: readonly SessionStatus[]) => void): BgpEngine {
  const path = { localAsn: 64_512, isInternal: false, hasFourByteAsns: true };
  const table = new RouteTable(path, [4], { 4: [{ family: 4, value: 1n }], 6: [] });
  const session = { peer: "tor", address: "192.0.2.1", isEstablished: true, reason: "", message: "" };
  return {
    configure([desired]) {
      const before = table.announced;
      table.setRoutes(desired?.routes ?? new Map());
      while (table.takeUpdates().length > 0);
      if (table.announced !== before) queueMicrotask(() => onChange([{ ...session, announced: table.announced }]));
    },
    stop: async () => {},
  };
}

export class MeasuredSpeaker {
  report = "";
  readonly #api = new FakeApi();
  readonly #time = new FakeTime();
  readonly #speaker = new BgpSpeaker({
    node: NODE,
    instance: INSTANCE,
    strictExcludeLabel: false,
    api: this.#api,
    namespace: "berth-system",
    deps: { clock: this.#time, random: seededRandom(1), log: silentLogger, scheduler: this.#time },
    createEngine,
    readGateways: () => [],
    readLease: () => undefined,
    onReport: (report) => {
      this.report = report;
    },
  });

  async start(addresses: number): Promise<this> {
    this.#speaker.start();
    await this.#api.last.answer({ metadata: { resourceVersion: "1" }, items: [bgpPeer()] });
    for (const index of range(addresses)) {
      this.setVip(index);
      void this.setPods(`web-${index}`, 3);
    }
    this.#speaker.onWatchEvent({ type: "synced" });
    this.#speaker.onProxyReady(true);
    this.#speaker.onHeartbeatEvent({ type: "acting", adopt: "" });
    await this.setNode({});
    return this;
  }

  setVip(index: number): Promise<void> {
    this.#speaker.onWatchEvent({ type: "virtual-ip", name: addressOf(index), vip: parseVirtualIP(virtualIp(index)) });
    return settle();
  }

  setPods(name: string, count: number): Promise<void> {
    const [service, ready] = [`default/${name}`, range(count).map((pod) => nodeName(1 + pod))];
    const endpoints = mergeServiceSlices([{ service, addressType: "IPv4", hasAny: count > 0, ready, serving: ready }]);
    this.#speaker.onWatchEvent({ type: "endpoints", service, endpoints });
    return settle();
  }

  setNode(labels: Readonly<Record<string, string>>, drained = false): Promise<void> {
    const flags = {
      ready: true,
      networkUnavailable: false,
      agentNotReady: false,
      excluded: false,
      drained,
      outOfService: false,
      internalIps: [],
      kubeletPort: 10_250,
    };
    this.#speaker.onWatchEvent({ type: "node", name: NODE, node: { labels: { role: "worker", ...labels }, ...flags } });
    return settle();
  }

  setConnectedNodes(count: number, resourceVersion: string): Promise<void> {
    const peer = bgpPeer(range(count).map((index) => ({ name: nodeName(index), rank: 0 })));
    this.#api.watches[0]?.handlers.onEvent("MODIFIED", { ...peer, metadata: { name: "tor", resourceVersion } });
    return settle();
  }
}

export async function speakerChanges(addresses: number): Promise<readonly Change[]> {
  const speaker = await new MeasuredSpeaker().start(addresses);
  const runs = 30;
  return [
    { name: "irrelevant-label", runs, apply: (run) => speaker.setNode({ build: String(run) }) },
    { name: "unrelated-slice", runs, apply: (run) => speaker.setPods("database", 1 + (run % 3)) },
    { name: "pod-added", runs, apply: (run) => speaker.setPods("web-1", 4 + run) },
    { name: "virtualip-status", runs, apply: (run) => speaker.setVip(run) },
    { name: "bgppeer-status", runs, apply: (run) => speaker.setConnectedNodes(NODES - (run % 2), String(2 + run)) },
    {
      name: "one-route",
      runs,
      apply: (run) => speaker.setPods("web-2", run % 2),
      also: () => ({ reportBytes: speaker.report.length }),
    },
    { name: "all-routes", runs: 6, apply: (run) => speaker.setNode({}, run % 2 === 0) },
  ];
}
