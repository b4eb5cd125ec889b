/**
 * Checks that the alerts and the dashboard use metrics that exist, and that each alert links to a remedy. alerts.e2e.ts
 * runs them in a real Prometheus.
 */
import { expect, test } from "@jest/globals";
import { renderMetrics } from "../../lib/runtime/metrics.ts";
import { MOVE_REASONS } from "../../speaker/layer2/reasons.ts";
import "../../speaker/host/metrics.ts";
import "../../speaker/layer2/io/metrics.ts";
import { isDeadLink, readPage } from "../docs/pages.ts";
import { alerts, queries } from "./monitoring.ts";

const reference = new Set([...readPage("reference.md").matchAll(/`(berth_\w+)/g)].map(([, name = ""]) => name));
const expressions = [
  ...alerts.map(({ alert, expr }) => [alert, expr] as const),
  ...queries.map(({ title, expr }) => [title, expr] as const),
];

test.each(expressions)("%s uses only metrics listed in docs/reference.md", (_name, expr) => {
  const names = [...expr.matchAll(/\bberth_\w+/g)].map(([name]) => name.replace(/_bucket$/, ""));
  expect(names).not.toEqual([]);
  expect(names.filter((name) => !reference.has(name))).toEqual([]);
});

test("every alert has a description and a link to the manual", () => {
  for (const { alert, labels, annotations } of alerts) {
    expect([alert, Object.keys(annotations).sort()]).toEqual([alert, ["description", "runbook", "summary"]]);
    expect([alert, isDeadLink("README.md", annotations["runbook"] ?? "")]).toEqual([alert, false]);
    expect(["critical", "warning"]).toContain(labels["severity"]);
  }
});

test("the alert about moves uses only existing reasons", () => {
  const { expr = "" } = alerts.find(({ alert }) => alert === "BerthFailover") ?? {};
  const pattern = new RegExp(`^(?:${/reason=~"([^"]+)"/.exec(expr)?.[1]})$`);
  expect(MOVE_REASONS.filter((reason) => pattern.test(reason))).toEqual([
    "holder-unreachable",
    "holder-speaker-silent",
    "holder-address-silent",
    "holder-lease-expired",
    "holder-speaker-cut-off",
    "hand-over-network-unavailable",
    "hand-over-agent-not-ready",
    "hand-over-uplink-lost",
    "hand-over-isolated",
  ]);
});

test("counters used by alerts start at 0, because Prometheus sees no increase in a series that starts at 1", async () => {
  const text = await renderMetrics();
  for (const reason of MOVE_REASONS) expect(text).toContain(`berth_speaker_moves_total{reason="${reason}"} `);
  expect(text).toContain('berth_speaker_fences_total{reason="drops"} ');
  expect(text).toContain('berth_speaker_frames_total{what="receive-dropped"} ');
});
