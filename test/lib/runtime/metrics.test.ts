import { expect, jest, test } from "@jest/globals";
import { counter, gauge, histogram, METRICS_CONTENT_TYPE, renderMetrics } from "../../../lib/runtime/metrics.ts";
import { systemScheduler } from "../../../lib/runtime/scheduler.ts";

async function series(prefix: string): Promise<string[]> {
  return (await renderMetrics()).split("\n").filter((line) => line.startsWith(prefix));
}

test("counters add up per label value", async () => {
  const moves = counter("berth_test_moves_total", "Moves.", ["reason"]);
  moves.inc({ reason: "carrier" });
  moves.inc({ reason: "carrier" }, 2);
  expect(await series("berth_test_moves_total{")).toEqual(['berth_test_moves_total{reason="carrier"} 3']);
});

test("a removed gauge series disappears", async () => {
  const held = gauge("berth_test_held", "Held.", ["interface"]);
  held.set({ interface: "eth0" }, 4);
  held.set({ interface: "eth1" }, 5);
  held.remove({ interface: "eth0" });
  expect(await series("berth_test_held{")).toEqual(['berth_test_held{interface="eth1"} 5']);
});

test("a histogram counts into its buckets", async () => {
  const seconds = histogram("berth_test_seconds", "Seconds.", [], [1, 2]);
  seconds.observe({}, 1.5);
  expect(await series("berth_test_seconds_bucket")).toEqual([
    'berth_test_seconds_bucket{le="1"} 0',
    'berth_test_seconds_bucket{le="2"} 1',
    'berth_test_seconds_bucket{le="+Inf"} 1',
  ]);
});

test("returns the same metric for the same name, and rejects another type or prefix", async () => {
  counter("berth_test_same_total", "Same.").inc({});
  counter("berth_test_same_total", "Same.").inc({});
  expect(await series("berth_test_same_total")).toEqual(["berth_test_same_total 2"]);
  expect(() => gauge("berth_test_same_total", "Same.")).toThrow("a different type");
  expect(() => counter("test_total", "Wrong.")).toThrow("must start with berth_");
});

test("exports the process's memory, CPU time and start time", async () => {
  for (const name of ["resident_memory_bytes", "cpu_seconds_total", "cpu_seconds", "start_time_seconds"]) {
    const [line] = await series(`berth_process_${name} `);
    expect(Number(line?.split(" ")[1])).toBeGreaterThan(0);
  }
  expect(METRICS_CONTENT_TYPE).toContain("text/plain");
});

test("a timer that runs late counts as lag of the event loop", async () => {
  const sum = async () => Number((await series("berth_process_event_loop_lag_seconds_sum"))[0]?.split(" ")[1]);
  const before = await sum();
  const now = jest.spyOn(performance, "now").mockReturnValue(performance.now() - 3_000);
  const ran = new Promise<void>((resolve) => systemScheduler.after(0, resolve));
  now.mockRestore();
  await ran;
  expect((await sum()) - before).toBeGreaterThanOrEqual(3);
});
