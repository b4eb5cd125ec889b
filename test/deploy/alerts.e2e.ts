/**
 * Tests the alerts and the dashboard with Debian's promtool and Prometheus, against the metrics that both programs
 * export.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "@jest/globals";
import "../../controller/app.ts";
import "../../lib/kube/client.ts";
import { counter, gauge, histogram, renderMetrics } from "../../lib/runtime/metrics.ts";
import "../../speaker/lease/heartbeat-loop.ts";
import "../../speaker/bgp/io/metrics.ts";
import "../../speaker/host/metrics.ts";
import "../../speaker/layer2/io/metrics.ts";
import "../../speaker/nftables/io/metrics.ts";
import { listMetrics, type Metric } from "../../scripts/deploy/reference.ts";
import { runOrThrow, waitFor } from "../lab/host/run.ts";
import { Spawned } from "../lab/network/spawned.ts";
import { type AlertCase, alertCases, healthy } from "./alert-cases.ts";
import { alerts, expandVariables, queries, rules } from "./monitoring.ts";
import { hasData, Prometheus, prometheusPrograms } from "./prometheus.ts";

describe("the alerts", () => {
  const directory = mkdtempSync(join(tmpdir(), "berth-alerts-"));
  let promtool: string;

  beforeAll(async () => {
    promtool = join(await prometheusPrograms(), "promtool");
    // JSON is YAML.
    writeFileSync(join(directory, "rules.yaml"), JSON.stringify(rules));
  }, 600_000);

  afterAll(() => rmSync(directory, { recursive: true }));

  /** Checks that exactly these alerts fire after 75 minutes. */
  async function expectFiring(metrics: Readonly<Record<string, string>>, firing: readonly string[]): Promise<void> {
    const story = {
      interval: "1m",
      input_series: Object.entries({ ...healthy, ...metrics }).map(([series, values]) => ({ series, values })),
      promql_expr_test: [
        {
          expr: 'ALERTS{alertstate="firing"}',
          eval_time: "75m",
          exp_samples: firing.map((labels) => ({ labels, value: 1 })),
        },
      ],
    };
    const file = join(directory, "story.yaml");
    writeFileSync(file, JSON.stringify({ rule_files: ["rules.yaml"], evaluation_interval: "1m", tests: [story] }));
    await runOrThrow([promtool, "test", "rules", file]);
  }

  test("pass promtool's check, including their templates", async () => {
    expect(await runOrThrow([promtool, "check", "rules", join(directory, "rules.yaml")])).toContain(
      `${alerts.length} rules`,
    );
  });

  test("none fires in a healthy cluster with allocations, drains and timely takeovers", () => expectFiring({}, []));

  test("a BGPPeer for which no node reports a session counts as down", () =>
    expectFiring({ 'berth_bgp_sessions{peer="rack"}': "0x90", 'berth_bgp_sessions_established{peer="rack"}': "0x90" }, [
      'ALERTS{alertname="BerthBGPSessionDown", alertstate="firing", severity="warning", peer="rack"}',
    ]));

  test("an address whose holder's Lease has expired counts as unannounced", () =>
    expectFiring({ 'berth_layer2_addresses_unannounced{instance="c1", status="Unknown"}': "0x30 1x60" }, [
      'ALERTS{alertname="BerthAddressUnannounced", alertstate="firing", severity="critical", instance="c1", status="Unknown"}',
    ]));

  test("each has a test case", () => {
    expect(alertCases.map(({ alert }) => alert)).toEqual(alerts.map(({ alert }) => alert));
  });

  test.each(alertCases)(
    "$alert is the only alert that fires, and has the labels that its text uses",
    async (one: AlertCase) => {
      const { labels = {}, annotations = {} } = alerts.find(({ alert }) => alert === one.alert) ?? {};
      const named = [
        ...Object.values(annotations)
          .join()
          .matchAll(/\$labels\.(\w+)/g),
      ].map(([, label = ""]) => label);
      expect(Object.keys(one.labels)).toEqual(expect.arrayContaining(named));
      const all = Object.entries({ alertname: one.alert, alertstate: "firing", ...labels, ...one.labels });
      await expectFiring(one.metrics, [`ALERTS{${all.map(([name, value]) => `${name}="${value}"`).join()}}`]);
    },
  );
});

describe("the dashboard", () => {
  let server: Server;
  let prometheus: Prometheus;

  beforeAll(async () => {
    const metricsOf = (program: string) => [...listMetrics("lib"), ...listMetrics(program)];
    const ownMetrics = { "/controller": metricsOf("controller"), "/speaker": metricsOf("speaker") };
    server = createServer(async ({ url = "" }, response) => {
      const own = ownMetrics[url as keyof typeof ownMetrics] ?? [];
      for (const metric of own) recordSample(metric);
      const names = new Set(own.map(({ name }) => name));
      const blocks = (await renderMetrics()).split("\n\n");
      response.end(`${blocks.filter((block) => names.has(block.split(" ")[2] ?? "")).join("\n")}\n`);
    });
    const port = await listen(server);
    const free = createServer();
    const own = await listen(free);
    await new Promise((resolve) => free.close(resolve));
    prometheus = await Prometheus.start({
      listen: `127.0.0.1:${own}`,
      scraped: Object.keys(ownMetrics).map((path) => ({ address: `127.0.0.1:${port}`, path })),
      rules,
      spawn: (argv) => new Spawned(argv),
    });
    const known = async () =>
      hasData(await prometheus.range("rate(berth_process_cpu_seconds_total[5s])", 5)) ? true : undefined;
    await waitFor("some seconds of metrics", known, { timeoutMs: 30_000 });
  }, 600_000);

  afterAll(async () => {
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
    await prometheus.stop();
  });

  test.each(queries)("$title: $expr", async ({ expr }) => {
    const found = async () => (hasData(await prometheus.range(expandVariables(expr, "5s"), 10)) ? true : undefined);
    await waitFor("data", found, { timeoutMs: 10_000 });
  });
});

/** The label values that panels select. Other labels get an arbitrary value. */
const queriedLabelValues: Readonly<Record<string, readonly string[]>> = {
  what: ["arp-reply", "unknown-address"],
  reason: ["holder-unreachable"],
  resource: ["leases"],
};

/** Increments a metric or sets it to 1. The process metrics update themselves. */
function recordSample({ name, labels, kind }: Metric): void {
  if (name.startsWith("berth_process_")) return;
  const most = Math.max(1, ...labels.map((label) => queriedLabelValues[label]?.length ?? 1));
  for (let index = 0; index < most; index += 1) {
    const values = Object.fromEntries(labels.map((label) => [label, queriedLabelValues[label]?.[index] ?? "some"]));
    if (kind === "counter") counter<string>(name, "", labels).inc(values);
    else if (kind === "gauge") gauge<string>(name, "", labels).set(values, 1);
    else histogram<string>(name, "", labels).observe(values, 0.3);
  }
}

/** On any free port of 127.0.0.1. */
async function listen(server: Server): Promise<number> {
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  const address = server.address();
  return typeof address === "object" && address !== null ? address.port : 0;
}
