/**
 * Retries the hook's requests one by one. Repeating the whole run instead might never finish on a server that throttles
 * some of its requests.
 */
import type { KubeApi } from "../../lib/kube/api.ts";
import { isTransient, retryAfterMsOf } from "../../lib/kube/errors.ts";
import type { Json } from "../../lib/model/decode.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";

/** Helm waits five minutes for a hook by default, which must also cover pulling the image. */
const RETRY_FOR_MS = 120_000;
const RETRY_DELAY_MS = 3_000;

export type HookApi = Pick<KubeApi, "get" | "patch" | "delete">;

interface RetryDeps {
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly sleep: (ms: number) => Promise<unknown>;
  readonly printLine: (line: string) => void;
}

/** No retry starts later than RETRY_FOR_MS after this call. The request then rejects with its last error. */
export function withRetries(api: HookApi, { clock, sleep, printLine }: RetryDeps): HookApi {
  const deadlineMs = clock.monotonicMs() + RETRY_FOR_MS;
  const retry = async (isRetryable: (error: BerthError) => boolean, send: () => Promise<Json>): Promise<Json> => {
    for (;;) {
      try {
        return await send();
      } catch (thrown) {
        const error = BerthError.from(thrown);
        const delayMs = Math.max(RETRY_DELAY_MS, retryAfterMsOf(error) ?? 0);
        if (!isRetryable(error) || clock.monotonicMs() + delayMs > deadlineMs) throw thrown;
        printLine(`A request to the API server failed, retrying: ${error.message}`);
        await sleep(delayMs);
      }
    }
  };
  return {
    get: (...args) => retry(isTransientOrNotServed, () => api.get(...args)),
    patch: (...args) => retry(isTransientOrNotServed, () => api.patch(...args)),
    delete: (...args) => retry(isTransient, () => api.delete(...args)),
  };
}

/** The CRD was created a moment ago, so the API server may not serve it yet. */
function isTransientOrNotServed(error: BerthError): boolean {
  return isTransient(error) || error.code === "not-found";
}
