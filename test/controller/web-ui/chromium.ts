/** Drives a headless browser through the Chrome DevTools Protocol (chromedevtools.github.io/devtools-protocol). */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { searchPath } from "../../lab/host/run.ts";
import { findBrowser } from "../../lab/toolchain/browser.ts";

const LIMIT_MS = 20_000;

interface Answer {
  readonly id?: number;
  readonly method?: string;
  readonly params?: unknown;
  readonly result?: Record<string, unknown>;
  readonly error?: { readonly message: string };
}

interface DisplayOptions {
  readonly width: number;
  readonly height?: number;
  readonly scheme?: "light" | "dark";
  readonly motion?: "reduce" | "no-preference";
}

export class Chromium {
  readonly #process: ChildProcess;
  readonly #directory: string;
  readonly #waiting = new Map<number, (answer: Answer) => void>();
  /** Script errors and Content Security Policy violations that the page reported. */
  readonly pageErrors: unknown[] = [];
  #count = 0;
  #session = "";

  private constructor(process: ChildProcess, directory: string) {
    this.#process = process;
    this.#directory = directory;
    let rest = "";
    (process.stdio[4] as Readable).setEncoding("utf8").on("data", (chunk: string) => {
      const parts = (rest + chunk).split("\0");
      rest = parts.pop() ?? "";
      for (const part of parts) this.#heard(JSON.parse(part) as Answer);
    });
  }

  static async start(): Promise<Chromium> {
    const program = await findBrowser();
    const directory = mkdtempSync(join(tmpdir(), "berth-chromium-"));
    // Chromium runs as root only without its sandbox. It loads nothing but our own page.
    const flags = ["--no-sandbox", "--disable-gpu", "--hide-scrollbars", `--user-data-dir=${directory}`];
    // A full browser would open a window and contact its vendor.
    flags.push("--headless", "--no-first-run", "--disable-background-networking", "--disable-component-update");
    const stdio = ["ignore", "ignore", "ignore", "pipe", "pipe"] as const;
    const env = { PATH: searchPath, HOME: directory };
    const process = spawn(program, [...flags, "--remote-debugging-pipe"], { stdio: [...stdio], env });
    const browser = new Chromium(process, directory);
    const { targetId } = await browser.send("Target.createTarget", { url: "about:blank" });
    const { sessionId } = await browser.send("Target.attachToTarget", { targetId, flatten: true });
    browser.#session = String(sessionId);
    for (const domain of ["Page", "Runtime", "Log"]) await browser.send(`${domain}.enable`);
    return browser;
  }

  #heard({ id, method, params, ...answer }: Answer): void {
    if (method === "Runtime.exceptionThrown" || method === "Log.entryAdded") this.pageErrors.push(params);
    const done = this.#waiting.get(id ?? 0);
    this.#waiting.delete(id ?? 0);
    done?.(answer);
  }

  async send(method: string, params: object = {}): Promise<Record<string, unknown>> {
    const id = ++this.#count;
    const { promise, resolve, reject } = Promise.withResolvers<Answer>();
    const timer = setTimeout(() => reject(new Error(`no answer to ${method}`)), LIMIT_MS);
    this.#waiting.set(id, resolve);
    const session = this.#session === "" ? {} : { sessionId: this.#session };
    (this.#process.stdio[3] as Writable).write(`${JSON.stringify({ id, method, params, ...session })}\0`);
    const { result = {}, error } = await promise.finally(() => clearTimeout(timer));
    if (error !== undefined) throw new Error(`${method}: ${error.message}`);
    return result;
  }

  /** Opens the page in a window of that size. */
  async open(url: string, { width, height = 900, scheme = "light", motion = "reduce" }: DisplayOptions): Promise<void> {
    await this.send("Emulation.setDeviceMetricsOverride", { width, height, deviceScaleFactor: 1, mobile: false });
    const features = [
      { name: "prefers-color-scheme", value: scheme },
      { name: "prefers-reduced-motion", value: motion },
    ];
    await this.send("Emulation.setEmulatedMedia", { features });
    await this.send("Page.navigate", { url });
  }

  /** Evaluates an expression in the page. */
  async evaluate<T>(expression: string): Promise<T> {
    const { result, exceptionDetails } = await this.send("Runtime.evaluate", { expression, returnByValue: true });
    if (exceptionDetails !== undefined) throw new Error(`${expression}: ${JSON.stringify(exceptionDetails)}`);
    return (result as { readonly value: T }).value;
  }

  /** Waits until the expression is true. */
  async until(expression: string): Promise<void> {
    const endMs = performance.now() + LIMIT_MS;
    while (!(await this.evaluate<boolean>(`Boolean(${expression})`))) {
      if (performance.now() > endMs) throw new Error(`not so in time: ${expression}`);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }

  /** Presses a key. A letter is also typed as text. */
  async press(key: string): Promise<void> {
    const codes: Readonly<Record<string, number>> = { Tab: 9, Enter: 13 };
    const text = key.length === 1 ? { text: key } : key === "Enter" ? { text: "\r" } : {};
    const event = { key, code: key, windowsVirtualKeyCode: codes[key] ?? key.toUpperCase().charCodeAt(0), ...text };
    await this.send("Input.dispatchKeyEvent", { type: "keyDown", ...event });
    await this.send("Input.dispatchKeyEvent", { type: "keyUp", ...event, text: undefined });
  }

  async close(): Promise<void> {
    const ended = new Promise((resolve) => this.#process.once("exit", resolve));
    this.#session = "";
    await this.send("Browser.close");
    await ended;
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
