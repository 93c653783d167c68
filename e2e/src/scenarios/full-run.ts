/**
 * `npm run test:full [-- PART...]`: runs everything that `.ci/run` leaves out or shortens. It continues after a
 * failure, and ends with one line per command. The list of scenarios comes from the registry, so none is forgotten.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { SEED } from "@bulrush/testkit";
import { execa } from "execa";
import { REPOSITORY } from "../harness/paths.ts";
import { SCENARIOS } from "./registry.ts";
import { SEEDS_PER_TABLE } from "./robustness/scenario.ts";
import { EXIT_SKIPPED } from "./scenario.ts";
import { sharedClusters } from "./shared-clusters.ts";

/** `test:long` runs the scenarios that have a test file, and `shared-clusters` only repeats short forms. */
const clusterScenarios = SCENARIOS.filter(
  (scenario) => scenario !== sharedClusters && !existsSync(join(import.meta.dirname, `tests/${scenario.name}.test.ts`)),
);

/** `test:long` runs `robustness` with one seed. The following seeds run the rest of its faults. */
const robustnessRuns = Array.from({ length: SEEDS_PER_TABLE - 1 }, (_, i) => [
  "e2e",
  "--",
  "robustness",
  `--seed=${SEED + 1 + i}`,
]);

/** The arguments of `npm run` for each part. A part fits into one job of the scheduled workflow. */
const PARTS = new Map<string, readonly (readonly string[])[]>([
  ["long", [["test:long"], ...robustnessRuns]],
  ["clusters", clusterScenarios.map(({ name }) => ["e2e", "--", name])],
  ["vm", [["test:vm"]]],
]);

const selected = process.argv.length > 2 ? process.argv.slice(2) : [...PARTS.keys()];
if (!selected.every((part) => PARTS.has(part))) {
  process.stderr.write(`Usage: npm run test:full [-- PART...], where PART is one of ${[...PARTS.keys()].join(", ")}\n`);
  process.exit(2);
}

const commands = selected.flatMap((part) => PARTS.get(part) ?? []);
const totals = { passed: 0, failed: 0, skipped: 0 };
const lines: string[] = [];
for (const [index, args] of commands.entries()) {
  const command = `npm run ${args.join(" ")}`;
  process.stdout.write(`\n[${index + 1}/${commands.length}] ${command}\n`);
  const run = execa({ cwd: REPOSITORY, stdio: "inherit", reject: false });
  const { exitCode, durationMs } = await run`npm run --silent ${args}`;
  const outcome = exitCode === 0 ? "passed" : exitCode === EXIT_SKIPPED ? "skipped" : "failed";
  totals[outcome]++;
  lines.push(`${outcome.padEnd(7)} ${command} (${Math.round(durationMs / 60_000)} min)\n`);
}
const { passed, failed, skipped } = totals;
process.stdout.write(`\n${lines.join("")}\n${passed} passed, ${failed} failed, ${skipped} skipped\n`);
process.exitCode = failed > 0 ? 1 : 0;
