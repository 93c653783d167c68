import { parseArgs } from "node:util";
import { messageOf } from "@bulrush/base";
import { agentMemoryBench } from "./agent-memory/bench.ts";
import { calcBench } from "./calc.ts";
import { podDeletionsBench, revocationBench } from "./conntrack.ts";
import { datastoreBench } from "./datastore.ts";
import { dnsBench } from "./dns.ts";
import { churnBench, dataplaneBench, largeHostBench, routesBench } from "./in-namespace.ts";
import { processesBench, scaleBench, webhookBench } from "./processes/bench.ts";
import type { Bench } from "./row.ts";
import { TYPHA_BENCHES } from "./typha.ts";

const BENCHES: readonly Bench[] = [
  processesBench,
  scaleBench,
  webhookBench,
  ...TYPHA_BENCHES,
  calcBench,
  datastoreBench,
  dataplaneBench,
  routesBench,
  churnBench,
  largeHostBench,
  revocationBench,
  podDeletionsBench,
  agentMemoryBench,
  dnsBench,
];

const HELP = `Usage: npm run bench -- NAME [--quick]

Prints JSON lines: {"bench","case","metric","value","unit","floor"?,"reference"?,"ratio"?,"limit"?}.
  reference     Calico's result, measured in the same run
  floor         A baseline measured in the same run
  ratio         value / reference, or value / floor
  limit         Upper bound on ratio if present, otherwise on value

processes records BULRUSH_CALICO_COMMIT in its first row. See "Publish benchmark results" in e2e/README.md.

${BENCHES.map(({ name, summary }) => `  ${name.padEnd(15)}${summary}`).join("\n")}
`;

function readArgs(): { readonly name: string | undefined; readonly quick: boolean; readonly help: boolean } | string {
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: { quick: { type: "boolean", default: false }, help: { type: "boolean", short: "h", default: false } },
    });
    return { ...values, name: positionals[0] };
  } catch (error) {
    return messageOf(error);
  }
}

const args = readArgs();
const bench = typeof args === "string" ? undefined : BENCHES.find(({ name }) => name === args.name);
if (typeof args === "string") {
  process.stderr.write(`${args}\n\n${HELP}`);
  process.exitCode = 2;
} else if (args.help) {
  process.stdout.write(HELP);
} else if (bench === undefined) {
  process.stderr.write(HELP);
  process.exitCode = 2;
} else {
  await bench.run({ quick: args.quick, progress: (text) => process.stderr.write(`${text}\n`) }, (row) =>
    process.stdout.write(`${JSON.stringify(row)}\n`),
  );
}
