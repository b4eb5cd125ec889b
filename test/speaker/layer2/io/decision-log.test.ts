/** The speaker logs each decision with its reason, and at debug level also its inputs. */
import { expect, test } from "@jest/globals";
import type { KubeApi } from "../../../../lib/kube/api.ts";
import { fields, items, type Json } from "../../../../lib/model/decode.ts";
import { virtualIPJson } from "../../../../lib/model/virtual-ip.ts";
import { createLogger, type LogLevel } from "../../../../lib/runtime/log.ts";
import { Layer2Speaker } from "../../../../speaker/layer2/io/layer2-speaker.ts";
import type { SpeakerInput } from "../../../../speaker/layer2/node/state.ts";
import type { FromWorker, ToWorker } from "../../../../speaker/layer2/worker/messages.ts";
import { FakeTime } from "../../../lib/kube/fakes.ts";
import { clientOf } from "../../../lib/kube/memory-api.ts";
import { macOf, nodeObject, virtualIP } from "../../../sim/world/objects.ts";
import { ADDRESS, record, STARTUP_INPUTS, vipEvent, worker } from "../node/startup-inputs.ts";

const FOREIGN = "de:ad:00:00:00:01";

/** An API server that accepts every write. */
function writes(): KubeApi {
  const vip = virtualIP(ADDRESS, 11);
  const { meta, ...spec } = vip;
  return clientOf(async (_verb, _path, body, patch): Promise<Json> => {
    if (patch !== "json") return {};
    const { value } = fields(items(body).at(-1));
    const holder = fields(value)["holder"] ?? value ?? null;
    return { ...fields(virtualIPJson(meta.name, spec)), metadata: { ...meta }, status: { holder } };
  });
}

class Speaker {
  readonly time = new FakeTime();
  readonly log;
  readonly #lines: Readonly<Record<string, unknown>>[] = [];
  readonly #toWorker: ToWorker[] = [];
  readonly #shell: Layer2Speaker;
  #fromWorker: (message: FromWorker) => void = () => {};

  constructor(level: LogLevel) {
    this.log = createLogger({ name: "s", level, sink: { write: (line) => this.#lines.push(JSON.parse(line)) } });
    this.#shell = new Layer2Speaker({
      ...{ node: "n1", instance: "i-n1", announcesDespiteExcludeLabel: true, podName: "pod" },
      ...{ api: writes(), clock: this.time, scheduler: this.time, log: this.log },
      frames: {
        send: (message) => void this.#toWorker.push(message),
        onMessage: (callback) => {
          this.#fromWorker = callback;
        },
      },
      heartbeat: { setNodeInfo: () => {}, send: () => {} },
      ...{ relistIfStale: () => {}, onReady: () => {} },
    });
  }

  async receive(...inputs: readonly SpeakerInput[]): Promise<void> {
    for (const input of inputs) {
      if (input.type === "worker") this.#fromWorker(input.message);
      else this.#shell.post(input);
    }
    await this.time.advance(50);
    const table = this.#toWorker.findLast((one) => one.type === "table");
    if (table !== undefined) this.#fromWorker({ type: "applied", generation: table.generation });
    await this.time.advance(50);
  }

  /** Completes the worker's pending probes without any reply. */
  async unanswered(): Promise<void> {
    await this.time.advance(5_000);
    const probe = this.#toWorker.findLast((one) => one.type === "probe");
    if (probe === undefined) throw new Error("no probe was requested");
    await this.receive(worker({ type: "probed", id: probe.id, address: ADDRESS, replies: [], sent: true }));
  }

  /** `level reason: message` of each line since the last call. */
  logSummaries(): readonly string[] {
    return this.#lines.splice(0).map(({ level, reason, msg }) => `${String(level)} ${String(reason)}: ${String(msg)}`);
  }

  /** The log lines, except the worker's table confirmations. */
  lines(): readonly Readonly<Record<string, unknown>>[] {
    return this.#lines.splice(0).filter(({ type }) => type !== "applied");
  }
}

async function holding(level: LogLevel = "info"): Promise<Speaker> {
  const speaker = new Speaker(level);
  await speaker.receive(...STARTUP_INPUTS, vipEvent(record("n1", 3)));
  return speaker;
}

test("logs an address getting its first holder", async () => {
  const speaker = new Speaker("info");
  await speaker.receive(...STARTUP_INPUTS, { type: "virtual-ip", name: ADDRESS, vip: virtualIP(ADDRESS, 10) });
  await speaker.unanswered();
  expect(speaker.logSummaries()).toEqual([
    "info first-holder: Updated holder record",
    "info first-holder: Started announcing address",
    `info Announced: Node n1 announces ${ADDRESS} on eth0 with MAC ${macOf("n1")}`,
  ]);
});

test("logs each address that moves off a drained node", async () => {
  const speaker = await holding();
  speaker.lines();
  await speaker.receive({ type: "node", name: "n1", node: nodeObject({ drained: true }) });
  await speaker.receive(
    worker({ type: "heard", address: ADDRESS, interface: "eth0", mac: macOf("n2"), kind: "announcement" }),
  );
  expect(speaker.logSummaries()).toEqual([
    "info hand-over-drained: Updated holder record",
    "info successor-heard: Stopped announcing address",
  ]);
});

test("logs a foreign host that also replies for the address", async () => {
  const speaker = await holding();
  speaker.lines();
  await speaker.receive(
    worker({ type: "heard", address: ADDRESS, interface: "eth0", mac: FOREIGN, kind: "announcement" }),
  );
  expect(speaker.logSummaries()).toEqual([
    `info ForeignHost: ${FOREIGN}, a host outside the cluster, replies for ${ADDRESS} as well. Change that host's address`,
  ]);
});

test("logs a peer becoming unresponsive and recovering, but not each repeat of the verdict", async () => {
  const speaker = await holding();
  speaker.lines();
  const verdict: FromWorker = {
    ...{ type: "verdict", node: "n2", interface: "eth0", kind: "gone", addresses: [] },
    ...{ reachableVoters: 1, voters: 2, reachableNonVoters: 0, sinceLastReplyMs: 300 },
  };
  await speaker.receive(worker(verdict));
  await speaker.receive(worker(verdict));
  expect(speaker.logSummaries()).toEqual(["info gone: Probed host is unresponsive"]);
  await speaker.receive(worker({ type: "peer-returned", node: "n2", interface: "eth0" }));
  expect(speaker.logSummaries()).toEqual(["info gone: Probed host is no longer unresponsive"]);
});

test("at debug level, logs received frames and each address's candidates, even when nothing changes", async () => {
  const speaker = await holding();
  speaker.lines();
  speaker.log.level = "debug";
  await speaker.receive(worker({ type: "peer-reached", node: "n2", interface: "eth0" }));
  expect(speaker.lines()).toMatchObject([
    { msg: "Received frame worker message", type: "peer-reached", node: "n2" },
    {
      msg: "Candidate nodes for address, best first",
      vip: ADDRESS,
      candidates: expect.stringMatching(/^(n1, n2|n2, n1)$/),
    },
  ]);
  await speaker.receive({ type: "node", name: "n2", node: nodeObject({ outOfService: true }) });
  expect(speaker.lines()).toMatchObject([{ vip: ADDRESS, candidates: "n1", others: "n2: out-of-service" }]);
  speaker.log.level = "info";
  await speaker.receive({ type: "tick" });
  speaker.log.level = "debug";
  await speaker.receive({ type: "tick" });
  expect(speaker.lines()).toMatchObject([{ vip: ADDRESS }]);
});
