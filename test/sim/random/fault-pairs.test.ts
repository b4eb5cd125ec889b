import { describe, expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { Cluster } from "../world/cluster.ts";
import { FAULTS, type Fault, injectFault } from "./faults.ts";
import { converge } from "./random-run.ts";

/** `make test` runs all pairs, on the holder and on another node. `make check` runs each fault alone on the holder. */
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
      for (const lastMs of durations(fault, second)) {
        for (const where of TARGETS) {
          const cluster = new Cluster({ seed: 99, nodes: 3, addresses: 1, addresses6: 1, drift: 0.02 });
          cluster.run(5_000);
          const holder = cluster.holder("10.0.0.100") ?? "";
          const other = cluster.names.find((name) => name !== holder) ?? "";
          injectFault(cluster, fault, where === "holder" ? holder : other, lastMs);
          cluster.run(1_500);
          if (second !== undefined) injectFault(cluster, second, where === "holder" ? other : holder, lastMs);
          cluster.run(lastMs + 2_000);
          cluster.heal();
          converge(cluster);
          const found = [...cluster.invariants.violations, ...cluster.invariants.convergenceErrors()];
          violations.push(
            ...found.map((violation) => `${fault}, ${second ?? "nothing"}, ${lastMs} ms, ${where}: ${violation}`),
          );
        }
      }
    }
    expect(violations.slice(0, 10).join("\n")).toBe("");
  });
});
