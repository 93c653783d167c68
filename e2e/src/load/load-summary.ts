import type { LoadPlan } from "./load-plan.ts";
import { addCounts, mergeVerifyingStats, EMPTY_VERIFYING_STATS } from "./verifying-client.ts";
import { type Percentiles, percentilesOf } from "./latency.ts";
import { BAD_BEHAVIORS } from "./load-plan.ts";
import type { VerifyingStats, LoadReport } from "./load-record.ts";

/** Results of a load run, as printed by `--json`. */
export interface LoadSummary {
  readonly seconds: number;
  readonly clients: number;
  readonly inSync: number;
  /** Milliseconds from when Typha sees a change until a client receives it. */
  readonly latencyMs: Percentiles;
  /** Milliseconds from dialing until the client is in sync. */
  readonly connectMs: Percentiles;
  readonly messages: number;
  readonly kvs: number;
  readonly bytes: number;
  readonly dials: number;
  readonly gaps: number;
  readonly disconnects: Readonly<Record<string, number>>;
  readonly bad: LoadReport["badDisconnects"];
  /**
   * Totals for the load test's clients that store and verify the data they receive. `state` is the digest of that data,
   * or null if the clients disagree.
   */
  readonly verifying: Omit<VerifyingStats, "states"> & {
    readonly differentStates: number;
    readonly state: string | null;
  };
  readonly processes: readonly { readonly cpuMs: number; readonly rssMB: number }[];
  /** Descriptions of the failed checks. Empty if the run passed. */
  readonly problems: readonly string[];
}

/** Aggregates the reports of all worker processes. */
export function summarizeReports(plan: LoadPlan, reports: readonly LoadReport[], elapsedMs: number): LoadSummary {
  const sum = (pick: (report: LoadReport) => number): number => reports.reduce((total, r) => total + pick(r), 0);
  const { states, ...verifying } = reports.reduce(
    (total, report) => mergeVerifyingStats(total, report.verifying),
    EMPTY_VERIFYING_STATS,
  );
  const digests = Object.keys(states);
  const counts = {
    clients: plan.light,
    inSync: sum((report) => report.inSync),
    gaps: sum((report) => report.gaps),
    verifying: {
      ...verifying,
      differentStates: digests.length,
      state: digests.length === 1 ? (digests[0] ?? null) : null,
    },
  };
  return {
    seconds: Math.round(elapsedMs / 100) / 10,
    ...counts,
    latencyMs: percentilesOf(reports.map((report) => report.latency)),
    connectMs: percentilesOf(reports.map((report) => report.connect)),
    messages: sum((report) => report.messages),
    kvs: sum((report) => report.kvs),
    bytes: sum((report) => report.bytes),
    dials: sum((report) => report.dials),
    disconnects: reports.reduce((total, report) => addCounts(total, report.disconnects), {}),
    bad: Object.fromEntries(
      BAD_BEHAVIORS.filter((behavior) => plan.bad[behavior] > 0).map((behavior) => [
        behavior,
        reports.reduce((total, { badDisconnects }) => addCounts(total, badDisconnects[behavior] ?? {}), {}),
      ]),
    ),
    processes: reports.map(({ cpuMs, rssMB }) => ({ cpuMs: Math.round(cpuMs), rssMB: Math.round(rssMB) })),
    problems: findProblems(counts),
  };
}

function findProblems({
  clients,
  inSync,
  gaps,
  verifying,
}: Pick<LoadSummary, "clients" | "inSync" | "gaps" | "verifying">): string[] {
  return [
    ...(inSync < clients ? [`${clients - inSync} of ${clients} clients are not in sync`] : []),
    ...(verifying.inSync < verifying.clients
      ? [`${verifying.clients - verifying.inSync} of ${verifying.clients} verifying clients are not in sync`]
      : []),
    ...(gaps > 0 ? [`${gaps} deltas arrived out of sequence`] : []),
    ...(verifying.flaps > 0 ? [`${verifying.flaps} keys were deleted and recreated with the same value`] : []),
    ...(verifying.differentStates > 1
      ? [`The verifying clients have ${verifying.differentStates} different states`]
      : []),
  ];
}

/** Formats the results as a human-readable table. */
export function formatSummary(summary: LoadSummary): string {
  const { clients, inSync, latencyMs, connectMs, verifying } = summary;
  const formatPercentiles = ({ count, p50, p90, p99, max }: Percentiles): string =>
    count === 0 ? "no samples" : `p50 ${p50}, p90 ${p90}, p99 ${p99}, max ${max} ms (${count} samples)`;
  const formatCounts = (byReason: Readonly<Record<string, number>>): string =>
    Object.entries(byReason)
      .toSorted(([, a], [, b]) => b - a)
      .map(([name, count]) => `${name} ${count}`)
      .join(", ") || "none";
  const lines: (readonly [string, string])[] = [
    ["clients in sync", `${inSync} of ${clients}, after ${summary.dials} dials`],
    ["propagation latency", formatPercentiles(latencyMs)],
    ["time to sync", formatPercentiles(connectMs)],
    ["received", `${summary.messages} messages, ${summary.kvs} keys, ${(summary.bytes / 1e6).toFixed(1)} MB`],
    ["disconnects", formatCounts(summary.disconnects)],
    ...Object.entries(summary.bad).map(
      ([behavior, disconnects]) => [`${behavior} disconnects`, formatCounts(disconnects)] as const,
    ),
    ...(verifying.clients === 0
      ? []
      : ([
          [
            "verifying clients in sync",
            `${verifying.inSync} of ${verifying.clients}, ${verifying.differentStates} distinct states`,
          ],
          [
            "verifying client updates",
            `${verifying.updates} updates, ${verifying.deletes} deletes, ${verifying.flaps} spurious deletes`,
          ],
          ["verifying client syncs", `${verifying.moves} server switches`],
        ] as const)),
    ["worker processes", summary.processes.map(({ cpuMs, rssMB }) => `${cpuMs} ms CPU, ${rssMB} MB`).join("; ")],
    ["problems", summary.problems.join("; ") || "none"],
  ];
  const width = Math.max(...lines.map(([name]) => name.length));
  return lines.map(([name, text]) => `${name.padEnd(width)}  ${text}\n`).join("");
}
