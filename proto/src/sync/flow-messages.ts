/** The messages of the flow record, from protocol version 2 on. Each side sends a reply only when it is asked. */
import type { NameLookup } from "../flows/names.ts";

/** Limits of the flow messages. Sizes are in bytes. */
export const FLOW_LIMITS = {
  /** Lookups per request, and the sustained interval between the requests of a connection. */
  lookups: 256,
  lookupIntervalMs: 100,
  /** Queries that a client keeps open. It forgets the least recently read one. */
  queries: 12,
  page: 30_000,
  line: 256 * 1024,
  answer: 16 * 1024 * 1024,
} as const;

/** A lookup with ages instead of times, so that the clocks of client and server need not agree. */
export type AgedLookup = Omit<NameLookup, "fromMs" | "toMs"> & { readonly fromAgeMs: number; readonly toAgeMs: number };

export interface NameRequest {
  readonly type: "name-request";
  readonly id: number;
  readonly lookups: readonly AgedLookup[];
}

export interface NameReply {
  readonly type: "name-reply";
  readonly id: number;
  /** For the first lookups of the request, each `FlowName` as JSON, or "" if it has not settled. */
  readonly names: readonly string[];
}

/** Asks for one page of the answer to a query. */
export interface FlowRequest {
  readonly type: "flow-request";
  readonly id: number;
  /** A `FlowQuery` as JSON, in the request for the first page only. */
  readonly query?: string;
}

export interface FlowPage {
  readonly type: "flow-page";
  readonly id: number;
  /** The next part of the answer, in the format of `recordLines`. A line may continue on the next page. */
  readonly text: string;
  readonly isLast: boolean;
}
