/**
 * Warns about everything in the input that can change or create a Service when Kustomize, Flux, Argo CD or Helm runs.
 * The import evaluates none of it, and leaves out each Service that may change: a patch made from its manifest could
 * move its address. In doubt, a change counts, because that only costs a warning.
 */
import { IPS_ANNOTATION, POOL_ANNOTATION, SHARING_ANNOTATION } from "../../../controller/ipam/rules/requests.ts";
import { fields, type JsonObject, sortedJson } from "../../../lib/model/decode.ts";
import { parseService } from "../../../lib/model/service.ts";
import { joinWithLimit } from "../../../lib/model/text.ts";
import { shellQuote } from "../../output/text.ts";
import { readList, readString } from "../input/fields.ts";
import type { FoundConfig, FoundObject } from "../input/find.ts";
import { changesDelivery, DEFAULT_NAMESPACE, readDeliveries } from "../input/gitops.ts";
import { type Change, formatFields, mayBeLoadBalancer, mayChangeService } from "../input/kustomize.ts";
import { addNote, deduplicate, formatShortList, type Note, type Report } from "../input/report.ts";
import type { Source, SourceFile, SourceKustomization } from "../input/sources.ts";
import type { ServiceRules } from "./migration.ts";

/** Why a Service may differ from its manifest. */
interface Cause {
  readonly text: string;
  /** The outermost Kustomize directory, if `kubectl kustomize` evaluates the cause. */
  readonly root?: string | undefined;
}

interface Findings {
  readonly found: FoundConfig;
  readonly rules: ServiceRules;
  readonly causes: Map<FoundObject, Cause[]>;
  /** What asks for a LoadBalancer Service or for its address, outside a Service. */
  readonly requests: Note[];
  /** What may create Services without saying so, such as a Helm chart. */
  readonly generators: Set<string>;
}

