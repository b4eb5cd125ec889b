import { describe, expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { FAULTS, type Fault, injectFault } from "../faults.ts";
import { ADDRESS, allViolations } from "../fixtures.ts";
import { converge } from "../random/random-run.ts";
import { Cluster } from "../world/cluster.ts";

/** A full run tries all pairs, on the holder and on another node. Otherwise each fault runs alone on the holder. */
const SECOND_FAULTS = IS_FULL ? [undefined, ...FAULTS] : [undefined];
const TARGETS = IS_FULL ? (["holder", "other"] as const) : (["holder"] as const);

/** A single fault runs both short and long. A pair runs with one of the two durations. */
function durations(first: Fault, second: Fault | undefined): readonly number[] {
  if (second === undefined) return [400, 14_000];
  return [(FAULTS.indexOf(first) + FAULTS.indexOf(second)) % 2 === 0 ? 400 : 14_000];
}

describe("the invariants hold for every fault and every pair of faults", () => {
  test.each(FAULTS)("%s first", (fault) => {
    const violations: string[] = [];
    for (const second of SECOND_FAULTS) {
      for (const durationMs of durations(fault, second)) {
        for (const target of TARGETS) {
          const cluster = new Cluster({ nodes: 3, addresses: 1, addresses6: 1, drift: 0.02 });
          cluster.run(5_000);
          const holder = cluster.holder(ADDRESS) ?? "";
          const other = cluster.names.find((name) => name !== holder) ?? "";
          injectFault(cluster, fault, target === "holder" ? holder : other, durationMs);
          cluster.run(1_500);
          if (second !== undefined) injectFault(cluster, second, target === "holder" ? other : holder, durationMs);
          cluster.run(durationMs + 2_000);
          cluster.heal();
          converge(cluster);
          const found = allViolations(cluster);
          violations.push(
            ...found.map((violation) => `${fault}, ${second ?? "nothing"}, ${durationMs} ms, ${target}: ${violation}`),
          );
        }
      }
    }
    expect(violations.slice(0, 10).join("\n")).toBe("");
  });
});
