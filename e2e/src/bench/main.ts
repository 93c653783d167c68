import { parseArgs } from "node:util";
import { messageOf } from "@bulrush/base";
import { agentMemoryBench } from "./agent-memory/bench.ts";
import { calcBench } from "./calc.ts";
import { podDeletionsBench, revocationBench } from "./conntrack.ts";
import { datastoreBench } from "./datastore.ts";
import { dnsBench } from "./dns.ts";
import { growthBench } from "./growth/bench.ts";
import { churnBench, dataplaneBench, largeHostBench, routesBench } from "./in-namespace.ts";
import {
  flowsBench,
  managerBench,
  pressureBench,
  processesBench,
  scaleBench,
  webhookBench,
} from "./processes/bench.ts";
import { type Bench, FILTERS } from "./row.ts";

const BENCHES: readonly Bench[] = [
  processesBench,
  scaleBench,
  webhookBench,
  flowsBench,
  managerBench,
  pressureBench,
  growthBench,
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

const HELP = `Usage: npm run bench -- NAME [--quick] [--size SIZE] [--mix MIX] [--database NAME] [--case NAME] [--quota CPU]

  --quick       Run the short form
  --size SIZE   Run only one cluster size. scale and manager: tenth or full. processes: small, large or thousand.
  --mix MIX     Run only one mix of namespaces and policies. scale and processes: uniform or tenant.
  --database NAME  Run only one database. manager: sqlite or postgres.
  --case NAME   Run only one case. pressure: restart, rollout, lookups or storm. processes: install, node or operations.
                scale: typical. growth: a shape, such as tiers, or a program, such as agent or validate.
  --quota CPU   Run only one CPU quota. pressure: 50m to 500m, in steps of 25m.

Prints JSON lines: {"bench","case","metric","value","unit","floor"?,"reference"?,"ratio"?,"limit"?,"valueLimit"?}.
  reference     Calico's result, measured in the same run
  floor         A baseline measured in the same run. In processes, the earlier release.
  ratio         value / reference, or value / floor
  limit         Upper bound on ratio if present, otherwise on value
  valueLimit    Upper bound on value, beside a ratio

processes records BULRUSH_CALICO_COMMIT in its first row. See "Publish benchmark results" in e2e/README.md.

${BENCHES.map(({ name, summary }) => `  ${name.padEnd(15)}${summary}`).join("\n")}
`;

/** Returns the arguments, or an error message. */
function readArgs() {
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: {
        size: { type: "string" },
        mix: { type: "string" },
        database: { type: "string" },
        case: { type: "string" },
        quota: { type: "string" },
        quick: { type: "boolean", default: false },
        help: { type: "boolean", short: "h", default: false },
      },
    });
    const bench = BENCHES.find(({ name }) => name === positionals[0]);
    for (const filter of FILTERS) {
      const value = values[filter];
      if (bench === undefined || value === undefined) continue;
      const accepted = bench.filters?.[filter];
      if (accepted === undefined) return `${bench.name} does not accept --${filter}`;
      if (!accepted.includes(value)) return `--${filter} is '${value}', expected one of: ${accepted.join(", ")}`;
    }
    return { ...values, bench };
  } catch (error) {
    return messageOf(error);
  }
}

const args = readArgs();
if (typeof args === "string") {
  process.stderr.write(`${args}\n\n${HELP}`);
  process.exitCode = 2;
} else if (args.help) {
  process.stdout.write(HELP);
} else if (args.bench === undefined) {
  process.stderr.write(HELP);
  process.exitCode = 2;
} else {
  await args.bench.run({ ...args, progress: (text) => process.stderr.write(`${text}\n`) }, (row) =>
    process.stdout.write(`${JSON.stringify(row)}\n`),
  );
}
