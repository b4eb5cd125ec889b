/** docs/reference.md: the fields of an IPPool, the flags and the metrics, from where each is defined. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { load } from "js-yaml";
import { controllerCommand } from "../../controller/flags.ts";
import { speakerCommand } from "../../speaker/flags.ts";

const root = join(import.meta.dirname, "../..");
export const referencePath = join(root, "docs/reference.md");

const head = `# Reference

This page is generated from the code by \`make manifest\`. For event and condition reasons, see [Troubleshooting](troubleshooting.md).
`;

interface Schema {
  readonly description?: string;
  readonly default?: unknown;
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  /** "atomic" for selectors, which everybody knows by their name. */
  readonly "x-kubernetes-map-type"?: string;
}

type Row = readonly string[];
type Flag = ReturnType<typeof speakerCommand>["options"][number];

/** The text of docs/reference.md. */
export function reference(): string {
  const [controller, speaker] = [controllerCommand().options, speakerCommand().options];
  const flags = split(flagsOf(controller), flagsOf(speaker));
  const ofPod = new Set([...controller, ...speaker].filter(isOfPod).map((one) => codeOf(one.envVar)));
  const flagHead = ["flag", "variable", "default", "description"];
  const metricHead = ["metric", "type", "description"];
  return [
    head,
    "## IPPool\n\nFor details, run `kubectl explain ippool.spec` or `kubectl explain ippool.status`.\n",
    table(["field of `spec`", "default", "description"], fieldsOf(poolSpec(), "")),
    "## Flags\n\nEvery flag can also be set as an environment variable: `kubectl -n berth-system set env daemonset/berth-speaker NAME=VALUE`. For the controller, use `deployment/berth-controller`.\n",
    `The manifest sets these variables through the downward API (see \`--help\`): ${[...ofPod].join(", ")}.\n`,
    "### Both programs\n",
    table(flagHead, flags.both),
    "### Controller\n",
    table(flagHead, flags.left),
    "### Speaker\n",
    table(flagHead, flags.right),
    "## Metrics\n\nPrometheus metrics are served at `/metrics`: on port 7472 by the controller, and on port 7473 of each node by the speaker.\n",
    "### Both programs\n",
    table(metricHead, metricsOf("lib")),
    "### Controller\n",
    table(metricHead, metricsOf("controller")),
    "### Speaker\n",
    table(metricHead, metricsOf("speaker")),
  ].join("\n");
}

function table(names: Row, rows: readonly Row[]): string {
  const line = (cells: Row) => `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |\n`;
  return [line(names), `|${"---|".repeat(names.length)}\n`, ...rows.map(line)].join("");
}

function poolSpec(): Schema {
  const crd = load(readFileSync(join(root, "crds/ippool.yaml"), "utf8")) as {
    readonly spec: { readonly versions: readonly { readonly schema: { readonly openAPIV3Schema: Schema } }[] };
  };
  const spec = crd.spec.versions[0]?.schema.openAPIV3Schema.properties?.["spec"];
  if (spec === undefined) throw new Error("crds/ippool.yaml has no spec");
  return spec;
}

function fieldsOf({ properties = {}, required = [] }: Schema, path: string): readonly Row[] {
  return Object.entries(properties).flatMap(([name, field]) => {
    const isNeeded = path === "" && required.includes(name);
    const own = [`\`${path}${name}\``, isNeeded ? "required" : codeOf(field.default), field.description ?? ""];
    const isSelector = field["x-kubernetes-map-type"] === "atomic";
    return [own, ...(isSelector ? [] : fieldsOf(field, `${path}${name}.`))];
  });
}

function codeOf(value: unknown): string {
  return value === undefined || value === "" ? "" : `\`${String(value)}\``;
}

/** Nobody chooses such a flag: its value comes from the pod. */
function isOfPod({ description }: Flag): boolean {
  return description.includes("(downward API:");
}

function flagsOf(flags: readonly Flag[]): readonly Row[] {
  const settings = flags.filter((one) => one.long !== "--version" && !isOfPod(one));
  return settings.map((one) => [
    `\`${one.flags}\``,
    codeOf(one.envVar),
    codeOf(one.defaultValue),
    [one.description, ...(one.argChoices === undefined ? [] : [one.argChoices.join(", ")])].join(": "),
  ]);
}

/** What both lists have, word for word, and what is left of each. */
function split(left: readonly Row[], right: readonly Row[]) {
  const among = (rows: readonly Row[]) => (row: Row) => rows.some((one) => one.join("|") === row.join("|"));
  const both = left.filter(among(right));
  const others = (rows: readonly Row[]) => rows.filter((row) => !among(both)(row));
  return { both, left: others(left), right: others(right) };
}

/** Read as text: a metric that is made stands in a register that every program of a test run shares. */
function metricsOf(directory: string): readonly Row[] {
  const paths = globSync(`${directory}/**/*.ts`, { cwd: root }).sort();
  const text = paths.map((path) => readFileSync(join(root, path), "utf8")).join("\n");
  const made = text.matchAll(/\b(counter|gauge|histogram)\(\s*"(berth_\w+)",\s*"([^"]+)"(?:,\s*\[([^\]]*)\])?/g);
  const ofProcess = text.matchAll(/new Prom(\w+)\(\{\s*name: "(berth_\w+)",\s*help: "([^"]+)"/g);
  return [...made, ...ofProcess].map(([, kind = "", name = "", help = "", labels = ""]) => {
    const named = [...labels.matchAll(/"(\w+)"/g)].map(([, label = ""]) => label).join(", ");
    return [`\`${name}${named === "" ? "" : `{${named}}`}\``, kind.toLowerCase(), help.replace(/\.$/, "")];
  });
}
