import { BUCKET_MS, floorTo, type FlowQuery, type FlowRecord } from "@bulrush/proto/flows";
import { fetchJson } from "../data/fetch-api.ts";
import { authHeaders } from "../data/token.ts";

/** From the latest answer. Knowing it saves {@link fetchRecordedFlows} a query. */
let recordStartMs = 0;

/** Queries the flow record. Throws like `fetchJson`. */
export async function fetchFlows(query: FlowQuery, signal: AbortSignal): Promise<FlowRecord> {
  const answer = await fetchJson<FlowRecord>("/api/v1/flows", {
    method: "POST",
    headers: { ...authHeaders(), "content-type": "application/json" },
    body: JSON.stringify(query),
    signal,
  });
  recordStartMs = answer.recordStartMs ?? 0;
  return answer;
}

/**
 * Queries the flows since `sinceMs`, or since the start of the record if that is later. The manager would report the
 * time before a new install as a gap.
 */
export async function fetchRecordedFlows(query: FlowQuery, sinceMs: number, signal: AbortSignal): Promise<FlowRecord> {
  const isRecordOlder = (): boolean => recordStartMs <= floorTo(sinceMs, BUCKET_MS);
  if (isRecordOlder()) {
    const answer = await fetchFlows({ ...query, sinceMs }, signal);
    // The answer may have revealed a younger record.
    if (isRecordOlder()) return answer;
  }
  return fetchFlows(query, signal);
}
