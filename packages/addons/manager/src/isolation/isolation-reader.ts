import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { IsolationView } from "@bulrush/proto/admin";
import type { Context } from "../context.ts";
import { countIsolation } from "./count-isolation.ts";

const SLICE_MS = 5;
/** A result is reused for this multiple of the time that it took, so that polling costs at most 5% of a core. */
const REUSE_FACTOR = 19;

/**
 * Returns a function that counts the isolated workloads on demand, without blocking the thread. Concurrent calls share
 * one count, and only its result is kept. A count rejects if the manager stops.
 */
export function isolationReader(context: Pick<Context, "state" | "clock" | "signal">): () => Promise<IsolationView> {
  const { state, clock, signal } = context;
  let latest: Promise<IsolationView> | undefined;
  let expiresMs = 0;

  async function count(): Promise<IsolationView> {
    const atMs = clock.nowMs();
    // The state changes during the pauses.
    const steps = countIsolation([...state.values()], atMs);
    let untilMs = clock.monotonicMs() + SLICE_MS;
    for (;;) {
      const step = steps.next();
      if (step.done) return { atMs, namespaces: step.value };
      if (clock.monotonicMs() < untilMs) continue;
      await yieldToEventLoop(undefined, { signal });
      untilMs = clock.monotonicMs() + SLICE_MS;
    }
  }

  return () => {
    const startMs = clock.monotonicMs();
    if (latest !== undefined && startMs < expiresMs) return latest;
    expiresMs = Infinity;
    latest = count().finally(() => {
      const endMs = clock.monotonicMs();
      expiresMs = endMs + REUSE_FACTOR * (endMs - startMs);
    });
    return latest;
  };
}
