import { setImmediate, setTimeout } from "node:timers/promises";
import { messageOf } from "@bulrush/base";

export interface WaitOptions {
  /** Maximum wait. Defaults to two minutes, which catches hangs but tolerates an overloaded machine. */
  readonly timeoutMs?: number;
  /** Pause between attempts. Default: 5% of the time waited so far, up to 250 ms. */
  readonly intervalMs?: number;
  /** Runs after each failed attempt, for example to advance a manual clock. An error that it throws ends the wait. */
  readonly onRetry?: () => unknown;
  /** Returns text to append to the timeout error, such as the tail of a log. */
  readonly diagnostics?: () => string;
}

/**
 * A condition for `waitFor`, which returns a value or only asserts. It may not return `T | undefined`, because
 * undefined counts as success.
 */
export type Check<T extends {} = {}> = (() => T | false | Promise<T | false>) | (() => void | Promise<void>);

/**
 * Calls `check` until it neither returns false nor throws, and returns its result. Uses real time.
 *
 * @param description The expected state, for the timeout error. Default: the source text of `check`.
 * @throws Error on timeout, with the last attempt's error as its cause.
 */
export function waitFor<T extends {}>(description: string, check: Check<T>, options?: WaitOptions): Promise<T>;
export function waitFor<T extends {}>(check: Check<T>, options?: WaitOptions): Promise<T>;
export function waitFor(first: string | Check, second?: Check | WaitOptions, third?: WaitOptions): Promise<unknown> {
  if (typeof first === "string") return poll(first, second as Check, third);
  return poll(first.toString(), first, second as WaitOptions | undefined);
}

async function poll(description: string, check: () => unknown, options: WaitOptions = {}): Promise<unknown> {
  const { timeoutMs = 120_000, intervalMs, onRetry, diagnostics } = options;
  const startMs = performance.now();
  for (;;) {
    let cause: unknown;
    try {
      const result = await check();
      if (result !== false) return result;
    } catch (error) {
      cause = error;
    }
    const elapsedMs = performance.now() - startMs;
    if (elapsedMs > timeoutMs) {
      const lines = [`Timed out after ${timeoutMs / 1000} s waiting for: ${description}`];
      if (cause !== undefined) lines.push(messageOf(cause));
      if (diagnostics !== undefined) lines.push(diagnostics());
      throw new Error(lines.join("\n"), { cause });
    }
    await onRetry?.();
    const pauseMs = intervalMs ?? Math.min(elapsedMs / 20, 250);
    await (pauseMs < 1 ? setImmediate() : setTimeout(pauseMs));
  }
}
