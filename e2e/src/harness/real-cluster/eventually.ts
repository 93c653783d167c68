import { setTimeout as sleep } from "node:timers/promises";

/** Deadline for anything that the cluster does on its own. Generous, because the machine may be busy. */
export const DEADLINE_SECONDS = 180;

/** Polls `check` until it stops throwing and returns its result. At the deadline, throws with the last error. */
export async function eventually<T>(description: string, check: () => Promise<T>): Promise<T> {
  const deadline = performance.now() + DEADLINE_SECONDS * 1000;
  for (;;) {
    try {
      return await check();
    } catch (cause) {
      if (performance.now() > deadline)
        throw new Error(`Timed out waiting for ${description}: ${(cause as Error).message}`, { cause });
    }
    await sleep(700);
  }
}
