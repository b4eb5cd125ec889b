/** Debian's Prometheus for tests. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { waitFor } from "../lab/host/run.ts";
import type { Spawned } from "../lab/network/spawned.ts";
import { unpackedPackages } from "../lab/toolchain/packages.ts";
import type { Rules } from "./monitoring.ts";

/** The directory with `prometheus` and `promtool`. */
export async function prometheusPrograms(): Promise<string> {
  return join(await unpackedPackages("prometheus"), "usr/bin");
}

export interface ScrapeTarget {
  /** ADDRESS:PORT. */
  readonly address: string;
  /** Default /metrics. */
  readonly path?: string;
}

export interface PrometheusOptions {
  /** The ADDRESS:PORT to listen on, which must be reachable from the test and from where Prometheus runs. */
  readonly listen: string;
  readonly scraped: readonly ScrapeTarget[];
  readonly rules: Rules;
  /** Starts a program that runs until it is stopped. */
  readonly spawn: (argv: readonly string[]) => Spawned;
}

interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly values: readonly (readonly [number, string])[];
}

/** A running Prometheus that scrapes every second. */
export class Prometheus {
  readonly #process: Spawned;
  readonly #directory: string;
  readonly #url: string;

  private constructor(process: Spawned, directory: string, url: string) {
    this.#process = process;
    this.#directory = directory;
    this.#url = url;
  }

  /** Starts Prometheus and waits until it responds. */
  static async start({ listen, scraped, rules, spawn }: PrometheusOptions): Promise<Prometheus> {
    const programs = await prometheusPrograms();
    const directory = mkdtempSync(join(tmpdir(), "berth-prometheus-"));
    const jobs = scraped.map(({ address, path = "/metrics" }) => ({
      job_name: `${address}${path}`,
      metrics_path: path,
      static_configs: [{ targets: [address] }],
    }));
    const config = {
      global: { scrape_interval: "1s", scrape_timeout: "1s", evaluation_interval: "1s" },
      rule_files: [join(directory, "rules.yaml")],
      scrape_configs: jobs,
    };
    // JSON is YAML.
    writeFileSync(join(directory, "rules.yaml"), JSON.stringify(rules));
    writeFileSync(join(directory, "prometheus.yaml"), JSON.stringify(config));
    const process = spawn([
      join(programs, "prometheus"),
      `--config.file=${join(directory, "prometheus.yaml")}`,
      `--storage.tsdb.path=${join(directory, "data")}`,
      `--web.listen-address=${listen}`,
    ]);
    const prometheus = new Prometheus(process, directory, `http://${listen}`);
    try {
      const isReady = async () => ((await fetch(`http://${listen}/-/ready`)).ok ? true : undefined);
      await waitFor("Prometheus to answer", isReady, { timeoutMs: 60_000 });
    } catch (thrown) {
      await prometheus.stop();
      throw new Error(`Prometheus did not start: ${process.stderr.slice(-1000)}`, { cause: thrown });
    }
    return prometheus;
  }

  /**
   * Runs a range query over the last `seconds`, like a Grafana panel. Throws Prometheus' error for an invalid query.
   */
  async range(query: string, seconds: number): Promise<readonly Series[]> {
    const end = Date.now() / 1_000;
    const asked = new URLSearchParams({ query, start: `${end - seconds}`, end: `${end}`, step: "1" });
    return (await this.#get<{ readonly result: readonly Series[] }>(`query_range?${asked}`)).result;
  }

  /** The alerts that fire, by name, each once. */
  async firing(): Promise<readonly string[]> {
    const { alerts } = await this.#get<{ alerts: readonly { labels: Record<string, string>; state: string }[] }>(
      "alerts",
    );
    const names = alerts.filter(({ state }) => state === "firing").map(({ labels }) => labels["alertname"] ?? "");
    return [...new Set(names)].sort();
  }

  async #get<T>(path: string): Promise<T> {
    const response = await fetch(`${this.#url}/api/v1/${path}`);
    const answer = (await response.json()) as { readonly data?: T; readonly error?: string };
    if (answer.data === undefined) throw new Error(`Prometheus: ${answer.error ?? response.status}`);
    return answer.data;
  }

  async stop(): Promise<void> {
    await this.#process.stop();
    rmSync(this.#directory, { recursive: true });
  }
}

/** Whether a graph would show anything. Quantiles and ratios without samples are NaN. */
export function hasData(found: readonly Series[]): boolean {
  return found.some(({ values }) => values.some(([, value]) => Number.isFinite(Number(value))));
}
