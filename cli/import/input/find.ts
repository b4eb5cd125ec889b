/**
 * Searches the input for a load balancer's configuration: in standalone objects, in lists, in Helm values, and in YAML
 * embedded in a string field. Helm parameters, SOPS-encrypted values and Kustomize patches take effect only when their
 * tool runs, so the final configuration cannot be read from the file. They are reported as problems.
 */

import { asObject, asText, fields, items, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { fail } from "../../../lib/runtime/result.ts";
import { shellQuote } from "../../output/text.ts";
import { parseDocuments } from "./documents.ts";
import { decodeText } from "./encoding.ts";
import { readList, readString } from "./fields.ts";
import { INDIRECT_VALUES_PATH, installsChart, type SpeakerChart, VALUES_PATH } from "./helm.ts";
import { type Change, KUSTOMIZATION_NAME, namedKinds, readChanges } from "./kustomize.ts";
import { type AliasUsage, MAX_EMBEDDING_DEPTH, TOO_DEEPLY_EMBEDDED } from "./limits.ts";
import { addNote, addProblem, childLocation, formatShortList, type InputLocation, type Report } from "./report.ts";
import type { Source, SourceFile, SourceKustomization } from "./sources.ts";

export interface FoundObject {
  readonly raw: JsonObject;
  readonly at: InputLocation;
}

/** How to recognise the objects and settings of one product, that is, one load balancer such as MetalLB. */
export interface ProductMatchers {
  /** Whether an object with this apiVersion and kind belongs to the product. */
  readonly isProductObject: (apiVersion: string, kind: string) => boolean;
  /** Recognises settings that are not a Kubernetes object, such as the content of a ConfigMap or Helm values. */
  readonly isSettings: (raw: JsonObject) => boolean;
  /** Matches strings that are worth parsing as embedded YAML, and Kustomize patches that change the configuration. */
  readonly textPattern: RegExp;
  /** The prefix of a setting that is passed to Helm as an individual parameter. */
  readonly helmParameterPrefix?: string;
  /** Matches the container image that announces the product's addresses. */
  readonly speakerImage?: RegExp;
  readonly speakerChart?: SpeakerChart;
}

export interface FoundConfig {
  readonly objects: readonly FoundObject[];
  readonly settings: readonly FoundObject[];
  readonly services: readonly FoundObject[];
  /** The DaemonSets and static Pods that announce the product's addresses, and the values of a `speakerChart`. */
  readonly speakers: readonly FoundObject[];
  /** Nodes and ServiceCIDRs, whose addresses Berth does not assign. */
  readonly clusterObjects: readonly FoundObject[];
  /** The kinds of all objects in the input, for the error message when no configuration is found. */
  readonly kinds: ReadonlySet<string>;
  /** The top-level objects and the Services of each file, even if its Kustomization does not list it. */
  readonly files: ReadonlyMap<Source, Record<"documents" | "services", readonly FoundObject[]>>;
}

interface Search {
  /** The product's name on the command line. */
  readonly product: string;
  readonly matchers: ProductMatchers;
  readonly report: Report;
  readonly objects: FoundObject[];
  readonly settings: FoundObject[];
  readonly services: FoundObject[];
  readonly speakers: FoundObject[];
  readonly clusterObjects: FoundObject[];
  readonly kinds: Set<string>;
  readonly files: Map<Source, Record<"documents" | "services", readonly FoundObject[]>>;
  readonly aliasUsage: AliasUsage;
  /** The result of `searchSource` for each source, so that none is searched twice. */
  readonly searched: Map<Source, ReadonlySet<string>>;
  /** Changes whose resources are unknown, such as the patches in an object of Flux or Argo CD. */
  readonly patches: { readonly at: InputLocation; readonly change: Change }[];
  /** Files that could not be parsed, and whose text shows no configuration. */
  readonly unreadable: { readonly at: InputLocation; readonly reason: string }[];
  /** How many strings the current document is embedded in. */
  readonly embeddingDepth: number;
  /** Whether the current object installs the `speakerChart`. */
  readonly isInSpeakerChart?: boolean;
}

const ENCRYPTED = /^ENC\[/;
/** Beyond a product's `textPattern`: its Helm values, or a kind that a template supplies. */
const MAY_HOLD_POOL = /\b(configInline|serviceGroup|vip_\w+)\b|(?<![\w-])(cidr|range)-|^kind:.*[{@$]/m;
const IMPORT_INSTEAD = "Import the output of `helm template`, or import from the cluster";

export function findConfig(
  product: string,
  sources: readonly Source[],
  matchers: ProductMatchers,
  report: Report,
): FoundConfig {
  const search = createSearch(product, matchers, report, { bytes: 0 });
  const withConfig = sources.filter((source) => searchSource(search, source).size > 0);
  for (const { at, reason } of search.unreadable) {
    if (withConfig.length === 0) addProblem(report, at, "", reason);
    else addNote(report, at.file, `Skipped, because it cannot be read and mentions no pool. If it matters: ${reason}`);
  }
  const roots = withConfig.flatMap((source) => ("resources" in source ? source.directory : []));
  if (roots.length > 1) {
    const text = `Several Kustomize directories were combined: ${formatShortList(roots)}. If the cluster does not use all of them, name only those that it uses`;
    addNote(report, "", text);
  }
  const kinds = new Set(search.objects.map(({ raw }) => readString(raw["kind"]) ?? ""));
  // Other applications have DaemonSets and HelmReleases too, so a patch of those kinds may be unrelated.
  const sharedKinds = new Set(withConfig.flatMap((source) => [...searchSource(search, source)]));
  for (const { at, change } of search.patches) {
    if (refuseChange(search, at, change, kinds, "DIRECTORY")) continue;
    if (namedKinds(change).some((kind) => sharedKinds.has(kind))) noteChanges(search, at, [change], "DIRECTORY");
  }
  return search;
}

function createSearch(product: string, matchers: ProductMatchers, report: Report, aliasUsage: AliasUsage): Search {
  const found = { objects: [], settings: [], services: [], speakers: [], clusterObjects: [], kinds: new Set<string>() };
  const state = { files: new Map(), searched: new Map(), patches: [], unreadable: [], embeddingDepth: 0 };
  return { ...found, ...state, product, matchers, report, aliasUsage };
}

/** Returns the kinds of the objects in which the source has configuration, with "" for settings outside an object. */
function searchSource(search: Search, source: Source): ReadonlySet<string> {
  const earlier = search.searched.get(source);
  if (earlier !== undefined) return earlier;
  const at = { file: source.name, document: 1, object: "", path: "" };
  const kinds =
    "resources" in source
      ? searchKustomization(search, at, source)
      : collectKinds(search, () => {
          if ("warning" in source) addNote(search.report, source.name, source.warning);
          else if ("objects" in source) visit(search, at, source.objects);
          else if (!skipUnlisted(search, at, source)) searchFile(search, at, source);
        });
  search.searched.set(source, kinds);
  return kinds;
}

function collectKinds({ objects, settings, speakers }: Search, run: () => void): ReadonlySet<string> {
  const lists = [objects, settings, speakers].map((list) => ({ list, start: list.length }));
  run();
  return new Set(lists.flatMap(({ list, start }) => list.slice(start)).map(({ at }) => at.object.split(" ")[0] ?? ""));
}

/** Kustomize ignores a file that it does not list. So does the import, unless the user names the file. */
function skipUnlisted(search: Search, at: InputLocation, file: SourceFile): boolean {
  const { unlistedIn, isFromDirectory = false } = file;
  if (unlistedIn === undefined) return false;
  const trial = createSearch(search.product, search.matchers, { notes: [], problems: [] }, search.aliasUsage);
  if (collectKinds(trial, () => searchFile({ ...trial, files: search.files }, at, file)).size > 0) {
    const text = isFromDirectory
      ? `Skipped, because ${unlistedIn} does not list it. To import it anyway, name it as an argument`
      : `Imported, although ${unlistedIn} does not list it. Check that it is in use`;
    addNote(search.report, file.name, text);
  }
  return isFromDirectory;
}

function searchKustomization(search: Search, at: InputLocation, source: SourceKustomization): ReadonlySet<string> {
  const { directory, resources } = source;
  // No pool or peer depends on its namespace.
  const changes = source.changes.filter(({ field }) => field !== "namespace");
  const kinds = new Set(resources.flatMap((resource) => [...searchSource(search, resource)]));
  const others = changes.filter((change) => !refuseChange(search, at, change, kinds, directory));
  if (kinds.size > 0 && others.length > 0 && !source.isComponent) noteChanges(search, at, others, directory);
  return kinds;
}

function noteChanges(search: Search, at: InputLocation, changes: readonly Change[], directory: string): void {
  const names = [...new Set(changes.map(({ field }) => field))].join(", ");
  const text = `The import does not apply ${names}. If that affects pools, peers or speakers, run \`${renderCommand(search, directory)}\` instead`;
  addNote(search.report, at.object || at.file, text);
}

/** Reports a problem and returns true if the change contains configuration or names one of `kinds`. */
function refuseChange(
  search: Search,
  at: InputLocation,
  change: Change,
  kinds: ReadonlySet<string>,
  directory: string,
): boolean {
  if (!search.matchers.textPattern.test(change.text) && !namedKinds(change).some((kind) => kinds.has(kind)))
    return false;
  const reason = `a Kustomization modifies the configuration, and the import does not apply its changes. Run \`${renderCommand(search, directory)}\`, or import from the cluster`;
  addProblem(search.report, childLocation(at, change.field), "", reason);
  return true;
}

function renderCommand({ product }: Search, directory: string): string {
  return `kubectl kustomize ${shellQuote(directory)} | kubectl berth import ${product} -`;
}

function searchFile(search: Search, at: InputLocation, file: SourceFile): void {
  const { name, content, isFromDirectory } = file;
  const { report, objects, settings, services, speakers, clusterObjects } = search;
  const countResults = (): number =>
    [objects, settings, services, speakers, clusterObjects, report.problems, search.unreadable].reduce(
      (sum, { length }) => sum + length,
      0,
    );
  const [countBefore, servicesBefore] = [countResults(), services.length];
  const { text, guessedEncoding } = decodeText(content);
  if (guessedEncoding !== undefined) {
    const note = "The file is not valid UTF-8 and was read as Windows-1252. If names look wrong, save it as UTF-8";
    addNote(report, name, note);
  }
  const values = searchDocuments(search, at, text);
  const documents = (values ?? []).flat().flatMap((value) => listObjects(fields(value)).map((raw) => ({ raw, at })));
  search.files.set(file, { documents, services: services.slice(servicesBefore) });
  if (isFromDirectory) return;
  if (values?.every((value) => value === null)) addProblem(report, at, "", "the file is empty");
  if (countResults() === countBefore)
    addNote(report, name, "No supported pools, settings or Services found in this file");
}

function listObjects(raw: JsonObject): readonly JsonObject[] {
  if (!Array.isArray(raw["items"])) return [raw];
  return items(itemsWithKind(raw, asText(raw["apiVersion"]), asText(raw["kind"]) ?? "List")).map(fields);
}

/** Returns the spec of a Pod, or of the pods of a DaemonSet. */
export function podSpecOf(raw: JsonObject): JsonObject {
  const spec = fields(raw["spec"]);
  return raw["kind"] === "Pod" ? spec : fields(fields(spec["template"])["spec"]);
}

export function findSpeakerContainer(
  raw: JsonObject,
  { speakerImage }: Pick<ProductMatchers, "speakerImage">,
): JsonObject | undefined {
  return readList(podSpecOf(raw)["containers"])
    .map(fields)
    .find(({ image }) => speakerImage?.test(readString(image) ?? ""));
}

/** Notes the product's objects whose kind is unknown. A misspelt kind would otherwise be dropped silently. */
export function noteUnknownKinds(report: Report, objects: readonly FoundObject[], known: readonly string[]): void {
  for (const { raw, at } of objects) {
    if (known.includes(readString(raw["kind"]) ?? "")) continue;
    const text = "Skipped because its kind is unknown. Check the spelling, and whether you need it";
    addNote(report, at.object, text);
  }
}

/** Parses and searches a whole file, or YAML embedded in a string field. Returns the documents, if they are valid. */
function searchDocuments(search: Search, at: InputLocation, text: string): readonly Json[] | undefined {
  const isFile = search.embeddingDepth === 0;
  const parsed =
    search.embeddingDepth > MAX_EMBEDDING_DEPTH ? fail(TOO_DEEPLY_EMBEDDED) : parseDocuments(text, search.aliasUsage);
  const reportUnreadable = (location: InputLocation, reason: string): void => {
    if (!isFile || "isOverLimit" in parsed || mayHoldPool(search, at.file, text))
      addProblem(search.report, location, "", reason);
    else search.unreadable.push({ at: location, reason });
  };
  if (!parsed.ok) {
    reportUnreadable(at, parsed.reason);
    return undefined;
  }
  const { values, isRepaired } = parsed.value;
  if (isRepaired) {
    const text =
      "Invalid YAML was repaired (tabs, non-standard spaces, or missing --- between objects). Check the result";
    addNote(search.report, at.file, text);
  }
  for (const [index, value] of values.entries()) {
    const location = isFile ? { ...at, document: index + 1 } : at;
    if (!isFile || value === null || typeof value === "object") visit(search, location, value);
    else
      reportUnreadable(location, "expected an object, but found plain text. Export objects with `kubectl get -o yaml`");
  }
  return values;
}

function mayHoldPool({ matchers }: Search, path: string, text: string): boolean {
  const name = path.split(/[/\\]/).at(-1) ?? "";
  // Such as a file that git-crypt has encrypted, which may also have been decoded as UTF-16.
  const isBinary = text.includes("\0") || !/[a-z]{3}/i.test(text);
  return isBinary || matchers.textPattern.test(text) || MAY_HOLD_POOL.test(text) || KUSTOMIZATION_NAME.test(name);
}

function visit(search: Search, at: InputLocation, value: Json | undefined): void {
  const raw = asObject(value);
  if (search.isInSpeakerChart && INDIRECT_VALUES_PATH.test(at.path))
    addNote(search.report, at.object, `The values in ${at.path} were not read. ${IMPORT_INSTEAD}`);
  if (typeof value === "string") visitText(search, at, value);
  else if (Array.isArray(value))
    for (const [index, item] of value.entries()) visit(search, childLocation(at, index), item);
  else if (raw !== undefined) visitMap(search, at, raw);
}

function visitMap(search: Search, at: InputLocation, raw: JsonObject): void {
  const [apiVersion, kind] = [asText(raw["apiVersion"]), asText(raw["kind"])];
  const isObject = kind !== undefined && (apiVersion !== undefined || kind === "List");
  if (isObject && Array.isArray(raw["items"]))
    visit(search, childLocation(at, "items"), itemsWithKind(raw, apiVersion, kind));
  else if (isObject) visitObject(search, at, raw, apiVersion ?? "", kind);
  else if (isKustomization(raw)) visitKustomization(search, at, raw);
  else {
    const { isSettings, speakerChart } = search.matchers;
    if (isSettings(raw)) search.settings.push({ raw, at });
    if (isSpeakerValues(search, at) || speakerChart?.isValues(raw)) search.speakers.push({ raw, at });
    visitFields(installsChart(raw, speakerChart) ? { ...search, isInSpeakerChart: true } : search, at, raw);
  }
}

function isSpeakerValues({ isInSpeakerChart = false }: Search, at: InputLocation): boolean {
  return isInSpeakerChart && VALUES_PATH.test(at.path);
}

/**
 * Items in a list from the API server have no apiVersion or kind, so these are derived from the list: the items of a
 * ServiceList are Services.
 */
function itemsWithKind(raw: JsonObject, apiVersion: string | undefined, kind: string): Json {
  return items(raw["items"]).map((item) => {
    const hasKind = kind === "List" || asObject(item)?.["kind"] !== undefined;
    return hasKind ? item : { apiVersion, kind: kind.replace(/List$/, ""), ...fields(item) };
  });
}

function visitObject(search: Search, at: InputLocation, raw: JsonObject, apiVersion: string, kind: string): void {
  const name = readString(fields(raw["metadata"])["name"]) ?? "";
  search.kinds.add(`${kind} (${apiVersion})`);
  const found = { raw, at: { ...at, object: `${kind} ${name}`.trim(), path: "" } };
  if (search.matchers.isProductObject(apiVersion, kind)) search.objects.push(found);
  else if (apiVersion === "v1" && kind === "Service") search.services.push(found);
  else if (kind === "Node" || kind === "ServiceCIDR") search.clusterObjects.push(found);
  else if (kind === "DaemonSet" || kind === "Pod") {
    if (findSpeakerContainer(raw, search.matchers) !== undefined) search.speakers.push(found);
  } else if (kind === "Kustomization" || kind === "Component") visitKustomization(search, found.at, raw);
  else visitFields(search, found.at, raw);
}

/**
 * Skips `metadata`, where kubectl's last-applied annotation holds an older copy of the object, and `status`, which is
 * not configuration.
 */
function visitFields(search: Search, at: InputLocation, raw: JsonObject): void {
  for (const [field, value] of Object.entries(raw)) {
    if (field === "kustomize") visitKustomization(search, childLocation(at, field), fields(value));
    else if (field !== "metadata" && field !== "status") visit(search, childLocation(at, field), value);
  }
}

function visitText(search: Search, at: InputLocation, text: string): void {
  const { matchers, report } = search;
  if (matchers.helmParameterPrefix !== undefined && text.startsWith(matchers.helmParameterPrefix)) {
    const reason = `settings passed as Helm parameters are not supported. ${IMPORT_INSTEAD}`;
    addProblem(report, { ...at, path: "" }, "", reason);
  } else if (ENCRYPTED.test(text) && at.object.startsWith("ConfigMap")) {
    addProblem(
      report,
      at,
      "",
      "the value is encrypted with SOPS. Import the output of `sops -d`, or import from the cluster",
    );
  } else if (matchers.textPattern.test(text) || isSpeakerValues(search, at)) {
    searchDocuments({ ...search, embeddingDepth: search.embeddingDepth + 1 }, at, text);
  }
}

/** Kustomize also accepts a file without a `kind`. */
function isKustomization(raw: JsonObject): boolean {
  return (
    ["resources", "patches", "patchesStrategicMerge", "patchesJson6902"].filter((field) => field in raw).length > 1
  );
}

/** Kustomize patches look like whole objects but are only fragments, so they cannot be imported. */
function visitKustomization({ patches }: Search, at: InputLocation, raw: JsonObject): void {
  // Flux's other fields, such as healthChecks, name kinds without changing them.
  const isFlux = "spec" in raw;
  const changes = readChanges(isFlux ? fields(raw["spec"]) : raw).filter(({ field }) =>
    isFlux ? field.startsWith("patches") : field !== "namespace",
  );
  for (const change of changes) patches.push({ at: isFlux ? childLocation(at, "spec") : at, change });
}
