import { Backoff, type Clock, sleep } from "@bulrush/base";

const CHECK_INTERVAL_MS = 5000;
const MAX_DELAY_MS = 300_000;

interface ResumeOptions {
  readonly clock: Clock;
  readonly random: () => number;
  readonly signal: AbortSignal;
  readonly canResume: () => Promise<boolean>;
  readonly resume: () => Promise<void>;
}

/**
 * Resumes saving the agent's state to disk by calling `resume` whenever `canResume` allows it, until `signal` aborts.
 * Repeated attempts back off, because each writes a full snapshot, for which the disk may still lack space.
 */
export async function resumeSaving({ clock, random, signal, canResume, resume }: ResumeOptions): Promise<void> {
  const backoff = new Backoff({ initialMs: 2 * CHECK_INTERVAL_MS, maxMs: MAX_DELAY_MS }, random);
  let notBeforeMs = -Infinity;
  while (!signal.aborted) {
    await sleep(clock, CHECK_INTERVAL_MS, signal).catch(() => {});
    const nowMs = clock.monotonicMs();
    if (signal.aborted || nowMs < notBeforeMs || !(await canResume())) continue;
    if (nowMs - notBeforeMs > MAX_DELAY_MS) backoff.reset();
    notBeforeMs = nowMs + backoff.nextMs();
    await resume();
  }
}
