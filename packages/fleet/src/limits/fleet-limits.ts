import type { FleetView, StatusView } from "@bulrush/proto/admin";
import type { ForecastInputs } from "./limit-forecast.ts";

/** The connection limit and its inputs, as a running fleet reports them. */
export interface FleetLimits extends Pick<FleetView, "typhas"> {
  /** `connections` includes the rejected clients. If a replica does not respond, every node counts as connected. */
  readonly inputs: ForecastInputs & { readonly connections: number };
  /** The replica whose settings the inputs have. */
  readonly status: StatusView;
  /** The connections of each ready replica. */
  readonly streams: readonly number[];
  /** The connections of the replicas that are shutting down. */
  readonly draining: number;
  readonly rejected: number;
}

/** Returns the bounds of the limit that one replica uses. */
export function boundsOf({ balance, limits, connections }: StatusView): Pick<ForecastInputs, "lower" | "upper"> {
  return { lower: balance?.settings.lower ?? limits.settings.lower, upper: connections.limit };
}

/** Returns the inputs from which the replicas compute their limit, or the reason why they are unknown. */
export function fleetLimits(fleet: FleetView): FleetLimits | string {
  const reports = fleet.typhas.flatMap(({ report }) => report ?? []);
  const ready = reports.filter(({ status }) => status.ready);
  // During a rollout, the newest replica has the settings that will remain.
  const status = ready
    .map((report) => report.status)
    .toSorted((a, b) => a.startedAt.localeCompare(b.startedAt))
    .at(-1);
  if (status === undefined) return "No Typha is ready";
  const { balance } = status;
  // A new replica first counts before it is in sync, and counts again only after its poll interval.
  const hasCounted = balance !== null && (balance.nodes !== null || balance.typhas === null);
  const { typhas, nodes } = hasCounted ? balance : { typhas: ready.length, nodes: fleet.agents.expected };
  if (typhas === null || nodes === null)
    return `Typha ${status.name} cannot count Typhas and nodes: ${balance?.problem ?? "the node list is not in sync yet"}`;
  const { rejectedClients: rejected = 0 } = fleet;
  const counted = reports.reduce((sum, { streams }) => sum + streams, rejected);
  const isComplete = reports.length === fleet.typhas.length;
  const connections = isComplete ? counted : Math.max(counted, nodes * (balance?.settings.countedTypes ?? 1));
  const inputs = {
    typhas,
    nodes,
    syncerTypes: balance?.settings.syncerTypes ?? 1,
    ...boundsOf(status),
    rebalancing: balance !== null,
    connections,
  };
  const leaving = reports.filter((report) => report.status.state === "draining");
  const draining = leaving.reduce((sum, { streams }) => sum + streams, 0);
  return { typhas: fleet.typhas, inputs, status, streams: ready.map(({ streams }) => streams), draining, rejected };
}
