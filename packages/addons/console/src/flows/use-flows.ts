import { type Connection, connectionsOf, type FlowQuery, type FlowRecord } from "@bulrush/proto/flows";
import { useMemo } from "preact/hooks";
import { type Polled, useRepeated } from "../data/use-polled.ts";
import { fetchFlows, fetchRecordedFlows } from "./fetch-flows.ts";
import { type BucketRates, bucketRates } from "./rates.ts";
import { connectionId, endText, isBlocked, isRoutine, statusOf } from "./status.ts";

/** The choices for the URL parameter `since`. */
export const PERIODS = [
  { id: "15m", text: "15 minutes", hours: 0.25 },
  { id: "", text: "hour", hours: 1 },
  { id: "24h", text: "24 hours", hours: 24 },
  { id: "7d", text: "7 days", hours: 168 },
  { id: "30d", text: "30 days", hours: 720 },
] as const;

/** The value of the URL parameter `namespace` that selects the whole cluster. */
export const ALL_NAMESPACES = "*";

/** A query can be large, so flows are polled less often than other data. */
const PAUSE_MS = [3000, 30_000] as const;

/** The URL parameters that clear the timeline's selection. */
export const NO_SELECTION = { from: "", to: "" } as const;

/** In Unix milliseconds. The end is exclusive. */
export interface Period {
  readonly sinceMs: number;
  readonly untilMs: number;
}

export interface Flows extends Polled<FlowRecord> {
  /** The connections that pass the filters. */
  readonly connections: readonly Connection[];
  /** How many more pass them if scrapes, probes and DNS are included. */
  readonly hidden: number;
  /** The traffic that passes the filters in the whole period of `since`. */
  readonly timeline: readonly BucketRates[];
  /** The part of the timeline to which all other fields refer. */
  readonly selection: Period | undefined;
}

/**
 * Follows the flows of the cluster or of one node. The filters are the URL parameters `since`, `namespace`, `workload`,
 * `policy`, `verdict` (a `Status`), `search` and `routine`, which includes scrapes, probes and DNS. `from` and `to` are
 * ISO 8601 times that select a period. Requests nothing while `isPaused`.
 */
export function useFlows(
  parameters: URLSearchParams,
  { node, isPaused = false }: { readonly node?: string | undefined; readonly isPaused?: boolean },
): Flows {
  const { since = "", from = "", to = "", namespace, workload, policy, verdict } = Object.fromEntries(parameters);
  const query: FlowQuery = {
    ...(namespace && namespace !== ALL_NAMESPACES && { namespaces: [namespace] }),
    ...(workload && { workload }),
    ...(policy && { policy }),
    ...(node && { node }),
    // One end's flow can be allowed while the other end denies the connection.
    ...((node || policy) && { bothEnds: true }),
    // Whether a connection is allowed depends on both ends, so only denials can be selected by the query.
    ...(isBlocked(verdict) && { verdict: "deny" }),
    ...(verdict === "staged" && { verdict: "staged-deny" }),
  };
  const whole = useRepeated(isPaused ? undefined : JSON.stringify([since, query]), PAUSE_MS, (signal) => {
    const sinceMs = periodStartMs(since);
    if (since === "") return fetchRecordedFlows({ ...query, timeline: true }, sinceMs, signal);
    return fetchFlows({ ...query, timeline: true, sinceMs }, signal);
  });
  const selection = parsePeriod(from, to);
  const partKey = isPaused || selection === undefined ? undefined : JSON.stringify([selection, query]);
  const part = useRepeated(partKey, PAUSE_MS, (signal) => fetchFlows({ ...query, ...selection }, signal));
  const inWhole = useMatches(whole.value, parameters);
  const inPart = useMatches(part.value, parameters);
  const timeline = useMemo(() => (whole.value ? bucketRates(whole.value, inWhole.connections) : []), [inWhole]);
  const shown = selection === undefined ? { ...whole, ...inWhole } : { ...part, ...inPart };
  return { ...shown, timeline, selection };
}

/** Returns the time, in Unix milliseconds, for a value of the URL parameter `since`. */
export function periodStartMs(since: string): number {
  const hours = PERIODS.find(({ id }) => id === since)?.hours ?? 1;
  return Date.now() - hours * 3_600_000;
}

function parsePeriod(from: string, to: string): Period | undefined {
  const sinceMs = Date.parse(from);
  const untilMs = Date.parse(to);
  return sinceMs < untilMs ? { sinceMs, untilMs } : undefined;
}

/** Applies the filters that a query cannot express. */
function useMatches(
  answer: FlowRecord | undefined,
  parameters: URLSearchParams,
): Pick<Flows, "connections" | "hidden"> {
  const { verdict, search = "", routine } = Object.fromEntries(parameters);
  return useMemo(() => {
    const matches = connectionsOf(answer?.flows ?? []).filter(
      (each) => (!verdict || statusOf(each) === verdict) && (search === "" || hasWords(searchText(each), search)),
    );
    const connections = routine ? matches : matches.filter((each) => !isRoutine(each));
    return { connections, hidden: matches.length - connections.length };
  }, [answer, verdict, search, routine]);
}

/** Returns true if `text` contains every word of `search`, in any case. */
export function hasWords(text: string, search: string): boolean {
  const words = search.toLowerCase().split(/\s+/);
  return words.every((word) => text.toLowerCase().includes(word));
}

function searchText(connection: Connection): string {
  const details = connection.flows.map(({ source, destination, domain, service, decision, node }) =>
    [source.address, destination.address, domain, service?.name, decision.by, node].join(" "),
  );
  const names = [endText(connection, "source"), endText(connection, "destination")];
  return [connectionId(connection), ...names, ...details].join(" ");
}
