/** Runs the `nft` program, and reads the capability and the conntrack setting on which the rules depend. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { fail, ok, type Result } from "../../../lib/runtime/result.ts";

const NFT_TIMEOUT_MS = 30_000;
/** nft's exit code for an error in the script or from the kernel. It has others for lack of memory or of netlink. */
const EXIT_REJECTED = 1;
const CAP_NET_ADMIN = 12n;

export interface NftFailure {
  /** "aborted" means that nft could not start or finish, so the script is not at fault. */
  readonly kind: "rejected" | "aborted";
  readonly message: string;
}

/** Runs a script as one transaction. Resolves with its output or the failure, and never rejects. */
export type RunNft = (script: string) => Promise<Result<string, NftFailure>>;

export const runNft: RunNft = (script) =>
  new Promise<Result<string, NftFailure>>((resolve) => {
    const options = { timeout: NFT_TIMEOUT_MS, killSignal: "SIGKILL" } as const;
    const child = execFile("nft", ["-f", "-"], options, (error, stdout, stderr) => {
      if (error === null) return resolve(ok(stdout));
      const message = stderr || (error.signal ? `ended by ${error.signal}` : error.message);
      resolve(fail({ kind: error.code === EXIT_REJECTED ? "rejected" : "aborted", message }));
    });
    // If nft exits without reading its input, the callback reports why.
    child.stdin?.on("error", () => undefined).end(script);
    // For some errors, such as ENOMEM, execFile throws instead of calling back.
  }).catch((thrown) => fail({ kind: "aborted", message: String(thrown) }));

export function hasNetAdmin(): boolean {
  const [, mask = "0"] = /^CapEff:\s*(\w+)/m.exec(readFileSync("/proc/self/status", "utf8")) ?? [];
  return ((BigInt(`0x${mask}`) >> CAP_NET_ADMIN) & 1n) === 1n;
}

/** The file is missing until the conntrack module is loaded, and the default is then 1. */
export function readTcpLoose(): boolean {
  try {
    return Number(readFileSync("/proc/sys/net/netfilter/nf_conntrack_tcp_loose", "utf8")) !== 0;
  } catch {
    return true;
  }
}
