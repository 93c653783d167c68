import { abortable } from "./abortable.ts";
import type { Clock } from "./clock.ts";

/**
 * Settles like `call`, or rejects with "timed out after N s" after `timeoutMs`. The timeout also aborts the signal that
 * `call` receives, and does not wait for `call` to react to it. An abort of `parent` has the same effect, with its
 * own reason.
 */
export async function withTimeout<T>(
  clock: Clock,
  timeoutMs: number,
  call: (signal: AbortSignal) => Promise<T>,
  parent?: AbortSignal,
): Promise<T> {
  const timeout = new AbortController();
  const cancel = clock.after(timeoutMs, () => timeout.abort(new Error(`timed out after ${timeoutMs / 1000} s`)));
  const signal = parent ? AbortSignal.any([parent, timeout.signal]) : timeout.signal;
  try {
    return await abortable(call(signal), signal);
  } finally {
    cancel();
  }
}
