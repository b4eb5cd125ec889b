/** Loads the alerts and the dashboard from deploy/optional for the tests. */
import { readFileSync } from "node:fs";
import { load } from "js-yaml";

export interface Alert {
  readonly alert: string;
  readonly expr: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

/** A Prometheus rules file, which is the `spec` of the PrometheusRule. */
export interface Rules {
  readonly groups: readonly { readonly name: string; readonly rules: readonly Alert[] }[];
}

interface Panel {
  readonly title: string;
  readonly type: string;
  readonly targets?: readonly { readonly expr: string }[];
}

export interface PanelQuery {
  readonly title: string;
  readonly expr: string;
}

function read(name: string): string {
  return readFileSync(new URL(`../../deploy/optional/${name}`, import.meta.url), "utf8");
}

export const rules = (load(read("prometheus-rules.yaml")) as { readonly spec: Rules }).spec;
export const alerts: readonly Alert[] = rules.groups.flatMap((group) => group.rules);

const { panels } = JSON.parse(read("grafana-dashboard.json")) as { readonly panels: readonly Panel[] };

/** Every query of the dashboard. Rows are headings and have none. */
export const queries: readonly PanelQuery[] = panels
  .filter(({ type }) => type !== "row")
  .flatMap(({ title, targets = [] }) => targets.map(({ expr }) => ({ title, expr })));

/**
 * Substitutes the variables of a query, as Grafana does.
 * @param range the window for rates and increases, such as "30s"
 */
export function expandVariables(expr: string, range: string): string {
  return expr.replaceAll("$__rate_interval", range).replaceAll("$__range", range);
}
