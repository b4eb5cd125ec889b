// Restores what npm leaves out of package-lock.json. A plain `npm install` runs it. After any other change to the lock
// file, run `npm run lock`.
//
// `npm ci` rejects a lock file that lacks an optional package for another platform, even though it would never install
// it. npm writes such a lock file if the registry mirror has only some of those packages. This script adds the missing
// entries, with the exact version that their parent requires and the platform from their name, so that npm recognises
// and skips them.
import { readFileSync, writeFileSync } from "node:fs";

const platforms = [
  "aix",
  "android",
  "darwin",
  "freebsd",
  "linux",
  "netbsd",
  "openbsd",
  "openharmony",
  "sunos",
  "win32",
];
const processors = ["arm64", "arm", "ia32", "loong64", "mips64el", "ppc64", "riscv64", "s390x", "wasm32", "x64"];

/** The platform fields of a package whose name ends like "linux-arm64-musl". */
function platformOf(name) {
  const words = name.split(/[/-]/);
  const os = platforms.find((platform) => words.includes(platform));
  const cpu = processors.find((processor) => words.includes(processor));
  if (os === undefined || cpu === undefined) {
    throw new Error(
      `cannot determine the platform from package name "${name}". Add its entry to package-lock.json by hand`,
    );
  }
  const last = words.at(-1);
  const libc = last.startsWith("musl") ? ["musl"] : last.startsWith("gnu") ? ["glibc"] : undefined;
  return { cpu: [cpu], ...(libc && { libc }), os: [os] };
}

const lock = JSON.parse(readFileSync("package-lock.json", "utf8"));
const packages = lock.packages;
const added = [];
for (const [path, entry] of Object.entries(packages)) {
  for (const [name, version] of Object.entries(entry.optionalDependencies ?? {})) {
    const known = packages[`node_modules/${name}`] ?? packages[`${path}/node_modules/${name}`];
    if (known !== undefined || !/^\d/.test(version)) {
      continue;
    }
    packages[`node_modules/${name}`] = {
      version,
      ...(entry.dev && { dev: true }),
      optional: true,
      ...platformOf(name),
    };
    added.push(name);
  }
}
// npm reads this field but never writes it. compile-addon.mjs explains why it is needed.
packages["node_modules/raw-socket"].gypfile = false;
// In the same order as npm.
lock.packages = Object.fromEntries(Object.entries(packages).sort(([a], [b]) => a.localeCompare(b, "en")));
writeFileSync("package-lock.json", `${JSON.stringify(lock, null, 2)}\n`);
console.log(
  added.length === 0 ? "package-lock.json is complete." : `Added ${added.length} package(s): ${added.join(", ")}`,
);
