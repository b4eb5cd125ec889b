/**
 * Writes files into an image's root file system with fixed modes, so that neither the umask nor the source file's mode
 * affects the digest.
 */
import { chmodSync, copyFileSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

type Mode = "program" | "data";
const modes: Record<Mode, number> = { program: 0o755, data: 0o644 };

/** Copies a file, following symlinks, and creates its parent directories. */
export function installFile(source: string, target: string, mode: Mode): void {
  mkdirSync(dirname(target), { recursive: true });
  copyFileSync(source, target);
  chmodSync(target, modes[mode]);
}

/** Writes a text file and creates its parent directories. */
export function installText(text: string, target: string): void {
  mkdirSync(dirname(target), { recursive: true });
  writeFileSync(target, text);
  chmodSync(target, modes.data);
}

/** Gives every directory of a tree the same mode. */
export function normaliseDirectoryModes(directory: string): void {
  chmodSync(directory, 0o755);
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (entry.isDirectory()) {
      normaliseDirectoryModes(join(directory, entry.name));
    }
  }
}
