import { describe, expect, test } from "@jest/globals";
import { formatFigure } from "../figures.ts";
import { type Round, responderNames, summary, workloads, workloadsFor } from "./plan.ts";

describe("the figure names", () => {
  test("match the documentation and are unique", () => {
    expect(new Set(responderNames).size).toBe(responderNames.length);
    const documented = [
      "generator",
      "arp/64",
      "nd/64",
      "arp/64/10000",
      "kernel/64",
      "cpu",
      "memory",
      "heap",
      "blocked",
    ];
    expect(responderNames).toEqual(expect.arrayContaining(documented.map((name) => `responder/${name}`)));
  });

  test("the kernel is measured only together with the default number of addresses", () => {
    const wanted = new Set(responderNames);
    const names = (addresses: number) => workloadsFor(addresses, wanted).map(({ name }) => name);
    expect(names(1_000).slice(0, 3)).toEqual(["responder/kernel/1", "responder/arp/1", "responder/nd/1"]);
    expect(names(1).slice(0, 2)).toEqual(["responder/arp/1/1", "responder/nd/1/1"]);
    expect([1, 1_000, 10_000].flatMap(names).sort()).toEqual(workloads.map(({ name }) => name).sort());
    expect(workloadsFor(1_000, new Set(["responder/nd/64"])).map(({ name }) => name)).toEqual(["responder/nd/64"]);
  });
});

describe("the rounds of one figure", () => {
  const round = (perSecond: number, more: Partial<Round> = {}): Round => ({
    ...{ perSecond, replies: perSecond, lost: 0, p50Us: 1000 / perSecond, p99Us: 10_000 / perSecond },
    ...more,
  });

  test("are summarised as medians and total losses", () => {
    const rounds = [round(100, { cpuS: 0.5 }), round(50, { cpuS: 0.5, lost: 3 }), round(10, { cpuS: 0.5, lost: 4 })];
    expect(JSON.parse(formatFigure({ name: "responder/arp/1", unit: "replies/s", ...summary(rounds) }))).toMatchObject({
      value: 50,
      p50Us: 20,
      p99Us: 200,
      lost: 7,
      perCpuSecond: 100,
    });
  });

  test("omit CPU time if none was measured, as for the kernel", () => {
    expect(summary([round(100)]).also).not.toHaveProperty("perCpuSecond");
  });
});
