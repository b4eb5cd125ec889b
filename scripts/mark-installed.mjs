// The last part of the "prepare" script. Writes the Makefile's stamp, so that make does not install everything again.
import { writeFileSync } from "node:fs";
import { join } from "node:path";

// `npm pack` and global installs also run "prepare", but do not bring node_modules up to date.
const { npm_command, npm_config_global, npm_config_location } = process.env;
if (["ci", "install"].includes(npm_command) && npm_config_global !== "true" && npm_config_location !== "global")
  writeFileSync(join(import.meta.dirname, "../node_modules/.installed"), "");
