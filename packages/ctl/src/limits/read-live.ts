import type { StatusView } from "@bulrush/proto/admin";
import { inputError } from "../errors.ts";
import type { AdminClient } from "../fleet/admin-client.ts";

/** Inputs to the connection limit calculation, read from a running cluster. */
export interface LiveInputs {
  readonly typhas: number;
  readonly nodes: number;
  /** Total client connections across all Typhas; undefined if any replica has not reported its count. */
  readonly connections: number | undefined;
  readonly lower: number;
  readonly upper: number;
  readonly syncerTypes: number;
  readonly basis: "formula" | "observed";
}

/** Reads the connection limit inputs from the first Typha. Throws CTL_INPUT if that Typha cannot provide them. */
export async function readLiveInputs([admin]: readonly AdminClient[]): Promise<LiveInputs> {
  if (admin === undefined) throw inputError("No Typha admin URL is configured; set --admin");
  const { balance, connections } = await admin.get<StatusView>("/api/v1/status");
  if (balance === null)
    throw inputError(
      `${admin.url} does not calculate a connection limit: its TYPHA_CONNECTIONREBALANCINGMODE is not kubernetes`,
    );
  const { typhas, nodes, problem, settings, peers } = balance;
  if (typhas === null || nodes === null)
    throw inputError(`${admin.url} cannot count Typhas and nodes: ${problem ?? "the node list is not in sync yet"}`);
  const peerCounts = peers.map(({ streams }) => streams);
  const isKnown = peerCounts.every((streams) => streams !== null);
  const total = peerCounts.reduce<number>((sum, streams) => sum + (streams ?? 0), connections.streaming);
  return { typhas, nodes, connections: isKnown ? total : undefined, ...settings };
}
