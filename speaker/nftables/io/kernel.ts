/** Runs the `nft` program, and reads the capability and the conntrack setting on which the rules depend. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeSync } from "node:fs";
import { text } from "node:stream/consumers";
import type { Family } from "../../../lib/address/ip.ts";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { fail, ok, type Result } from "../../../lib/runtime/result.ts";
import { checkSyscall, libc } from "../../sockets/libc.ts";
import { renderCheck } from "../rules.ts";
import { SYNTAX } from "../syntax.ts";

const NFT_TIMEOUT_MS = 30_000;
/** nft's exit code for an error in the script or from the kernel. It has others for lack of memory or of netlink. */
const EXIT_REJECTED = 1;
const CAP_NET_ADMIN = 12n;
const MFD_CLOEXEC = 1;

export interface NftFailure {
  /** "aborted" means that nft could not start or finish, so the script is not at fault. */
  readonly kind: "rejected" | "aborted";
  readonly message: string;
}

/** Runs a script as one transaction. Resolves with its output or the failure, and never rejects. */
export type RunNft = (script: string) => Promise<Result<string, NftFailure>>;

export const runNft: RunNft = async (script) => {
  try {
    const child = startNft(script);
    const [stdout, stderr, [code, signal]] = await Promise.all([
      child.stdout ? text(child.stdout) : "",
      child.stderr ? text(child.stderr) : "",
      once(child, "close"),
    ]);
    if (code === 0) return ok(stdout);
    const message = stderr || (signal ? `ended by ${signal}` : `exit code ${code}`);
    return fail({ kind: code === EXIT_REJECTED ? "rejected" : "aborted", message });
  } catch (thrown) {
    return fail({ kind: "aborted", message: String(thrown) });
  }
};

/**
 * Passes the script as a file in memory. nft 1.0.9 refuses the socket that Node.js uses for a child's standard input,
 * an argument is limited to 128 KiB, and the container has no writable directory.
 */
function startNft(script: string): ChildProcess {
  const input = checkSyscall("memfd_create", libc.memfd_create("nft", MFD_CLOEXEC));
  try {
    // With an explicit position, the file's offset stays at 0 for nft.
    if (writeSync(input, script, 0) < Buffer.byteLength(script)) throw new BerthError("os", "out of memory");
    const limit = { signal: AbortSignal.timeout(NFT_TIMEOUT_MS), killSignal: "SIGKILL" } as const;
    return spawn("nft", ["--handle", "-f", "-"], { ...limit, stdio: [input, "pipe", "pipe"] });
  } finally {
    libc.close(input);
  }
}

/**
 * Fails as "rejected" if the table is missing. It is deleted by its handle, because nft refuses `renderCheck` after a
 * deletion by name.
 */
export async function deleteTable(family: Family, name: string): Promise<Result<string, NftFailure>> {
  const { ip } = SYNTAX[family];
  const listing = await runNft(`list table ${ip} ${name}\n`);
  if (!listing.ok) return listing;
  const [, handle] = /^table .* # handle (\d+)/.exec(listing.value) ?? [];
  if (handle === undefined) return fail({ kind: "aborted", message: `nft listed no handle for the table ${name}` });
  return runNft(`delete table ${ip} handle ${handle}\n${renderCheck(family, name)}`);
}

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
