import { findProgram } from "../host/run.ts";
import { ensurePackages } from "./packages.ts";

/** In order of preference. Ubuntu has no package for the first, and its `chromium-browser` only starts a snap. */
const BROWSERS = ["chromium-headless-shell", "google-chrome", "google-chrome-stable", "chromium", "chromium-browser"];

/** Returns an installed browser, or else unpacks Debian's into the cache. */
export async function findBrowser(): Promise<string> {
  const installed = BROWSERS.find((name) => findProgram(name) !== undefined);
  if (installed !== undefined) return installed;
  await ensurePackages(console.log, { "chromium-headless-shell": "chromium-headless-shell" }).catch((cause: Error) => {
    throw new Error(`${cause.message}\nAny of these browsers on the PATH will do: ${BROWSERS.join(", ")}`, { cause });
  });
  return "chromium-headless-shell";
}
