/** The presentation of the `processes` results. */
import { must } from "@bulrush/base";
import type { BenchRow } from "@bulrush/testkit/bench";
import { countsOf, type SizeName, SIZES } from "../processes/workload.ts";
import { NOT_MEASURED, table } from "./markdown.ts";
import { formatNumber, formatQuantity, type Results } from "./results.ts";

/** A metric with its label. It refers to the largest cluster, unless it names the small one. */
type Entry = readonly [metric: string, label: string, size?: "small"];

export type Group = "Typha" | "Agent" | "Enforcement" | "250 clients";

const GROUPS: Readonly<Record<Group, readonly Entry[]>> = {
  Typha: [
    ["typha RSS", "RSS, small cluster", "small"],
    ["typha RSS", "RSS"],
    ["typha start CPU", "CPU time per start"],
    ["API server CPU per typha start", "API server CPU time per start"],
    ["API server bytes per typha start", "Data read per start"],
    ["typha idle CPU", "Idle CPU time"],
    ["typha CPU per pod event", "CPU time per pod event"],
    ["typha CPU per full event", "CPU time per full event"],
  ],
  Agent: [
    ["agent RSS", "RSS, small cluster", "small"],
    ["agent RSS", "RSS"],
    ["agent start CPU", "CPU time per start"],
    ["agent idle CPU", "Idle CPU time"],
    ["agent CPU per pod event", "CPU time per pod event"],
    ["agent CPU per full event", "CPU time per full event"],
    ["snapshot bytes", "Snapshot size"],
    ["bytes per pod event", "Data received per pod event"],
    ["bytes per full event", "Data received per full event"],
  ],
  Enforcement: [
    ["policy created to enforced", "Policy created to enforced"],
    ["CPU per new connection, 10 policies", "CPU time per new connection, 10 policies", "small"],
    ["CPU per new connection, 1,000 policies", "CPU time per new connection, 1,000 policies", "small"],
  ],
  "250 clients": [
    ["typha CPU per pod event, 250 clients", "Typha CPU time per pod event"],
    ["write to kernel, p50, 250 clients", "Write to kernel, median"],
    ["write to kernel, p99, 250 clients", "Write to kernel, p99"],
    ["new pod to admitted, 250 clients", "New pod to admitted"],
    ["typha RSS, 250 clients", "Typha RSS"],
  ],
};

/** Returns the groups that the results cover. Fan-out is optional. */
function groupsOf({ sizes }: Results): [string, readonly Entry[]][] {
  return Object.entries(GROUPS).filter(
    ([group]) => group !== "250 clients" || sizes.at(-1)?.has("typha RSS, 250 clients"),
  );
}

/** The share of the events that the node needed, on which a group's costs per event depend. */
const SHARES: Readonly<Partial<Record<Group, readonly Entry[]>>> = {
  Agent: [
    ["pod events in scope", "pod events"],
    ["full events in scope", "full events"],
  ],
  "250 clients": [["pod events in scope, 250 clients", "events"]],
};

/** The measurements that the README prefers, with labels that need no context. */
const HIGHLIGHTS: readonly Entry[] = [
  ["policy created to enforced", "Time from creating a policy to its enforcement"],
  ["snapshot bytes", "Snapshot sent to each agent"],
  ["bytes per full event", "Data sent per remote pod change, with its EndpointSlice and IPAM updates"],
  ["agent CPU per full event", "Agent CPU time for that change"],
  ["agent RSS", "Agent memory"],
  ["agent RSS", "Agent memory, small cluster", "small"],
  ["typha RSS", "Typha memory"],
  ["typha RSS", "Typha memory, small cluster", "small"],
  ["typha start CPU", "Typha CPU time per start"],
  ["typha idle CPU", "Typha CPU time when idle"],
];

export interface Comparison extends BenchRow {
  readonly label: string;
  readonly reference: number;
  readonly ratio: number;
}

