/**
 * Runs an import and returns its output. Every object is validated against its schema and the model, and every IPPool
 * also against the controller.
 */
import { expect } from "@jest/globals";
import { loadAll } from "js-yaml";
import { importFrom, type Product } from "../../../cli/import/import.ts";
import { compilePool, isFatal } from "../../../controller/ipam/pools/pool-config.ts";
import { parseBGPPeer } from "../../../lib/model/bgp/peer.ts";
import { fields, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { parseIPPool } from "../../../lib/model/ip-pool.ts";
import { readCrd, schemaOf, violations } from "../../crds/schema.ts";

interface ImportOutput {
  /** IPPool specs by name. */
  readonly pools: Readonly<Record<string, JsonObject>>;
  /** BGPPeer specs by name. */
  readonly peers: Readonly<Record<string, JsonObject>>;
  /** Merge patches by `namespace/name`: annotations, and the fields of the spec. */
  readonly services: Readonly<Record<string, JsonObject>>;
  /** Each note is `about: text`, or only the text. */
  readonly notes: readonly string[];
  readonly problems: readonly string[];
  readonly yaml: string;
}

const schema = schemaOf(readCrd("ippool.yaml"));
const peerSchema = schemaOf(readCrd("bgppeer.yaml"));

/** Imports `contents` as the files 1.yaml, 2.yaml and so on. */
export function runImport(product: Product, ...contents: readonly (string | Uint8Array)[]): ImportOutput {
  const files = contents.map((content, index) => ({ name: `${index + 1}.yaml`, content }));
  const { objects, notes, problems, yaml } = importFrom(product, files);
  const pools = objects.filter((one) => one.kind === "IPPool");
  for (const pool of pools) expectValid(pool as unknown as Json);
  const peers = objects.filter((one) => one.kind === "BGPPeer");
  for (const peer of peers) {
    expect(violations(peerSchema, { ...peer })).toEqual([]);
    expect(parseBGPPeer({ ...peer })).toBeDefined();
  }
  const written = loadAll(yaml).flatMap((document) => document ?? []);
  expect(written).toEqual(problems.length === 0 ? [...pools, ...peers] : []);
  const patches = objects.flatMap((one) => (one.kind === "Service" ? [one] : []));
  return {
    pools: Object.fromEntries(pools.map(({ metadata, spec }) => [metadata.name, fields(spec as Json)])),
    peers: Object.fromEntries(peers.map(({ metadata, spec }) => [metadata.name, spec])),
    services: Object.fromEntries(
      patches.map(({ metadata: { namespace, name, annotations }, spec }) => [
        `${namespace}/${name}`,
        { ...annotations, ...spec },
      ]),
    ),
    notes: notes.map(({ about, text }) => (about === "" ? text : `${about}: ${text}`)),
    problems: problems.map(({ text }) => text),
    yaml,
  };
}

function expectValid(pool: Json): void {
  expect(violations(schema, pool)).toEqual([]);
  const parsed = parseIPPool(pool);
  expect(parsed).toBeDefined();
  if (parsed === undefined) return;
  const { problems } = compilePool(parsed.meta.name, parsed);
  expect(problems.filter(({ reason }) => isFatal(reason) || reason === "Empty")).toEqual([]);
  // Check the rendered text, since that is all that the user gets.
  expect(parsed.meta.name).toMatch(/^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$/);
}
