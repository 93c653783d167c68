/** Limits on time and memory mean something only on a quiet machine. On a busy one, a scenario neither passes nor fails. */
import { cpus } from "node:os";
import { setTimeout } from "node:timers/promises";
import { InconclusiveError, LimitError, type ScenarioFigures } from "./scenario.ts";

/** The machine counts as quiet if other programs keep fewer CPUs than this busy. */
const MAX_BUSY_CPUS = 0.5;
const SAMPLE_MS = 2000;

/** Returns the average number of busy CPUs. Call it while the scenario itself runs nothing. */
export async function countBusyCpus(): Promise<number> {
  const busyMs = (): number => cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys, 0);
  const before = busyMs();
  await setTimeout(SAMPLE_MS);
  return (busyMs() - before) / SAMPLE_MS;
}

/**
 * @param busyCpus The highest result of {@link countBusyCpus} around the measurements.
 * @param isExceeded For each limit, its message and whether a measurement exceeded it.
 * @throws InconclusiveError if the machine was busy, or else LimitError if a limit was exceeded.
 */
export function checkLimits(
  busyCpus: number,
  isExceeded: Readonly<Record<string, boolean>>,
  figures: ScenarioFigures,
): void {
  if (busyCpus >= MAX_BUSY_CPUS)
    throw new InconclusiveError(
      `Cannot check the limits: other programs kept ${busyCpus.toFixed(1)} CPUs busy`,
      figures,
    );
  const messages = Object.keys(isExceeded).filter((message) => isExceeded[message]);
  if (messages.length > 0) throw new LimitError(messages.join("\n"), figures);
}
