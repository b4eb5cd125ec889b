/** Generates docs/reference.md from the definitions of the IPPool fields, the flags and the metrics. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { load } from "js-yaml";
import { controllerCommand } from "../../controller/flags.ts";
import { speakerCommand } from "../../speaker/flags.ts";

const root = join(import.meta.dirname, "../..");
export const referencePath = join(root, "docs/reference.md");

const header = `# Reference

This page is generated from the code by \`make manifest\`. For event and condition reasons, see [Troubleshooting](troubleshooting.md).

Berth's *controller* assigns addresses from IPPools to Services, and creates a *VirtualIP* object for each address. A *speaker* runs on every node and renews a Lease as its heartbeat. One node, the *holder*, announces each address by replying to ARP or NDP. [The election](election.md) explains how it is chosen.
`;

interface Schema {
  readonly description?: string;
  readonly default?: unknown;
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  /** "atomic" for label selectors, whose fields are well known and are not listed. */
  readonly "x-kubernetes-map-type"?: string;
}

type Row = readonly string[];
type Flag = ReturnType<typeof speakerCommand>["options"][number];

export function buildReference(): string {
  const [controller, speaker] = [controllerCommand().options, speakerCommand().options];
  const flags = splitCommonRows(flagRows(controller), flagRows(speaker));
  const downwardApiVariables = new Set(
    [...controller, ...speaker].filter(isDownwardApiFlag).map((flag) => formatAsCode(flag.envVar)),
  );
  const flagColumns = ["flag", "variable", "default", "description"];
  const metricColumns = ["metric", "type", "description"];
  return [
    header,
    "## IPPool\n\nFor details, run `kubectl explain ippool.spec` or `kubectl explain ippool.status`.\n",
    markdownTable(["field of `spec`", "default", "description"], fieldRows(readPoolSpecSchema(), "")),
    "## Flags\n\nEvery flag can also be set as an environment variable: `kubectl -n berth-system set env daemonset/berth-speaker NAME=VALUE`. For the controller, use `deployment/berth-controller`.\n",
    `The manifest sets these variables through the downward API (see \`--help\`): ${[...downwardApiVariables].join(", ")}.\n`,
    "### Both programs\n",
    markdownTable(flagColumns, flags.both),
    "### Controller\n",
    markdownTable(flagColumns, flags.left),
    "### Speaker\n",
    markdownTable(flagColumns, flags.right),
    "## Metrics\n\nPrometheus metrics are served at `/metrics`: on port 7472 by the controller, and on port 7473 of each node by the speaker.\n",
    "### Both programs\n",
    markdownTable(metricColumns, metricRows("lib")),
    "### Controller\n",
    markdownTable(metricColumns, metricRows("controller")),
    "### Speaker\n",
    markdownTable(metricColumns, metricRows("speaker")),
  ].join("\n");
}

function markdownTable(names: Row, rows: readonly Row[]): string {
  const line = (cells: Row) => `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |\n`;
  return [line(names), `|${"---|".repeat(names.length)}\n`, ...rows.map(line)].join("");
}

function readPoolSpecSchema(): Schema {
  const crd = load(readFileSync(join(root, "crds/ippool.yaml"), "utf8")) as {
    readonly spec: { readonly versions: readonly { readonly schema: { readonly openAPIV3Schema: Schema } }[] };
  };
  const spec = crd.spec.versions[0]?.schema.openAPIV3Schema.properties?.["spec"];
  if (spec === undefined) throw new Error("crds/ippool.yaml has no spec");
  return spec;
}

function fieldRows({ properties = {}, required = [] }: Schema, path: string): readonly Row[] {
  return Object.entries(properties).flatMap(([name, field]) => {
    const isRequired = path === "" && required.includes(name);
    const row = [`\`${path}${name}\``, isRequired ? "required" : formatAsCode(field.default), field.description ?? ""];
    const isSelector = field["x-kubernetes-map-type"] === "atomic";
    return [row, ...(isSelector ? [] : fieldRows(field, `${path}${name}.`))];
  });
}

function formatAsCode(value: unknown): string {
  return value === undefined || value === "" ? "" : `\`${String(value)}\``;
}

/** Users do not set these flags, because the manifest fills them from the pod. */
function isDownwardApiFlag({ description }: Flag): boolean {
  return description.includes("(downward API:");
}

function flagRows(flags: readonly Flag[]): readonly Row[] {
  const settings = flags.filter((flag) => flag.long !== "--version" && !isDownwardApiFlag(flag));
  return settings.map((flag) => [
    `\`${flag.flags}\``,
    formatAsCode(flag.envVar),
    formatAsCode(flag.defaultValue),
    [flag.description, ...(flag.argChoices === undefined ? [] : [flag.argChoices.join(", ")])].join(": "),
  ]);
}

/** Separates the rows that are identical in both lists from those that are unique to each. */
function splitCommonRows(left: readonly Row[], right: readonly Row[]) {
  const isIn = (rows: readonly Row[]) => (row: Row) => rows.some((other) => other.join("|") === row.join("|"));
  const both = left.filter(isIn(right));
  const withoutCommon = (rows: readonly Row[]) => rows.filter((row) => !isIn(both)(row));
  return { both, left: withoutCommon(left), right: withoutCommon(right) };
}

/**
 * Finds the metrics by scanning the source text. Importing the modules and listing the registered metrics would not
 * work: in a test run all programs share one registry, so it would not show which program has which metric.
 */
function metricRows(directory: string): readonly Row[] {
  const paths = globSync(`${directory}/**/*.ts`, { cwd: root }).sort();
  const text = paths.map((path) => readFileSync(join(root, path), "utf8")).join("\n");
  const factoryMetrics = text.matchAll(
    /\b(counter|gauge|histogram)\(\s*"(berth_\w+)",\s*"([^"]+)"(?:,\s*\[([^\]]*)\])?/g,
  );
  const processMetrics = text.matchAll(/new Prom(\w+)\(\{\s*name: "(berth_\w+)",\s*help: "([^"]+)"/g);
  return [...factoryMetrics, ...processMetrics].map(([, kind = "", name = "", help = "", labels = ""]) => {
    const labelNames = [...labels.matchAll(/"(\w+)"/g)].map(([, label = ""]) => label).join(", ");
    return [`\`${name}${labelNames === "" ? "" : `{${labelNames}}`}\``, kind.toLowerCase(), help.replace(/\.$/, "")];
  });
}
