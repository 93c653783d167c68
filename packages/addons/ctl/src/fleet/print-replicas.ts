import type { FleetView, ReplicaReport } from "@bulrush/proto/admin";
import type { V1Pod } from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { describeRestarts, isRunning, podName } from "../cluster/pods.ts";
import { printTable, type TableFormat } from "../output/table.ts";

/**
 * Prints one row for each replica that the fleet reports or that has a pod. With `pods`, the table also has each
 * replica's node and restarts.
 */
export async function printReplicas(
  { typhas, problems = [] }: Pick<FleetView, "typhas"> & Partial<Pick<FleetView, "problems">>,
  pods: readonly V1Pod[],
  format: TableFormat,
  io: CommandIo,
): Promise<void> {
  const podOf = (name: string): V1Pod | undefined => pods.find((pod) => podName(pod) === name);
  const reported = typhas.map(({ name, report }) => ({ name, report, pod: podOf(name) }));
  const unreported = pods.filter((pod) => !reported.some((replica) => replica.pod === pod));
  const replicas = [...reported, ...unreported.map((pod) => ({ name: podName(pod), report: null, pod }))];
  if (replicas.length === 0) return;
  const hasPods = pods.length > 0;
  // Such a replica responds, but only with a refusal.
  const silentState = problems.some(({ kind }) => kind.startsWith("APIServer")) ? "unknown" : "unreachable";
  const rows = replicas.map(({ name, report, pod }) => {
    const podCells = [pod?.spec?.nodeName ?? "-", pod === undefined ? "-" : describeRestarts(pod)];
    return [name, stateOf(report, pod, silentState), ...loadCells(report), ...(hasPods ? podCells : [])];
  });
  const titles = [
    "TYPHA",
    "STATE",
    "CONNECTIONS",
    "LIMIT",
    "PROPAGATION P99",
    ...(hasPods ? ["NODE", "RESTARTS"] : []),
  ];
  const optional = [...(hasPods ? ["RESTARTS", "NODE"] : []), "PROPAGATION P99"];
  await printTable(io, format, { titles, optional }, rows);
}

function stateOf(report: ReplicaReport | null, pod: V1Pod | undefined, silentState: string): string {
  if (report === null && pod?.metadata?.deletionTimestamp !== undefined) return "terminating";
  if (report === null) return pod === undefined || isRunning(pod) ? silentState : "not running";
  const { state, ready } = report.status;
  if (state !== "running") return state;
  return ready ? "ready" : "not ready";
}

function loadCells(report: ReplicaReport | null): string[] {
  if (report === null) return ["-", "-", "-"];
  const { p99Ms } = report.propagation;
  const limit = `${report.limit}${report.status.balance === null ? " (no rebalancing)" : ""}`;
  return [String(report.streams), limit, p99Ms === null ? "-" : `${p99Ms} ms`];
}
