import { parseArgs } from "node:util";
import type { BenchRow } from "@bulrush/testkit/bench";
import { churn } from "./churn.ts";
import { largeHost } from "./large-host.ts";
import type { BenchOptions } from "./timing.ts";
import { routes } from "./routes.ts";
import { changes, initialProgramming, oneChange, rendering } from "./ruleset.ts";

/** Benchmarks by command-line name. They run in the current network namespace and print one JSON line per result. */
const BENCHES: Readonly<Record<string, readonly ((options: BenchOptions) => Promise<void>)[]>> = {
  dataplane: [initialProgramming, rendering, changes, oneChange],
  routes: [routes],
  churn: [churn],
  "large-host": [largeHost],
};

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { quick: { type: "boolean", default: false } },
});
const benches = BENCHES[positionals[0] ?? ""];
if (benches === undefined) {
  console.error(`Unknown benchmark. Choose one of: ${Object.keys(BENCHES).join(" ")}`);
  process.exitCode = 2;
} else {
  const print = (row: BenchRow): void => console.log(JSON.stringify(row));
  for (const bench of benches) await bench({ quick: values.quick, print });
}
