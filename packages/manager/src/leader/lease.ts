import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { type Clock, sleep, withTimeout } from "@bulrush/base";
import type { KubeTransport } from "@bulrush/kube";
import type { V1Lease } from "@kubernetes/client-node";

/** The defaults of client-go's leader election. */
const DURATION_MS = 15_000;
const RENEW_DEADLINE_MS = 10_000;
const RETRY_MS = 2000;

/** Formats Unix milliseconds as a meta/v1 MicroTime. */
export function microTime(ms: number): string {
  return new Date(ms).toISOString().replace("Z", "000Z");
}

/**
 * Campaigns for the existing Lease at `path` until `signal` aborts, and then releases it. Calls `lead` at the start of
 * each term, with a signal that aborts before another candidate can take over. Clocks need not be synchronized.
 */
export async function whileElected(
  { transport, clock, signal, warn }: ClusterAccess,
  path: string,
  lead: (term: AbortSignal) => void,
): Promise<void> {
  const identity = `${hostname()}_${randomUUID()}`;
  let seen = { spec: "", atMs: 0 };
  let term: AbortController | undefined;
  let cancelExpiry = (): void => {};
  const claim = (holderIdentity: string): Promise<boolean> =>
    withTimeout(clock, RETRY_MS * 2, async (timeout) => {
      const lease = (await transport.fetch({ op: "Get Lease", path, signal: timeout })) as Pick<V1Lease, "spec">;
      const [holder, text] = [lease.spec?.holderIdentity, JSON.stringify(lease.spec ?? {})];
      if (text !== seen.spec) seen = { spec: text, atMs: clock.monotonicMs() };
      if (holder && holder !== identity && clock.monotonicMs() < seen.atMs + DURATION_MS) return false;
      const spec = { holderIdentity, leaseDurationSeconds: DURATION_MS / 1000, renewTime: microTime(clock.nowMs()) };
      const body = JSON.stringify({ ...lease, spec });
      await transport.fetch({ op: "Update Lease", method: "PUT", path, body, signal: timeout });
      return true;
    });
  while (!signal.aborted) {
    const deadlineMs = clock.monotonicMs() + RENEW_DEADLINE_MS;
    const isHeld = await claim(identity).catch(warn);
    if (isHeld === false) term?.abort();
    if (isHeld === true) {
      if (term?.signal.aborted !== false) lead((term = new AbortController()).signal);
      cancelExpiry();
      cancelExpiry = clock.after(deadlineMs - clock.monotonicMs(), () => term?.abort());
    }
    await sleep(clock, RETRY_MS, signal).catch(() => {});
  }
  cancelExpiry();
  if (term?.signal.aborted !== false) return;
  term.abort();
  await claim("").catch(warn);
}

/** The connection of a long-running task. The task ends when `signal` aborts, and passes errors that it retries to `warn`. */
export interface ClusterAccess {
  readonly transport: KubeTransport;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly warn: (error: unknown) => void;
}
