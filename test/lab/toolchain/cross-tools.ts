import { parsePlatforms, platformNames } from "../../../scripts/image/platform.ts";
import { missingTools } from "../../../scripts/image/tools.ts";
import { searchPath } from "../host/run.ts";
import { unpackPrograms } from "./packages.ts";

/** Puts the cross compiler and QEMU from the cache on this process's PATH. The image build would install them. */
export async function useCrossTools(): Promise<void> {
  process.env["PATH"] = searchPath;
  await unpackPrograms(console.log, missingTools(parsePlatforms(platformNames.join(",")) ?? []));
}
