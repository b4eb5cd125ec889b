/**
 * Finds what configures a load balancer, wherever it stands: objects by themselves, in lists, in the values of a chart, as YAML within
 * YAML. What a tool fills in or changes later cannot be read from a file, and is told.
 */
import { asObject, asText, fields, items, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { parseDocuments } from "./documents.ts";
import { textOf } from "./fields.ts";
import { inside, type Place, type Report, refuse, tell } from "./report.ts";
import { decodeText } from "./text.ts";

export interface SourceFile {
  readonly name: string;
  /** The bytes as they are, whatever their encoding; or text that came from elsewhere. */
  readonly content: Uint8Array | string;
}

export interface Found {
  readonly raw: JsonObject;
  readonly at: Place;
}

/** How the objects and settings of one product are known. */
export interface Marks {
  /** By apiVersion and kind. */
  readonly isOwn: (apiVersion: string, kind: string) => boolean;
  /** A map that is no object: the text of a ConfigMap, the values of a chart. */
  readonly isSettings: (raw: JsonObject) => boolean;
  /** In a text that is worth reading as YAML, and in a patch that changes what is sought. */
  readonly text: RegExp;
  /** The beginning of a setting that is handed to Helm by itself, as a parameter. */
  readonly parameter?: string;
}

export interface Findings {
  readonly objects: readonly Found[];
  readonly settings: readonly Found[];
  readonly services: readonly Found[];
  /** The kinds of all objects, to say what was there where nothing was found. */
  readonly kinds: ReadonlySet<string>;
}

interface Search {
  readonly marks: Marks;
  readonly report: Report;
  readonly objects: Found[];
  readonly settings: Found[];
  readonly services: Found[];
  readonly kinds: Set<string>;
}

const ENCRYPTED = /^ENC\[/;
const IMPORT_INSTEAD = "Import the output of `helm template`, or import from the cluster";

export function findAll(files: readonly SourceFile[], marks: Marks, report: Report): Findings {
  const search: Search = { marks, report, objects: [], settings: [], services: [], kinds: new Set() };
  const count = (): number =>
    [search.objects, search.settings, search.services, report.problems].reduce((sum, { length }) => sum + length, 0);
  for (const { name, content } of files) {
    const before = count();
    const { text, guessed } = decodeText(content);
    if (guessed !== undefined) {
      tell(
        report,
        name,
        "The file is not valid UTF-8 and was read as Windows-1252. If names look wrong, save it as UTF-8",
      );
    }
    readText(search, { file: name, document: 1, object: "", path: "" }, text);
    if (count() === before) tell(report, name, "No supported pools, settings or Services found in this file");
  }
  return search;
}

/** Objects of the product that configure nothing here: a misspelt kind would otherwise be lost without a word. */
export function tellKinds(report: Report, objects: readonly Found[], known: readonly string[]): void {
  for (const { raw, at } of objects) {
    if (known.includes(textOf(raw["kind"]) ?? "")) continue;
    const text = "Skipped because its kind is unknown. Check the spelling, and whether you need it";
    tell(report, at.object, text);
  }
}

/** A file, or a text within an object. */
function readText(search: Search, at: Place, text: string): void {
  const isFile = at.path === "";
  const read = parseDocuments(text);
  if (!read.ok) {
    refuse(search.report, at, "", read.reason);
    return;
  }
  const { values, isMended } = read.value;
  if (isMended) {
    const text =
      "Invalid YAML was repaired (tabs, non-standard spaces, or missing --- between objects). Check the result";
    tell(search.report, at.file, text);
  }
  if (isFile && values.every((value) => value === null)) refuse(search.report, at, "", "the file is empty");
  for (const [index, value] of values.entries()) {
    const place = isFile ? { ...at, document: index + 1 } : at;
    if (!isFile || value === null || typeof value === "object") visit(search, place, value);
    else
      refuse(
        search.report,
        place,
        "",
        "expected an object, but found plain text. Export objects with `kubectl get -o yaml`",
      );
  }
}

function visit(search: Search, at: Place, value: Json | undefined): void {
  const raw = asObject(value);
  if (typeof value === "string") visitText(search, at, value);
  else if (Array.isArray(value)) for (const [index, item] of value.entries()) visit(search, inside(at, index), item);
  else if (raw !== undefined) visitMap(search, at, raw);
}

function visitMap(search: Search, at: Place, raw: JsonObject): void {
  const [apiVersion, kind] = [asText(raw["apiVersion"]), asText(raw["kind"])];
  const isObject = kind !== undefined && (apiVersion !== undefined || kind === "List");
  if (isObject && Array.isArray(raw["items"])) visit(search, inside(at, "items"), itemsOf(raw, apiVersion, kind));
  else if (isObject) visitObject(search, at, raw, apiVersion ?? "", kind);
  else if (isKustomization(raw)) visitKustomization(search, at, raw);
  else {
    if (search.marks.isSettings(raw)) search.settings.push({ raw, at });
    visitFields(search, at, raw);
  }
}

/** In a list of the API server itself the items have neither apiVersion nor kind: those of a ServiceList are Services. */
function itemsOf(raw: JsonObject, apiVersion: string | undefined, kind: string): Json {
  return items(raw["items"]).map((item) => {
    const isNamed = kind === "List" || asObject(item)?.["kind"] !== undefined;
    return isNamed ? item : { apiVersion, kind: kind.replace(/List$/, ""), ...fields(item) };
  });
}

function visitObject(search: Search, at: Place, raw: JsonObject, apiVersion: string, kind: string): void {
  const name = textOf(fields(raw["metadata"])["name"]) ?? "";
  search.kinds.add(`${kind} (${apiVersion})`);
  const found = { raw, at: { ...at, object: `${kind} ${name}`.trim(), path: "" } };
  if (search.marks.isOwn(apiVersion, kind)) search.objects.push(found);
  else if (apiVersion === "v1" && kind === "Service") search.services.push(found);
  else if (kind === "Kustomization") visitKustomization(search, found.at, raw);
  else visitFields(search, found.at, raw);
}

/** `metadata` has older copies of the object (kubectl's annotation), and `status` is nobody's wish. */
function visitFields(search: Search, at: Place, raw: JsonObject): void {
  for (const [field, value] of Object.entries(raw)) {
    if (field !== "metadata" && field !== "status") visit(search, inside(at, field), value);
  }
}

function visitText(search: Search, at: Place, text: string): void {
  const { marks, report } = search;
  if (marks.parameter !== undefined && text.startsWith(marks.parameter)) {
    const reason = `settings passed as Helm parameters are not supported. ${IMPORT_INSTEAD}`;
    refuse(report, { ...at, path: "" }, "", reason);
  } else if (ENCRYPTED.test(text) && at.object.startsWith("ConfigMap")) {
    refuse(
      report,
      at,
      "",
      "the value is encrypted with SOPS. Import the output of `sops -d`, or import from the cluster",
    );
  } else if (marks.text.test(text)) {
    readText(search, at.path === "" ? { ...at, path: "text" } : at, text);
  }
}

/** kustomize takes a file without a kind, too. */
function isKustomization(raw: JsonObject): boolean {
  return (
    ["resources", "patches", "patchesStrategicMerge", "patchesJson6902"].filter((field) => field in raw).length > 1
  );
}

/** Its patches look like objects and are parts of them. */
function visitKustomization({ marks, report }: Search, at: Place, raw: JsonObject): void {
  if (!marks.text.test(JSON.stringify(raw))) return;
  const reason =
    "a Kustomization modifies objects in other files and cannot be imported directly. Import the output of `kubectl kustomize DIRECTORY`, or import from the cluster";
  refuse(report, at, "", reason);
}
