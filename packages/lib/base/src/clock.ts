/** Cancels a timer. Calling it twice, or after the timer fired, does nothing. */
export type CancelTimer = () => void;

/** An injectable time source. Code that waits or measures time takes a Clock, so that tests can control time. */
export interface Clock {
  /**
   * Returns the wall-clock time in Unix milliseconds. It can jump in either direction, so use it only for timestamps.
   */
  nowMs(): number;
  /** Returns monotonic milliseconds from an arbitrary origin. Use it for durations and timeouts. */
  monotonicMs(): number;
  /** Calls `callback` once, `delayMs` from now. Never synchronously. */
  after(delayMs: number, callback: () => void): CancelTimer;
}

/** A clock that also measures the cost of work. */
export interface CpuClock extends Clock {
  /**
   * Returns the milliseconds of user and system CPU time that the calling thread has used. Unlike elapsed time, it
   * does not grow while the thread waits for a CPU.
   */
  cpuMs(): number;
}

/** The longest delay that `setTimeout` supports, about 25 days. Node.js treats a longer delay as 1 ms. */
const MAX_TIMER_MS: number = 2 ** 31 - 1;

/**
 * Returns the system clock. Its timers do not keep the process alive unless `keepAlive` is set.
 *
 * A callback runs only after the event loop has polled for I/O once more. Node.js runs expired timers first, so a process
 * that was starved of CPU would otherwise time out on responses that are already waiting in its sockets.
 */
export function systemClock(options: { keepAlive?: boolean } = {}): CpuClock {
  const after: Clock["after"] = (delayMs, callback) => {
    const onExpired = (): void => {
      if (delayMs > MAX_TIMER_MS) cancel = after(delayMs - MAX_TIMER_MS, callback);
      else {
        const immediate = setImmediate(callback);
        cancel = () => clearImmediate(immediate);
      }
    };
    const timer = setTimeout(onExpired, Math.min(delayMs, MAX_TIMER_MS));
    if (options.keepAlive !== true) timer.unref();
    let cancel: CancelTimer = () => clearTimeout(timer);
    return () => cancel();
  };
  return { nowMs: () => Date.now(), monotonicMs: () => performance.now(), cpuMs: threadCpuMs, after };
}

function threadCpuMs(): number {
  const { system, user } = process.threadCpuUsage();
  return (system + user) / 1000;
}

/** Resolves after `delayMs`, or rejects with the signal's reason when it aborts first. */
export function sleep(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const onAbort = (): void => {
      cancel();
      reject(signal?.reason as Error);
    };
    const cancel = clock.after(delayMs, () => {
      signal?.removeEventListener("abort", onAbort);
      resolve();
    });
    signal?.addEventListener("abort", onAbort, { once: true });
  });
}
