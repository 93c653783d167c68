import { calcCases } from "./index.ts";

/**
 * Runs the named benchmark case and prints its measurements as one JSON line. Lists the cases if the name is unknown.
 */
const [name] = process.argv.slice(2);
const cases = calcCases();
const selected = cases.find((candidate) => candidate.name === name);
if (selected === undefined) {
  console.error(`Specify a benchmark case: ${cases.map((candidate) => candidate.name).join(" ")}`);
  process.exitCode = 2;
} else console.log(JSON.stringify(selected.run()));
