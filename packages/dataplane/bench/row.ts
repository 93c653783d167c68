import type { BenchRow } from "@bulrush/testkit/bench";

export interface BenchOptions {
  readonly quick: boolean;
  /** How many times as long as the reference's this machine takes. */
  readonly scale: number;
  readonly print: (row: BenchRow) => void;
}

export interface Spent {
  readonly wallMs: number;
  /** Of this process, with the kernel's share. */
  readonly cpuMs: number;
}

export function percentile(values: readonly number[], share: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? Number.NaN;
}

export async function spent(work: () => Promise<void> | void): Promise<Spent> {
  const cpu = process.cpuUsage();
  const startMs = performance.now();
  await work();
  const wallMs = performance.now() - startMs;
  const { system, user } = process.cpuUsage(cpu);
  return { wallMs, cpuMs: (system + user) / 1000 };
}
