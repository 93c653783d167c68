import type { BenchRow } from "@bulrush/testkit/bench";

export interface BenchOptions {
  readonly quick: boolean;
  readonly print: (row: BenchRow) => void;
}

export interface Timing {
  readonly wallMs: number;
  /** User and system CPU time. */
  readonly cpuMs: number;
}

export async function measureTime(work: () => Promise<void> | void): Promise<Timing> {
  const cpu = process.cpuUsage();
  const startMs = performance.now();
  await work();
  const wallMs = performance.now() - startMs;
  const { system, user } = process.cpuUsage(cpu);
  return { wallMs, cpuMs: (system + user) / 1000 };
}
