import { readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { REPOSITORY } from "../../harness/paths.ts";
import { lossesTable, missedTargetsTable } from "./losses.ts";
import { fillBlocks } from "./markdown.ts";
import { calicoTable, startupSentence } from "./readme.ts";
import { readResults, type Results } from "./results.ts";
import { busyClusterTable, ordinaryClusterTable, requestTable } from "./summary.ts";
import { totalsTable } from "./totals.ts";

/** Describes when and on which version a benchmark ran. */
function describeDate({ machine }: Results): string {
  const version = must(machine.case["version"], `the version in ${machine.bench}.jsonl`);
  // Until the next release, the source has the version of the earlier release that runs beside it.
  const build = version === machine.case["earlier"] ? `a development build after ${version}` : `Bulrush ${version}`;
  return `Measured on ${machine.case["date"]} with ${build}`;
}

/** Describes when, where and on which commits a benchmark ran. */
function describeRun(results: Results): string {
  const { case: run, value: cores } = results.machine;
  const calico = run["calico"] === undefined ? "" : ` and Calico \`${run["calico"]}\``;
  return [
    ...(run["form"] === "quick"
      ? ["**These results are from a `--quick` run, which uses only the small cluster.**"]
      : []),
    `${describeDate(results)} (\`${run["bulrush"]}\`)${calico}, on ${cores} cores (${run["cpu"]}) with ${run["memoryGiB"]} GiB of memory,`,
    `Linux ${run["kernel"]} and Node.js ${run["node"]}.`,
  ].join("\n");
}

/** Lists the targets that a benchmark missed, with the version that missed them. */
function missedTargets(results: Results): string {
  const { bench } = results.machine;
  const missed = missedTargetsTable(results);
  if (missed === undefined) return `${describeDate(results)}, \`${bench}\` met all its targets.`;
  return `${describeDate(results)}, \`${bench}\` missed these targets:\n\n${missed}`;
}

/** Returns the generated blocks of docs/performance.md. */
export function performanceBlocks(read: (bench: string) => Results): Readonly<Record<string, string>> {
  const processes = read("processes");
  const scale = read("scale");
  const pressure = read("pressure");
  return {
    ordinary: `${ordinaryClusterTable(processes)}\n\n${describeDate(processes)}.`,
    busy: `${busyClusterTable(scale)}\n\n${describeDate(scale)}.`,
    requests: `${requestTable(pressure)}\n\n${describeDate(pressure)}.`,
    totals: totalsTable(processes),
    losses: lossesTable(processes),
    missed: [processes, scale, pressure].map(missedTargets).join("\n\n"),
    "processes-run": describeRun(processes),
    "scale-run": describeRun(scale),
    "pressure-run": describeRun(pressure),
  };
}

/** Returns the contents of every file that depends on the stored benchmark results, keyed by repository path. */
export function performanceFiles(): ReadonlyMap<string, string> {
  const processes = readResults("processes");
  const readmeBlocks = {
    startup: startupSentence(processes),
    calico: `${calicoTable(processes)}\n\n${describeDate(processes)}. Lower is better, and the better result is bold.`,
  };
  const fill = (page: string, blocks: Readonly<Record<string, string>>): [string, string] => [
    page,
    fillBlocks(readFileSync(join(REPOSITORY, page), "utf8"), blocks),
  ];
  return new Map([fill("README.md", readmeBlocks), fill("docs/performance.md", performanceBlocks(readResults))]);
}
