import type { BenchRow } from "@bulrush/testkit/bench";
import { benchConnections, benchFanOut, benchMemory, benchPropagation, benchSnapshot } from "@bulrush/typha/bench";
import type { Bench } from "./row.ts";

function bench(name: string, rows: (options: { quick: boolean }) => AsyncIterable<BenchRow>, summary: string): Bench {
  return {
    name,
    summary,
    async run({ quick, progress }, print) {
      progress(`Measuring ${summary}`);
      for await (const row of rows({ quick })) print(row);
    },
  };
}

/** Typha benchmarks. Each runs Typha on one core and its clients on another. */
export const TYPHA_BENCHES: readonly Bench[] = [
  bench("fanout", benchFanOut, "Typha's CPU time and bytes per client and delta, with 100 to 1,000 clients"),
  bench("snapshot", benchSnapshot, "snapshots sent to 200 clients at once, after a change, and per handshake"),
  bench("connections", benchConnections, "Typha's memory and ping CPU time per client, with 1,000 idle clients"),
  bench("propagation", benchPropagation, "latency to the last of 1,000 clients, at 10 to 100 changes per second"),
  bench("memory", benchMemory, "Typha's resident memory with 100,000 keys and 0 or 1,000 clients, and under churn"),
];
