/** Makes the datastore show what agents enforce after a deadline. See docs/how-to/change-policy.md#after-the-deadline. */
import { Backoff, messageOf, putRecent, setOrDelete, sleep } from "@bulrush/base";
import { expiredRollback, resourceIdOf, type SpecRollback } from "@bulrush/convert";
import {
  type DatastoreWriter,
  isWriteConflict,
  listStoredPolicies,
  revertChange,
  type StoredResource,
  withDatastoreWriter,
} from "@bulrush/datastore";
import { objectName, POLICY_KINDS, type Resource, rollbackOf } from "@bulrush/model";
import type { Context } from "../context.ts";
import type { TaskHealth } from "../leader/task-health.ts";
import { writeRevertEvent } from "./revert-event.ts";

const TICK_MS = 250;
const RETRY = { initialMs: 1000, maxMs: 60_000 };
/** Time for one sweep of the expired changes, after which it is aborted and retried. */
const TIMEOUT_MS = 600_000;
/** How often the restore of one change may lose to another writer. A restore that succeeds uses up all attempts. */
const MAX_ATTEMPTS = 5;
/** Changes whose restore attempts are remembered. Beyond this number, the oldest is evicted. */
const MAX_REMEMBERED = 10_000;

/**
 * Returns a task that restores or deletes expired policies until its signal aborts. Call this before the state starts
 * to load. The task never rejects. Every write has a precondition, so it is safe beside a confirmation and on several
 * replicas. The state only tells when to look: what is written depends on the stored object alone.
 */
export function createRestorer(
  context: Pick<Context, "state" | "datastore" | "isInCluster" | "clock" | "random" | "logger"> & {
    readonly auth: Pick<Context["auth"], "fetch">;
  },
  health?: TaskHealth,
): (signal: AbortSignal) => Promise<void> {
  const { state, datastore, clock, logger } = context;
  /** The deadlines that no sweep has followed yet, in Unix milliseconds by key path. */
  const deadlines = new Map<string, number>();
  /** By policy and deadline. A controller that stores an expired change again gets no second restore, and so no loop. */
  const attempts = new Map<string, number>();
  state.subscribe({
    onUpdates(updates) {
      for (const update of updates) setOrDelete(deadlines, update.path, rollbackOf(update)?.deadlineMs);
    },
  });

  /** Returns false if the policy needs another attempt. */
  async function restore(writer: DatastoreWriter, stored: StoredResource, signal: AbortSignal): Promise<boolean> {
    const { resource } = stored;
    const rollback = expiredRollback(resource, clock.nowMs());
    if (rollback === undefined) return true;
    const id = resourceIdOf(resource);
    const policy = objectName(id);
    const change = JSON.stringify([id, rollback.deadlineMs]);
    const count = attempts.get(change) ?? 0;
    if (count >= MAX_ATTEMPTS) return true;
    try {
      await revertChange(writer, stored, rollback.previous, signal);
      putRecent(attempts, change, MAX_ATTEMPTS, MAX_REMEMBERED);
      logger.info(`${rollback.previous ? "Restored" : "Deleted"} a policy that was not confirmed in time`, { policy });
      // The restore is complete, so a retry would not find the policy again.
      await announce(writer, resource, rollback, signal).catch((error: unknown) =>
        logger.warn("Failed to write the Event of a revert", { policy, problem: messageOf(error) }),
      );
      return true;
    } catch (error) {
      if (isWriteConflict(error)) putRecent(attempts, change, count + 1, MAX_REMEMBERED);
      else warn(error, policy);
      return false;
    }
  }

  async function announce(
    writer: DatastoreWriter,
    policy: Resource,
    rollback: SpecRollback,
    signal: AbortSignal,
  ): Promise<void> {
    // Only Kubernetes has API groups, and Events.
    const calicoVersion = await writer.apiGroup?.(signal);
    if (calicoVersion === undefined) return;
    await writeRevertEvent(context.auth.fetch, { policy, rollback, calicoVersion, nowMs: clock.nowMs() }, signal);
  }

  function warn(error: unknown, policy?: string): void {
    // If the API server cannot call the webhook, it quotes the URL with the token.
    const problem = messageOf(error).replaceAll(/\/validate\/\w+/g, "/validate/TOKEN");
    logger.warn("Failed to restore an expired policy; retrying", { policy, problem });
    health?.report(policy === undefined ? problem : `${policy}: ${problem}`);
  }

  async function sweep(writer: DatastoreWriter, signal: AbortSignal): Promise<boolean> {
    let isDone = true;
    for (const stored of await listStoredPolicies(writer, signal, (kind) => !POLICY_KINDS[kind].staged))
      if (!signal.aborted && !(await restore(writer, stored, signal))) isDone = false;
    return isDone;
  }

  return async (signal) => {
    const backoff = new Backoff(RETRY, context.random);
    // The state does not show a restore that an earlier leader left between its two writes.
    let sweepAtMs = context.isInCluster ? 0 : Infinity;
    while (!signal.aborted) {
      const due = [...deadlines].filter(([, deadlineMs]) => deadlineMs <= clock.nowMs());
      for (const [path] of due) deadlines.delete(path);
      if (due.length > 0 || sweepAtMs <= clock.monotonicMs()) {
        const isDone = await withDatastoreWriter(datastore, { clock, timeoutMs: TIMEOUT_MS }, (writer, timeout) =>
          sweep(writer, AbortSignal.any([signal, timeout])),
        ).catch(warn);
        if (isDone) {
          backoff.reset();
          health?.report(undefined);
        }
        sweepAtMs = isDone ? Infinity : clock.monotonicMs() + backoff.nextMs();
      }
      await sleep(clock, TICK_MS, signal).catch(() => {});
    }
    // The next leader reports its own attempts.
    health?.report(undefined);
  };
}
