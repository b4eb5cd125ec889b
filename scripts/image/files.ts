/** Writing into the root tree of an image, with modes of our own, so that neither the umask nor the source's mode reaches a digest. */
import { chmodSync, copyFileSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

type Mode = "program" | "data";
const modes: Record<Mode, number> = { program: 0o755, data: 0o644 };

/** Copies a file, and makes the directories above it; a symbolic link is followed. */
export function installFile(source: string, target: string, mode: Mode): void {
  mkdirSync(dirname(target), { recursive: true });
  copyFileSync(source, target);
  chmodSync(target, modes[mode]);
}

/** Writes a text, and makes the directories above it. */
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
