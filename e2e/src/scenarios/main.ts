import { parseArgs } from "node:util";
import { buildKubeBinaries, goVersion } from "../harness/kube/binaries.ts";
import { isInsideLab, labSignal, prepareLab, runInsideLab } from "../harness/lab/enter.ts";
import { NETWORKS } from "../harness/real-cluster/install.ts";
import { SCENARIOS } from "./registry.ts";
import {
  EXIT_INCONCLUSIVE,
  EXIT_SKIPPED,
  InconclusiveError,
  LimitError,
  type Scenario,
  type ScenarioFigures,
  skipReason,
  SUITES,
} from "./scenario.ts";

const HELP = `Usage: npm run e2e -- NAME [--quick | --minutes N | --steps N] [--network X] [--suite X] [--only X] [--seed N]
       npm run e2e -- --list

Runs one scenario with real processes, network namespaces and packets. The last line of output is the result as JSON.

  --only X     Run only this stage of distributions or no-harm, page of guides, setup of neighbors, database of record,
               part of hostile-tenant or fault of robustness, such as k3s, monitor, podman, sqlite, requests or
               lagging-replica+restore. Repeat it for more
  --quick      Run the short form, as \`npm run test:e2e\` does
  --minutes N  Duration of a long-running scenario (soak: 10)
  --steps N    Number of steps or rounds (datastore-same: 1000, hostile-tenant: 500, hostile-node: 30,
               domain-names on the real cluster: 1000, pairs of faults in robustness: 1)
  --network X  Run a scenario of the real cluster on one pod network: ${NETWORKS.join(", ")}
  --suite X    Run one conformance suite: ${SUITES.join(", ")}
  --seed N     Seed for random choices (default: BULRUSH_SEED, or 1)

Exit codes: 0 passed, 1 failed, 2 invalid usage, 75 inconclusive because the machine was too busy to check the limits,
77 skipped because a prerequisite is missing.
`;

function list(): string {
  const width = Math.max(...SCENARIOS.map(({ name }) => name.length));
  return SCENARIOS.map(({ name, summary }) => `${name.padEnd(width)}  ${summary}\n`).join("");
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    list: { type: "boolean", default: false },
    only: { type: "string", multiple: true },
    quick: { type: "boolean", default: false },
    minutes: { type: "string" },
    network: { type: "string" },
    seed: { type: "string", default: process.env["BULRUSH_SEED"] ?? "1" },
    suite: { type: "string" },
    steps: { type: "string" },
    help: { type: "boolean", short: "h", default: false },
  },
});
const scenario = SCENARIOS.find(({ name }) => name === positionals[0]);
const network = NETWORKS.find((name) => name === values.network);
const suite = SUITES.find((name) => name === values.suite);
if (values.list || values.help) {
  process.stdout.write(values.list ? list() : HELP);
} else if (scenario === undefined) {
  process.stderr.write(
    `${positionals[0] === undefined ? "Missing scenario name" : `Unknown scenario '${positionals[0]}'`}. Available scenarios:\n${list()}`,
  );
  process.exitCode = 2;
} else if (values.minutes !== undefined && !(Number(values.minutes) > 0)) {
  process.stderr.write(`--minutes is '${values.minutes}', expected a number above 0\n`);
  process.exitCode = 2;
} else if (values.steps !== undefined && !(Number(values.steps) > 0)) {
  process.stderr.write(`--steps is '${values.steps}', expected a number above 0\n`);
  process.exitCode = 2;
} else if (!/^\d+$/.test(values.seed)) {
  process.stderr.write(`--seed is '${values.seed}', expected a non-negative integer\n`);
  process.exitCode = 2;
} else if (values.network !== network) {
  process.stderr.write(`--network is '${values.network}', expected one of ${NETWORKS.join(", ")}\n`);
  process.exitCode = 2;
} else if (values.suite !== suite) {
  process.stderr.write(`--suite is '${values.suite}', expected one of ${SUITES.join(", ")}\n`);
  process.exitCode = 2;
} else if (isInsideLab()) {
  prepareLab();
  // This process is PID 1 of the scenario's PID namespace, so its exit kills all of the scenario's processes.
  labSignal().addEventListener("abort", () => process.exit(1));
  process.exit(await run(scenario));
} else {
  // Without Go, skipReason() reports the missing binaries.
  if (scenario.needsKube === true && goVersion() !== undefined) await buildKubeBinaries();
  const skipped = skipReason(scenario);
  if (skipped === false) await scenario.prepare?.();
  if (skipped === false) process.exit(await (scenario.outsideLab === true ? run(scenario) : runFromOutside(scenario)));
  process.stdout.write(`${JSON.stringify({ scenario: scenario.name, skipped })}\n`);
  process.exitCode = EXIT_SKIPPED;
}

/** Runs a scenario in a lab, and then its second part in this process. Prints one result and returns the exit code. */
async function runFromOutside(scenario: Scenario): Promise<number> {
  const { afterLab } = scenario;
  if (afterLab === undefined || values.quick) return runInsideLab();
  let output = "";
  const exitCode = await runInsideLab({ onOutput: (text) => (output += text) });
  if (exitCode === 0) {
    const { passed: _, ...labFigures } = JSON.parse(output.trimEnd().split("\n").at(-1) ?? "") as ScenarioFigures;
    return run({ ...scenario, run: afterLab }, labFigures);
  }
  process.stdout.write(output);
  return exitCode;
}

/** Runs a scenario in this process, prints its result with those of an `earlier` part, and returns the exit code. */
async function run(
  scenario: Scenario,
  { seconds: earlierSeconds = 0, ...earlier }: ScenarioFigures = {},
): Promise<number> {
  const seed = Number(values.seed);
  process.env["BULRUSH_SEED"] = values.seed;
  process.stderr.write(`Running ${scenario.name} with --seed ${seed}\n`);
  const startedMs = performance.now() - Number(earlierSeconds) * 1000;
  try {
    const figures = await scenario.run({
      seed,
      quick: values.quick,
      ...(values.only !== undefined && { only: values.only }),
      ...(values.steps !== undefined && { steps: Number(values.steps) }),
      ...(values.minutes !== undefined && { minutes: Number(values.minutes) }),
      ...(network !== undefined && { network }),
      ...(suite !== undefined && { suite }),
      progress: (text) => process.stderr.write(`${text}\n`),
    });
    const seconds = Math.round((performance.now() - startedMs) / 100) / 10;
    process.stdout.write(
      `${JSON.stringify({ scenario: scenario.name, passed: true, seed, ...earlier, ...figures, seconds })}\n`,
    );
    return 0;
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n`);
    const figures = error instanceof LimitError ? error.figures : {};
    const inconclusive = error instanceof InconclusiveError ? error.message : undefined;
    process.stdout.write(
      `${JSON.stringify({ scenario: scenario.name, passed: false, inconclusive, seed, ...earlier, ...figures })}\n`,
    );
    return inconclusive === undefined ? 1 : EXIT_INCONCLUSIVE;
  }
}
