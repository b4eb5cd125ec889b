/** Writes Berth's table for one IP family. If the kernel rejects the rules of one feature, the other one still works. */
import type { NftablesFeature } from "../../../lib/model/nftables-report.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import { LIVE_SECONDS, renderTable, type TablePlan } from "../rules.ts";
import type { NftFailure, RunNft } from "./kernel.ts";

/** Often enough that the table stays active through an update or a crash loop of the speaker. */
const RENEW_MS = (LIVE_SECONDS * 1_000) / 5;
const RETRY_MS = 30_000;

export class Table {
  readonly #runNft: RunNft;
  readonly #clock: Clock;
  /** The last script that succeeded, or that had no rules. */
  #last: { readonly script: string; readonly atMs: number } | undefined;
  readonly #failures = new Map<NftablesFeature, { readonly error: string; readonly retryAtMs: number }>();
  #exists = false;

  constructor(runNft: RunNft, clock: Clock) {
    this.#runNft = runNft;
    this.#clock = clock;
  }

  /** This process has written the table, and has not found it missing since. */
  get exists(): boolean {
    return this.#exists;
  }

  /** Why the feature's rules could not be written; undefined if they are in place or were not tried. */
  errorOf(feature: NftablesFeature): string | undefined {
    return this.#failures.get(feature)?.error;
  }

  markMissing(): void {
    this.#exists = false;
    this.#last = undefined;
  }

  /** Runs nft only if the rules have changed, or are due for renewal or a retry. */
  async write(plan: TablePlan, features: readonly NftablesFeature[]): Promise<void> {
    const atMs = this.#clock.monotonicMs();
    const due = features.filter((feature) => atMs >= (this.#failures.get(feature)?.retryAtMs ?? atMs));
    const attempts = due.length > 1 ? [due, ...due.map((feature) => [feature])] : [due];
    for (const attempt of attempts) {
      const failure = await this.#apply(plan, attempt);
      // If nft could not start or was killed, the rules are not at fault. The old ones stay until the next update.
      const isRejected = failure?.kind === "rejected";
      for (const feature of attempt) {
        if (failure === undefined) this.#failures.delete(feature);
        else this.#failures.set(feature, { error: failure.message, retryAtMs: isRejected ? atMs + RETRY_MS : atMs });
      }
      if (!isRejected) return;
    }
    // Rules that cannot be updated may point to the wrong nodes, so try to remove them.
    await this.#apply(plan, []);
  }

  async #apply(plan: TablePlan, features: readonly NftablesFeature[]): Promise<NftFailure | undefined> {
    const script = renderTable({
      family: plan.family,
      addresses: features.length === 0 ? [] : plan.addresses,
      keepConnections: features.includes("keepConnections") ? plan.keepConnections : undefined,
      answerPing: features.includes("answerPing") ? plan.answerPing : undefined,
    });
    const atMs = this.#clock.monotonicMs();
    if (script === this.#last?.script && atMs < this.#last.atMs + RENEW_MS) return undefined;
    const result = await this.#runNft(script);
    if (result.ok || features.length === 0) this.#last = { script, atMs };
    this.#exists ||= result.ok;
    return result.ok ? undefined : result.reason;
  }
}
