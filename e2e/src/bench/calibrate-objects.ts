import { cpuMs, median } from "@bulrush/testkit/bench";

const RUNS = 5;

/**
 * Returns the median CPU time in milliseconds of five runs of a Map and string workload that resembles the calculation
 * graph. Benchmarks use it to scale timings that were recorded on another machine.
 */
export function calibrateObjects(): number {
  const runs: number[] = [];
  for (let i = 0; i < RUNS; i++) {
    const before = process.cpuUsage();
    churn();
    runs.push(cpuMs(before));
  }
  return median(runs);
}

function churn(): void {
  const map = new Map<string, { id: number; labels: string[]; refs: number }>();
  for (let i = 0; i < 300_000; i++)
    map.set(`ns-${i % 100}/pod-${i}`, { id: i, labels: [`a=${i % 7}`, `b=${i % 31}`], refs: 0 });
  let hits = 0;
  for (let i = 0; i < 600_000; i++) {
    const entry = map.get(`ns-${i % 100}/pod-${i}`);
    if (entry === undefined) continue;
    entry.refs++;
    hits += entry.labels.length;
  }
  for (let i = 0; i < 300_000; i += 2) map.delete(`ns-${i % 100}/pod-${i}`);
  if (hits !== 600_000 || map.size !== 150_000)
    throw new Error("The calibration workload produced an unexpected result");
}
