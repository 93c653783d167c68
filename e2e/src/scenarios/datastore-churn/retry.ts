import { type Clock, messageOf, sleep } from "@bulrush/base";
import { KubeResponseError } from "../../harness/kube/kube-admin.ts";

/** Retry deadline, longer than any injected fault. */
const TIMEOUT_MS = 120_000;
const RETRY_DELAY_MS = 100;
const NEVER = new AbortController().signal;

/**
 * HTTP statuses that an API server returns while it starts or etcd is down. 404 means that a kind is not served yet.
 */
const TRANSIENT_STATUSES: ReadonlySet<number> = new Set([403, 404, 409, 429, 500, 503, 504]);

/**
 * Runs an API server operation and retries it on transient errors. `work` must be idempotent.
 *
 * @throws A non-transient API error immediately, or any other error after two minutes.
 */
export async function withRetries<T>(clock: Clock, work: () => Promise<T>): Promise<T> {
  const startMs = clock.monotonicMs();
  for (;;) {
    try {
      return await work();
    } catch (error) {
      const isPermanent = error instanceof KubeResponseError && !TRANSIENT_STATUSES.has(error.status);
      if (isPermanent) throw error;
      if (clock.monotonicMs() - startMs > TIMEOUT_MS)
        throw new Error(`The API server did not recover within two minutes: ${messageOf(error)}`, { cause: error });
      await sleep(clock, RETRY_DELAY_MS, NEVER);
    }
  }
}
