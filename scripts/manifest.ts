/**
 * `make manifest`: writes deploy/berth.yaml, the chart's copy of it, and docs/reference.md. A test fails if they are
 * out of date.
 */
import { writeFileSync } from "node:fs";
import { buildManifest, chartManifestPath, manifestPath } from "./deploy/manifest.ts";
import { buildReference, referencePath } from "./deploy/reference.ts";

for (const path of [manifestPath, chartManifestPath]) writeFileSync(path, buildManifest());
writeFileSync(referencePath, buildReference());
