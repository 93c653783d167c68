import { type FleetView, ROUTES } from "@bulrush/proto/admin";
import { inputError } from "../errors.ts";
import type { AdminClient } from "../fleet/admin-client.ts";

/** Inputs to the connection limit calculation, read from a running cluster. */
export interface LiveInputs {
  readonly typhas: number;
  readonly nodes: number;
  /** Total client connections across all Typhas; undefined if a replica does not respond. */
  readonly connections: number | undefined;
  /** The lower limit and the multiplier are absent if rebalancing is disabled. */
  readonly lower?: number;
  readonly upper: number;
  readonly syncerTypes?: number;
}

/** Reads the connection limit inputs of the whole fleet from one Typha. Throws CTL_INPUT if they are unknown. */
export async function readLiveInputs(admin: AdminClient): Promise<LiveInputs> {
  const fleet = await admin.get<FleetView>(ROUTES.fleet.url);
  const reports = fleet.typhas.flatMap(({ report }) => report ?? []);
  const ready = reports.filter(({ status }) => status.ready);
  // During a rollout, the newest replica has the settings that will remain.
  const status = ready
    .map((report) => report.status)
    .toSorted((a, b) => a.startedAt.localeCompare(b.startedAt))
    .at(-1);
  if (status === undefined)
    throw inputError("Cannot read the limits: no Typha is ready. Set --nodes and --typhas to plan without a cluster");
  const { balance } = status;
  // A new replica first counts before it is in sync, and counts again only after its poll interval.
  const hasCounted = balance !== null && (balance.nodes !== null || balance.typhas === null);
  const { typhas, nodes } = hasCounted ? balance : { typhas: ready.length, nodes: fleet.agents.expected };
  if (typhas === null || nodes === null)
    throw inputError(
      `Typha ${status.name} cannot count Typhas and nodes: ${balance?.problem ?? "the node list is not in sync yet"}`,
    );
  const connections =
    reports.length === fleet.typhas.length ? reports.reduce((sum, { streams }) => sum + streams, 0) : undefined;
  return { typhas, nodes, connections, upper: status.connections.limit, ...balance?.settings };
}
