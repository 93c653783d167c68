/** Reading a large cluster's whole record takes seconds, so the map chooses its namespace from the latest flows. */
import {
  type Connection,
  connectionsOf,
  type FlowQuery,
  type FlowRecord,
  localEnd,
  peerName,
} from "@bulrush/proto/flows";
import { type Polled, useRepeated } from "../data/use-polled.ts";
import { fetchFlows } from "../flows/fetch-flows.ts";
import { isRoutine, type TrafficStatus, statusOf } from "../flows/status.ts";
import { ALL_NAMESPACES, periodStartMs } from "../flows/use-flows.ts";

const SAMPLE_SIZE = 100;
const PAUSE_MS = [10_000, 60_000] as const;

interface Overview {
  /** The namespaces with current denials and with idle ones, most affected first. `ALL_NAMESPACES` stands for hosts. */
  readonly denied: readonly string[];
  readonly idle: readonly string[];
  /** The namespaces that had pods in the period. */
  readonly namespaces: readonly string[];
  /** The URL parameters of the map to open, or null if the record has no flows. Loads only while `isOpening`. */
  readonly opening: Polled<Readonly<Record<string, string>> | null>;
}

/** Follows the latest denials of the cluster. `since` is the URL parameter. */
export function useOverview(since: string, isOpening: boolean): Overview {
  const denials = useSample(since, { verdict: "deny" });
  const denied = namespacesWith("denied", denials.value);
  const needsTraffic = isOpening && denials.value !== undefined && denied.length === 0;
  const traffic = useSample(since, needsTraffic ? {} : undefined);
  return {
    denied,
    idle: namespacesWith("idle", denials.value),
    namespaces: denials.value?.coverage.flatMap(({ namespace }) => namespace || []) ?? [],
    opening: { value: chooseMap(denied[0], traffic.value), error: denials.error ?? traffic.error },
  };
}

function useSample(since: string, query: FlowQuery | undefined): Polled<FlowRecord> {
  return useRepeated(query && JSON.stringify([since, query]), PAUSE_MS, (signal) =>
    fetchFlows({ ...query, sinceMs: periodStartMs(since), limit: SAMPLE_SIZE }, signal),
  );
}

function chooseMap(mostDenied: string | undefined, traffic: FlowRecord | undefined): Overview["opening"]["value"] {
  // Hosts are only on the map of the whole cluster, which is expensive without a filter.
  if (mostDenied === ALL_NAMESPACES) return { namespace: mostDenied, verdict: "denied" };
  if (mostDenied !== undefined) return { namespace: mostDenied };
  if (traffic === undefined) return undefined;
  const candidates = [
    ...namespacesWith("staged", traffic),
    ...namespacesWith("allowed", traffic),
    ...rankNamespaces(connectionsOf(traffic.flows)),
  ];
  const namespace = candidates.find((name) => name !== ALL_NAMESPACES) ?? candidates[0];
  return namespace === undefined ? null : { namespace };
}

function namespacesWith(status: TrafficStatus, sample: FlowRecord | undefined): string[] {
  const connections = connectionsOf(sample?.flows ?? []);
  return rankNamespaces(connections.filter((each) => statusOf(each) === status && !isRoutine(each)));
}

/** Orders the recording namespaces by their pairs of peers, so that a port scan counts once. */
function rankNamespaces(connections: readonly Connection[]): string[] {
  const pairOf = ({ latest }: Connection): string => `${peerName(latest.source)} ${peerName(latest.destination)}`;
  const groups = Map.groupBy(connections, ({ latest }) => localEnd(latest).namespace ?? ALL_NAMESPACES);
  const scored = Array.from(groups, ([namespace, group]) => {
    // Hosts come last, because one with a public address always has denials.
    const score = namespace === ALL_NAMESPACES ? 0 : new Set(group.map(pairOf)).size;
    return { namespace, score };
  });
  scored.sort((a, b) => b.score - a.score || a.namespace.localeCompare(b.namespace));
  return scored.map(({ namespace }) => namespace);
}
