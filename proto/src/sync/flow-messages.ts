/** The messages of the flow record. Each side sends a reply only when it is asked. */
import * as v from "valibot";
import type { Infer } from "../schema.ts";
import { ascii, list, milliseconds, text, truncated, uint } from "./schema.ts";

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

const agedLookup = v.object({
  address: ascii(45),
  fromAgeMs: milliseconds,
  toAgeMs: milliseconds,
  pod: v.exactOptional(truncated(text(0, 512), 512)),
  service: v.exactOptional(v.object({ protocol: ascii(16), port: uint(65_535) })),
});
/** A `NameLookup` with ages instead of times, so that the clocks of client and server need not agree. */
export type AgedLookup = Infer<typeof agedLookup>;

export const nameRequest = v.object({
  type: v.literal("name-request"),
  /** Chosen by the client, which waits for the reply before it sends another request. */
  id: uint(),
  lookups: list(agedLookup, FLOW_LIMITS.lookups),
});
export type NameRequest = Infer<typeof nameRequest>;

export const nameReply = v.object({
  type: v.literal("name-reply"),
  id: uint(),
  /** For the first lookups of the request, each `FlowName` as JSON, or "" if it has not settled. */
  names: list(text(0, FLOW_LIMITS.line), FLOW_LIMITS.lookups),
});
export type NameReply = Infer<typeof nameReply>;

export const flowRequest = v.object({
  type: v.literal("flow-request"),
  id: uint(),
  /** A `FlowQuery` as JSON, in the request for the first page only. */
  query: v.exactOptional(text(0, FLOW_LIMITS.line)),
});
/** Asks for one page of the answer to a query. */
export type FlowRequest = Infer<typeof flowRequest>;

export const flowPage = v.object({
  type: v.literal("flow-page"),
  /** That of the request. The server ignores a page that it does not await. */
  id: uint(),
  /** The next part of the answer, in the format of `recordLines`. A line may continue on the next page. */
  text: text(0, FLOW_LIMITS.page),
  isLast: v.boolean(),
});
export type FlowPage = Infer<typeof flowPage>;
