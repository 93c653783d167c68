import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { type Clock, sleep, withTimeout } from "@bulrush/base";
import type { KubeTransport } from "@bulrush/kube";
import { typedApi } from "@bulrush/kube/client-node";
// The package's main entry point would load the whole library, also outside Kubernetes.
import { V1MicroTime } from "@kubernetes/client-node/dist/types.js";

/** The defaults of client-go's leader election. */
const DURATION_MS = 15_000;
const RENEW_DEADLINE_MS = 10_000;
const RETRY_MS = 2000;

/**
 * Campaigns for an existing Lease until `signal` aborts, and then releases it. Calls `lead` at the start of
 * each term, with a signal that aborts before another candidate can take over. Clocks need not be synchronized.
 */
export async function whileElected(
  { transport, clock, signal, warn }: ClusterAccess,
  reference: { readonly namespace: string; readonly name: string },
  lead: (term: AbortSignal) => void,
): Promise<void> {
  const identity = `${hostname()}_${randomUUID()}`;
  let seen = { spec: "", atMs: 0 };
  let term: AbortController | undefined;
  let cancelExpiry = (): void => {};
  const claim = (holderIdentity: string): Promise<boolean> =>
    withTimeout(clock, RETRY_MS * 2, async (timeout) => {
      const options = { op: holderIdentity === "" ? "Release Lease" : "Claim Lease", signal: timeout };
      const api = await typedApi((request) => transport.fetch(request), "CoordinationV1Api", options);
      const lease = await api.readNamespacedLease(reference);
      const holder = lease.spec?.holderIdentity;
      const text = JSON.stringify(lease.spec ?? {});
      if (text !== seen.spec) seen = { spec: text, atMs: clock.monotonicMs() };
      if (holder && holder !== identity && clock.monotonicMs() < seen.atMs + DURATION_MS) return false;
      const renewTime = new V1MicroTime(clock.nowMs());
      lease.spec = { holderIdentity, leaseDurationSeconds: DURATION_MS / 1000, renewTime };
      await api.replaceNamespacedLease({ ...reference, body: lease });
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
