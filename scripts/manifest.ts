/**
 * `make manifest`: writes deploy/berth.yaml, deploy/recommended/, charts/berth/files/ and docs/reference.md. A test
 * fails if they are out of date.
 */
import { copyFileSync, writeFileSync } from "node:fs";
import {
  buildManifest,
  buildRecommendedManifest,
  chartCopies,
  manifestPath,
  recommendedManifestPath,
} from "./deploy/manifest.ts";
import { buildReference, referencePath } from "./deploy/reference.ts";

writeFileSync(manifestPath, buildManifest());
writeFileSync(recommendedManifestPath, buildRecommendedManifest());
for (const [copy, source] of chartCopies) copyFileSync(source, copy);
writeFileSync(referencePath, buildReference());
