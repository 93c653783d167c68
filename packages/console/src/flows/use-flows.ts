import { type Connection, connectionsOf, type FlowQuery, type FlowRecord } from "@bulrush/proto/flows";
import { useMemo } from "preact/hooks";
import { fetchJson } from "../data/fetch-api.ts";
import { authHeaders } from "../data/token.ts";
import { type Polled, useRepeated } from "../data/use-polled.ts";
import { connectionId, isRoutine, statusOf } from "./status.ts";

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

export interface Flows extends Polled<FlowRecord> {
  /** The connections that pass the filters. */
  readonly connections: readonly Connection[];
  /** How many more pass them if scrapes, probes and DNS are included. */
  readonly hidden: number;
}

/**
 * Follows the flows of the cluster or of one node. The filters are the URL parameters `since`, `namespace`, `workload`,
 * `policy`, `verdict` (a `Status`), `search` and `routine`, which includes scrapes, probes and DNS.
 */
export function useFlows(parameters: URLSearchParams, node?: string): Flows {
  const { since, namespace, workload, policy, verdict, search = "", routine } = Object.fromEntries(parameters);
  const hours = PERIODS.find(({ id }) => id === since)?.hours ?? 1;
  const query: FlowQuery = {
    ...(namespace && namespace !== ALL_NAMESPACES && { namespaces: [namespace] }),
    ...(workload && { workload }),
    ...(policy && { policy }),
    ...(node && { node }),
    // Whether a connection is allowed depends on both ends, so only denials can be selected by the query.
    ...(verdict === "denied" && { verdict: "deny" }),
    ...(verdict === "staged" && { verdict: "staged-deny" }),
  };
  const polled = useRepeated(JSON.stringify([hours, query]), PAUSE_MS, (signal) =>
    fetchJson<FlowRecord>("/api/v1/flows", {
      method: "POST",
      headers: { ...authHeaders(), "content-type": "application/json" },
      body: JSON.stringify({ ...query, sinceMs: Date.now() - hours * 3_600_000 }),
      signal,
    }),
  );
  const selected = useMemo(() => {
    const matches = connectionsOf(polled.value?.flows ?? []).filter(
      (each) => (!verdict || statusOf(each) === verdict) && (search === "" || hasWords(searchText(each), search)),
    );
    const connections = routine ? matches : matches.filter((each) => !isRoutine(each));
    return { connections, hidden: matches.length - connections.length };
  }, [polled.value, verdict, search, routine]);
  return { ...polled, ...selected };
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
  return [connectionId(connection), ...details].join(" ");
}
