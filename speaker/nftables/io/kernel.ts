/** Runs the `nft` program, and reads the conntrack setting on which the rules depend. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { fail, ok, type Result } from "../../../lib/runtime/result.ts";

const NFT_TIMEOUT_MS = 30_000;

/** Runs a script as one transaction. Resolves with its output or the error text, and never rejects. */
export type RunNft = (script: string) => Promise<Result<string>>;

export const runNft: RunNft = (script) =>
  new Promise<Result<string>>((resolve) => {
    const options = { timeout: NFT_TIMEOUT_MS, killSignal: "SIGKILL" } as const;
    const child = execFile("nft", ["-f", "-"], options, (error, stdout, stderr) =>
      resolve(
        error === null ? ok(stdout) : fail(stderr || (error.signal ? `ended by ${error.signal}` : error.message)),
      ),
    );
    // If nft exits without reading its input, the callback reports why.
    child.stdin?.on("error", () => undefined).end(script);
  }).catch((thrown) => fail(String(thrown)));

/** The file is missing until the conntrack module is loaded, and the default is then 1. */
export function readTcpLoose(): boolean {
  try {
    return Number(readFileSync("/proc/sys/net/netfilter/nf_conntrack_tcp_loose", "utf8")) !== 0;
  } catch {
    return true;
  }
}
