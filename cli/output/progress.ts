/**
 * Shows a progress line while an operation takes longer than a second. Nothing is written unless stderr is a terminal.
 */
import { clearLine, cursorTo } from "node:readline";

const SECOND_MS = 1_000;

let openPrompts = 0;

/** Hides the progress line during `work`, which may prompt the user. */
export async function withoutProgress<T>(work: () => Promise<T>): Promise<T> {
  openPrompts++;
  try {
    return await work();
  } finally {
    openPrompts--;
  }
}

export async function withProgress<T>(label: string, work: Promise<T>): Promise<T> {
  const terminal = process.stderr;
  if (!terminal.isTTY) return work;
  const clear = () => cursorTo(terminal, 0) && clearLine(terminal, 0);
  let seconds = 0;
  const timer = setInterval(() => {
    if (openPrompts > 0) return;
    clear();
    terminal.write(`${label} … ${++seconds} s`);
  }, SECOND_MS);
  try {
    return await work;
  } finally {
    clearInterval(timer);
    if (seconds > 0) clear();
  }
}
