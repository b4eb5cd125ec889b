/** Speaker states that are reported to the operator, once when they begin and once when they end. */

import { expect, test } from "@jest/globals";
import { type Logger, silentLogger } from "../../../../lib/runtime/log.ts";
import { renderMetrics } from "../../../../lib/runtime/metrics.ts";
import { type AddressState, initialAddressState } from "../../../../speaker/layer2/election/state.ts";
import { failoverDurationMs, StateReporter } from "../../../../speaker/layer2/io/state-reporter.ts";
import { initialSpeakerState } from "../../../../speaker/layer2/node/initial-state.ts";
import type { BrokenPath } from "../../../../speaker/layer2/peers/broken-paths.ts";
import { onVerdict } from "../../../../speaker/layer2/peers/verdicts.ts";
import { vipOf } from "../../../objects.ts";
import { record } from "../node/startup-inputs.ts";

const BROKEN: BrokenPath = { instance: "i-n2", sinceMs: 0, untilMs: 30_000, count: 0, isReported: false };

test("reports broken paths by peer and interface, and counts them", async () => {
  const lines: string[] = [];
  const logAt = (level: string) => (fields: Record<string, unknown>, message: string) =>
    void lines.push(`${level} ${String(fields["peer"])} ${String(fields["interface"])}: ${message}`);
  const log: Logger = { ...silentLogger, warn: logAt("warn"), info: logAt("info") };
  const gauges = new StateReporter(log);
  const show = (...paths: readonly (readonly [string, boolean])[]): void => {
    const map = new Map(paths.map(([key, isReported]) => [key, { ...BROKEN, isReported }]));
    gauges.update({ ...initialSpeakerState("n1", "i-n1", 0), brokenPaths: map });
  };
  show();
  show(["n2 eth0", false]);
  expect(lines).toEqual([]);
  show(["n2 eth0", true]);
  show(["n2 eth0", true], ["n3 eth1", true]);
  show(["n2 eth0", true], ["n3 eth1", true]);
  expect(await renderMetrics()).toMatch(/^berth_speaker_broken_paths 2$/m);
  show(["n3 eth1", true]);
  expect(lines).toEqual([
    "warn n2 eth0: Path to peer is broken: it reports this node as down, and this node receives nothing from it",
    "warn n3 eth1: Path to peer is broken: it reports this node as down, and this node receives nothing from it",
    "info n2 eth0: Path to peer is no longer broken: the peer is reachable or gone",
  ]);
});

test("the gauges follow addresses that are announced, rewritten and deleted", async () => {
  const announcing = { interface: "eth0", mac: "02:00:00:00:00:01", generation: 1, sinceMs: 0, lastResort: 0 } as const;
  const held = (epoch: number) => ({ ...initialAddressState(record("n1", epoch), 0), announcing });
  const reporter = new StateReporter(silentLogger);
  const gaugesFor = async (addresses: Record<string, AddressState>) => {
    reporter.update({ ...initialSpeakerState("n1", "i-n1", 0), addresses: new Map(Object.entries(addresses)) });
    const text = await renderMetrics();
    return [/^berth_speaker_addresses_held (\d+)$/m, /^berth_speaker_epoch_max (\d+)$/m].map((line) =>
      Number(line.exec(text)?.[1]),
    );
  };
  const first = held(2);
  expect(await gaugesFor({ first, second: held(5) })).toEqual([2, 5]);
  expect(await gaugesFor({ first, second: held(6) })).toEqual([2, 6]);
  expect(await gaugesFor({ first, second: { ...held(7), announcing: undefined } })).toEqual([1, 2]);
  expect(await gaugesFor({})).toEqual([0, 0]);
});

test("counts addresses in conflict with a foreign host while this node holds them", async () => {
  const foreign = { mac: "02:aa:00:00:00:01", sinceMs: 0 };
  const announcement = {
    interface: "eth0",
    mac: "02:00:00:00:00:01",
    generation: 1,
    sinceMs: 0,
    lastResort: 0,
  } as const;
  const held = {
    ...initialAddressState(vipOf("10.0.0.1", undefined), 0),
    announcing: announcement,
    foreignHost: foreign,
  };
  const addresses = [held, { ...held, foreignHost: undefined }, { ...held, announcing: undefined }];
  const state = initialSpeakerState("n1", "i-n1", 0);
  new StateReporter(silentLogger).update({
    ...state,
    addresses: new Map(addresses.map((one, at) => [String(at), one])),
  });
  expect(await renderMetrics()).toMatch(/^berth_speaker_addresses_contested 1$/m);
});

test("measures an outage from the dead node's last reply until its address is announced again", () => {
  const held = vipOf("10.0.0.1", undefined, { holder: { node: "n2", epoch: 3 } });
  const verdicts = onVerdict(
    { ...initialSpeakerState("n1", "i-n1", 0), linksLoaded: false },
    {
      ...{ node: "n2", interface: "eth0", kind: "gone", addresses: [] },
      reachableVoters: 2,
      voters: 3,
      reachableNonVoters: 0,
      sinceLastReplyMs: 250,
    },
    1_000,
  );
  const state = { vips: new Map([["a", held]]), verdicts };
  const moved = { name: "a", interface: "eth0", reason: "holder-unreachable" } as const;
  expect(failoverDurationMs(state, moved, 1_060)).toBe(310);
  expect(failoverDurationMs(state, { ...moved, reason: "hand-over-shutdown" }, 1_060)).toBeUndefined();
  expect(failoverDurationMs(state, { ...moved, interface: "eth1" }, 1_060)).toBeUndefined();
});