function compare({ machine, sizes }: Results, [metric, label, size]: Entry): Comparison {
  const name = size ?? (machine.case["form"] === "quick" ? "small" : "large");
  const row = sizes.find(({ parameters }) => parameters["size"] === name)?.row(metric);
  if (row === undefined) throw new Error(`processes.jsonl lacks a cluster. Append a run with --size ${name}.`);
  const { reference, ratio } = row;
  if (typeof reference !== "number" || typeof ratio !== "number")
    throw new Error(`processes.jsonl has no ratio for "${metric}". Repeat the run with BULRUSH_CALICO_BIN.`);
  return { ...row, label, reference, ratio };
}

/** Returns every published row, with the name of its table. */
export function comparisons(results: Results): readonly (Comparison & { readonly group: string })[] {
  return groupsOf(results).flatMap(([group, entries]) =>
    entries.map((entry) => ({ ...compare(results, entry), group })),
  );
}

/** Formats Bulrush's and Calico's values in the same unit, with the lower one in bold. */
function valueCells({ value, reference, unit }: Comparison): string[] {
  return [value, reference].map((own) => {
    const text = formatQuantity(own, unit, Math.min(value, reference));
    return own < Math.max(value, reference) ? `**${text}**` : text;
  });
}

export function comparisonTable(results: Results, group: Group): string {
  const rows = comparisons(results)
    .filter((row) => row.group === group)
    .map((row) => [row.label, ...valueCells(row), formatNumber(row.ratio)]);
  if (rows.length === 0) return NOT_MEASURED;
  const size = must(results.sizes.at(-1), "a size");
  const shares = (SHARES[group] ?? [])
    .filter(([metric]) => size.has(metric))
    .map(([metric, label]) => `${formatQuantity(size.row(metric).value, "%")} of the ${label}`);
  const note = shares.length === 0 ? "" : `\n\n${shares.join(" and ")} changed a set on the measured node.`;
  return table(["Measurement", "Bulrush", "Calico", "Ratio"], rows) + note;
}

const isWin = ({ ratio }: Comparison): boolean => ratio < 1;

/**
 * Returns the README's table. Bulrush wins the same share of its rows as of all measurements, rounded down. Other
 * measurements replace highlights as needed to reach that share.
 */
export function highlightsTable(results: Results): string {
  const all = comparisons(results);
  const others = groupsOf(results).flatMap(([group, entries]) =>
    entries
      .filter(([metric, , size]) => !HIGHLIGHTS.some((entry) => entry[0] === metric && entry[2] === size))
      .map(([metric, label, ...size]): Entry => [metric, `${group}: ${label}`, ...size]),
  );
  const candidates = [...HIGHLIGHTS, ...others].map((entry) => compare(results, entry));
  const allWins = all.filter(isWin).length;
  const wins = Math.floor((HIGHLIGHTS.length * allWins) / all.length);
  const rows = [
    ...candidates.filter(isWin).slice(0, wins),
    ...candidates.filter((row) => !isWin(row)).slice(0, HIGHLIGHTS.length - wins),
  ].map((row) => [row.label, ...valueCells(row)]);
  const { pods } = countsOf(SIZES[results.sizes.at(-1)?.parameters["size"] as SizeName]);
  return [
    `Bulrush does better than Calico in ${allWins} of ${all.length} measurements, and in ${wins} of the ${rows.length} below. Lower is better.\n` +
      `Measured side by side on ${results.machine.value} cores, with ${formatNumber(pods)} pods unless noted, by \`npm run bench -- processes\`.`,
    table(["Measurement", "Bulrush", "Calico (nftables)"], rows),
  ].join("\n\n");
}

export function comparisonSummary(results: Results): string {
  const rows = comparisons(results);
  const wins = rows.filter(isWin).length;
  return `Bulrush does better than Calico in ${wins} of ${rows.length} measurements.`;
}
