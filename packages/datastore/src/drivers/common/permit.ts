import type { LimitFunction } from "p-limit";
import { abortable } from "@bulrush/base";

/**
 * Waits for a slot of `limit`, which the caller holds with `using`, even across the yields of a generator. Rejects if
 * `signal` aborts first.
 */
export async function acquirePermit(limit: LimitFunction, signal: AbortSignal): Promise<Disposable> {
  signal.throwIfAborted();
  const granted = Promise.withResolvers<void>();
  const released = Promise.withResolvers<void>();
  void limit(() => {
    granted.resolve();
    return released.promise;
  });
  await abortable(granted.promise, signal).catch((error: unknown) => {
    released.resolve();
    throw error;
  });
  return { [Symbol.dispose]: () => released.resolve() };
}