const MAX_FULL_WARNINGS = 10;
const MAX_NAMES = 100;
/** A variable of Flux or Kustomize, a Go template, a placeholder of argocd-vault-plugin, or a SOPS-encrypted value. */
const PLACEHOLDER = /\$\{\w+\}?|\$\([A-Z_]+\)|\{\{|<path:|ENC\[/;
const LOAD_BALANCER =
  /(type|value)["']?: *["']?LoadBalancer\b|loadBalancerIP["']?: *["']?(?!null)[\w$]|[./]loadBalancerIP$/im;
/** A qualified name, and its value if that is a list of addresses. */
const ANNOTATION = /(?<![\w.-])([a-z0-9.-]+\/[\w-]+)(?:["']?: *["']?(\w*[.:][\da-f.:,]+)(?![\w-]))?/g;
const READ_BY_BERTH = /^(metallb\.io|metallb\.universe\.tf|berth\.dev)\/(address-pool|loadBal|allow-sh|ips|pool|shar)/;

/** Returns the Services that are as the input describes them. */
export function selectEvaluatedServices(
  report: Report,
  sources: readonly Source[],
  found: FoundConfig,
  rules: ServiceRules,
): readonly FoundObject[] {
  const { causes, requests, generators } = findUnevaluated(sources, found, rules);
  const [notes, omitted] = [[] as Note[], new Set<string>()];
  for (const [about, copies] of Map.groupBy(found.services, describeObject)) {
    // A copy from the cluster is the result of every change.
    const live = copies.filter(({ raw }) => (parseService(raw)?.ingress.length ?? 0) > 0);
    const reasons = (live.length > 0 ? [] : copies)
      .filter(({ raw }) => mayBeLoadBalancer(raw))
      .flatMap((copy) => [...(causes.get(copy) ?? []), ...findPlaceholders(copy, rules)]);
    const versions = new Set(
      live.length > 0
        ? live.map(({ raw }) =>
            parseService(raw)
              ?.ingress.map(({ ip }) => ip)
              .join(),
          )
        : copies.map(({ raw }) => sortedJson({ spec: raw["spec"], annotations: annotationsOf(raw) })),
    );
    const files = formatShortList([...new Set(copies.map(({ at }) => at.file))]);
    const differs = versions.size > 1 && copies.some(({ raw }) => mayBeLoadBalancer(raw));
    if (reasons.length === 0 && !differs) continue;
    omitted.add(about);
    const roots = reasons.map(({ root }) => root);
    const text =
      reasons.length > 0
        ? `the import does not evaluate ${formatShortList([...new Set(reasons.map(({ text }) => text))])}. ${formatRemedy(roots)}`
        : "its definitions differ. Import only the one in use, or import from the cluster";
    notes.push({ about: `${about} (${files})`, text: `Not checked and gets no patch, because ${text}` });
  }
  addLimited(report, notes, "More Services were not checked and get no patch");
  addLimited(report, deduplicate(requests), "More Services get no patch, because they are configured in");
  for (const { about } of requests) generators.delete(about);
  const text = `Services from ${formatShortList([...generators])} are not checked and get no patch, because the import does not generate them. ${formatRemedy([])}`;
  if (generators.size > 0) addNote(report, "", text);
  return found.services.filter((service) => !omitted.has(describeObject(service)));
}

function findUnevaluated(sources: readonly Source[], found: FoundConfig, rules: ServiceRules): Findings {
  const findings: Findings = { found, rules, causes: new Map(), requests: [], generators: new Set() };
  for (const { documents, services } of found.files.values()) {
    const topLevel = new Set(documents.map(describeObject));
    for (const service of services.filter((one) => !topLevel.has(describeObject(one))))
      findings.causes.set(service, [{ text: "the object or the values that contain it" }]);
  }
  for (const root of sources.filter((source) => "resources" in source))
    for (const source of withResources([root]).filter((one) => "resources" in one))
      checkChanges(findings, source.name, source.changes, [source], root.isComponent ? undefined : root.directory);
  const local = withResources(sources).filter((source) => "content" in source || "resources" in source);
  const config = new Set(found.objects.map(({ raw }) => raw["kind"]));
  for (const document of [...found.files.values()].flatMap(({ documents }) => documents)) {
    const { kind } = document.raw;
    if (kind !== "Service" && kind !== "CustomResourceDefinition" && !config.has(kind))
      checkDocument(findings, document, local);
  }
  return findings;
}

function checkChanges(
  { found, rules, causes, requests, generators }: Findings,
  about: string,
  changes: readonly Change[],
  scope: readonly Source[],
  directory?: string,
): void {
  const services = withResources(scope).flatMap((source) => found.files.get(source)?.services ?? []);
  for (const change of changes) {
    const text = `${change.field} in ${about}`;
    const isIndirect = changesDelivery(change);
    const root = isIndirect ? undefined : directory;
    const changed = isIndirect ? found.services : services.filter(({ raw }) => mayChangeService(change, raw));
    for (const service of changed) {
      const earlier = causes.get(service) ?? [];
      if (change !== DEFAULT_NAMESPACE || !earlier.some((cause) => /^[\w ]*namespace in /i.test(cause.text)))
        causes.set(service, [...earlier, { text, root }]);
    }
    const loadBalancers = changed.filter(({ raw }) => mayBeLoadBalancer(raw));
    const setsType = loadBalancers.length < changed.length && /\bLoadBalancer\b|spec[./]type\b/.test(change.text);
    if (loadBalancers.length === 0 || setsType)
      requests.push(...describeRequest(text, change.text, rules, root, setsType));
    if (["helmCharts", "generators"].includes(change.field)) generators.add(text);
  }
}

function checkDocument(
  findings: Findings,
  document: FoundObject,
  local: readonly (SourceFile | SourceKustomization)[],
): void {
  const { found, rules, requests, generators } = findings;
  const { metadata, status, ...raw } = document.raw;
  const [about, countBefore] = [describeObject(document), requests.length];
  for (const { directory, changes } of readDeliveries(document, rules.product)) {
    const scope = local.filter(({ path = "/" }) => directory !== undefined && path.includes(directory));
    if (scope.length === 0) generators.add(about);
    // Standard input can come from any directory.
    checkChanges(findings, about, changes, [...scope, ...local.filter(({ path }) => path === undefined)]);
    for (const file of scope.filter((source) => "content" in source)) {
      const isSkipped = file.isFromDirectory && file.unlistedIn && !scope.some(({ name }) => name === file.unlistedIn);
      const text = `Its Services get no patch, because ${file.unlistedIn} does not list it, although ${about} applies it. ${formatRemedy([])}`;
      if (isSkipped && found.files.get(file)?.services.some((service) => mayBeLoadBalancer(service.raw)))
        requests.push({ about: file.name, text });
    }
  }
  if (raw["kind"] === "Gateway" && readList(fields(raw["spec"])["addresses"]).length > 0) {
    const text = `Sets spec.addresses on a Service that is not checked and gets no patch. ${formatRemedy([])}, and add ${IPS_ANNOTATION} to spec.infrastructure.annotations`;
    requests.push({ about, text });
  }
  // An Ingress passes its annotations on to a Service.
  if (requests.length === countBefore)
    requests.push(...describeRequest(about, formatFields("", [raw, annotationsOf(document.raw)]), rules));
}

/** Returns the sources and all that they include, each once. */
function withResources(sources: readonly Source[]): readonly Source[] {
  const all = new Set(sources);
  for (const source of all) if ("resources" in source) for (const resource of source.resources) all.add(resource);
  return [...all];
}

/** Leaves out kubectl's older copy of the object. */
function annotationsOf({ metadata }: JsonObject): JsonObject {
  const { "kubectl.kubernetes.io/last-applied-configuration": _, ...others } = fields(fields(metadata)["annotations"]);
  return others;
}

function describeObject({ raw, at }: FoundObject): string {
  const names = ["namespace", "name"].flatMap((field) => readString(fields(raw["metadata"])[field]) || []);
  return names.length === 0 ? at.file : `${readString(raw["kind"]) ?? at.file} ${names.join("/")}`;
}

function findPlaceholders({ raw }: FoundObject, rules: ServiceRules): readonly Cause[] {
  const [{ name, namespace }, { type, loadBalancerIP }] = [fields(raw["metadata"]), fields(raw["spec"])];
  const annotations = Object.entries(annotationsOf(raw)).filter(([key]) => findReplacement(key, rules) !== undefined);
  return [...Object.entries({ name, namespace, type, loadBalancerIP }), ...annotations].flatMap(([field, value]) => {
    // YAML reads an unquoted {{ template }} as a map.
    const match = typeof value === "object" && value !== null ? "{{" : PLACEHOLDER.exec(readString(value) ?? "")?.[0];
    return match === undefined ? [] : { text: `${match.startsWith("$") ? match : "the placeholder"} in ${field}` };
  });
}

/** Returns the annotation that Berth reads for the same request, or undefined if `name` is not a request. */
function findReplacement(name: string, rules: ServiceRules): string | undefined {
  if (READ_BY_BERTH.test(name)) return name;
  const service = parseService({ metadata: { name: "example", annotations: { [name]: "192.0.2.1" } } });
  const { ips, pool, sharingKey } = service === undefined ? {} : rules.readRequests(service);
  return ips ? IPS_ANNOTATION : pool ? POOL_ANNOTATION : sharingKey ? SHARING_ANNOTATION : undefined;
}

/** Searches text instead of fields, because each chart, operator and patch format has its own place for them. */
function describeRequest(about: string, text: string, rules: ServiceRules, root?: string, setsType = false): Note[] {
  // Helm parameters escape dots with a backslash, and JSON patches write a slash as ~1.
  const plain = text
    .replace(/^[ \t]*#.*|\\/gm, "")
    .replace(/annotations[./]/gi, " ")
    .replaceAll("~1", "/");
  const [settings, additions] = [new Set<string>(), new Set<string>()];
  for (const [, name = "", value] of plain.matchAll(ANNOTATION)) {
    const replacement = findReplacement(name, rules);
    if (replacement !== undefined) settings.add(value === undefined ? name : `${name}: ${value}`);
    if (replacement !== undefined && replacement !== name) additions.add(replacement);
  }
  if (settings.size === 0 && !setsType && !LOAD_BALANCER.test(plain)) return [];
  const what =
    settings.size === 0 ? "Configures a LoadBalancer Service" : `Sets ${formatShortList([...settings])} on a Service`;
  const add = additions.size === 0 ? "" : `, and add ${[...additions].join(" and ")} here too`;
  return [{ about, text: `${what} that is not checked and gets no patch. ${formatRemedy([root])}${add}` }];
}

function formatRemedy(roots: readonly (string | undefined)[]): string {
  const commands = [...new Set(roots)].map((root) => root && `\`kubectl kustomize ${shellQuote(root)}\``);
  if (commands.length === 0 || commands.includes(undefined)) return "Import from the cluster";
  return `Import the pools with the output of ${commands.slice(0, 3).join(" or ")} instead, or import from the cluster`;
}

function addLimited(report: Report, notes: readonly Note[], summary: string): void {
  report.notes.push(...notes.slice(0, MAX_FULL_WARNINGS));
  const rest = notes.slice(MAX_FULL_WARNINGS).map(({ about }) => about);
  if (rest.length > 0) addNote(report, "", `${summary}: ${joinWithLimit(rest, MAX_NAMES)}. ${formatRemedy([])}`);
}
