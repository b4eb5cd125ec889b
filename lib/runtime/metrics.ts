/**
 * Factories for Prometheus counters, gauges and histograms. Metrics are created at module level, and requesting the
 * same name again returns the existing metric. Callers must keep the number of series bounded: label values come from
 * small sets (outcomes, reasons, resources, this node's interfaces, IPPools), never from objects that come and go with
 * workloads.
 */
import { Counter as PromCounter, Gauge as PromGauge, Histogram as PromHistogram, Registry } from "prom-client";
import { BerthError } from "./errors.ts";

type LabelValues<L extends string> = Readonly<Record<L, string>>;

/** These three types narrow prom-client's, so that a missing or misspelt label is a type error. */
interface Counter<L extends string = never> {
  inc(labels: LabelValues<L>, by?: number): void;
  /** Removes one series, for example that of a BGP session that no longer exists. */
  remove(labels: LabelValues<L>): void;
}

interface Gauge<L extends string = never> {
  set(labels: LabelValues<L>, value: number): void;
  /** Removes one series, for example that of an interface that no longer exists. */
  remove(labels: LabelValues<L>): void;
}

interface Histogram<L extends string = never> {
  observe(labels: LabelValues<L>, value: number): void;
}

/** Covers everything from a local cache hit to a request that timed out. */
const DEFAULT_BUCKETS_SECONDS: readonly number[] = [
  0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30,
];

const registry = new Registry();

export function counter<L extends string = never>(name: string, help: string, labels: readonly L[] = []): Counter<L> {
  return getOrCreate(name, PromCounter<L>, () => new PromCounter<L>(commonOptions(name, help, labels)));
}

export function gauge<L extends string = never>(name: string, help: string, labels: readonly L[] = []): Gauge<L> {
  return getOrCreate(name, PromGauge<L>, () => new PromGauge<L>(commonOptions(name, help, labels)));
}

export function histogram<L extends string = never>(
  name: string,
  help: string,
  labels: readonly L[] = [],
  bucketsSeconds: readonly number[] = DEFAULT_BUCKETS_SECONDS,
): Histogram<L> {
  const create = () => new PromHistogram<L>({ ...commonOptions(name, help, labels), buckets: [...bucketsSeconds] });
  return getOrCreate(name, PromHistogram<L>, create);
}

export const METRICS_CONTENT_TYPE: string = registry.contentType;

/** Renders all metrics in the Prometheus text format. */
export function renderMetrics(): Promise<string> {
  return registry.metrics();
}

function commonOptions<L extends string>(name: string, help: string, labels: readonly L[]) {
  if (!name.startsWith("berth_")) throw new BerthError("internal", `metric ${name} must start with berth_`);
  return { name, help, labelNames: [...labels], registers: [registry] };
}

function getOrCreate<M>(name: string, kind: abstract new (...args: never[]) => M, create: () => M): M {
  const existing: unknown = registry.getSingleMetric(name);
  if (existing === undefined) return create();
  if (existing instanceof kind) return existing;
  throw new BerthError("internal", `metric ${name} is already registered with a different type`);
}

/*
 * prom-client's default metrics are not used, because they keep a 10 ms event loop timer running and their names lack
 * our prefix.
 */
new PromGauge({
  name: "berth_process_resident_memory_bytes",
  help: "Resident memory of this process.",
  registers: [registry],
  collect() {
    this.set(process.memoryUsage.rss());
  },
});
const cpuSeconds = (): number => {
  const used = process.cpuUsage();
  return (used.user + used.system) / 1e6;
};
new PromCounter({
  name: "berth_process_cpu_seconds_total",
  help: "Total user and system CPU time used by this process.",
  registers: [registry],
  collect() {
    this.reset();
    this.inc(cpuSeconds());
  },
});
new PromGauge({
  name: "berth_process_cpu_seconds",
  help: "Former name of berth_process_cpu_seconds_total, with the same value.",
  registers: [registry],
  collect() {
    this.set(cpuSeconds());
  },
});
/* A value near 1 means that the event loop is saturated. scheduler.ts measures the resulting lag. */
let utilization = performance.eventLoopUtilization();
new PromGauge({
  name: "berth_process_event_loop_utilization",
  help: "Fraction of time the main thread was busy since the last scrape, from 0 to 1.",
  registers: [registry],
  collect() {
    const now = performance.eventLoopUtilization();
    this.set(performance.eventLoopUtilization(now, utilization).utilization);
    utilization = now;
  },
});
new PromGauge({
  name: "berth_process_start_time_seconds",
  help: "Start time of this process, in seconds since the Unix epoch.",
  registers: [registry],
}).set(Math.round(Date.now() / 1000 - process.uptime()));
