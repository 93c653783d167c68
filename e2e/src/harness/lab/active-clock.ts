const MAX_STEP_MS = 50;

/**
 * Returns a clock, in milliseconds, that advances by at most 50 ms between two readings. A polling loop that uses it
 * does not mistake a stall of its own process for packet loss.
 */
export function activeClock(): () => number {
  let lastMs = performance.now();
  let activeMs = 0;
  return () => {
    const nowMs = performance.now();
    activeMs += Math.min(nowMs - lastMs, MAX_STEP_MS);
    lastMs = nowMs;
    return activeMs;
  };
}
