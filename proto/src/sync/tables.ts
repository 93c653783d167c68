import { isDigestText, MAX_BUCKETS } from "./bucket-digests.ts";
import {
  type FieldTable,
  group,
  list,
  milliseconds,
  oneOf,
  openOneOf,
  optional,
  plain,
  text,
  truncated,
  uint,
} from "./field.ts";
import { kvList } from "./kv.ts";
import { GOODBYE_CODES, REJECT_CODES, SYNCER_TYPES, type SyncMessage } from "./message.ts";
import { type ProtectionReport, REPORT_LIMITS, type ReportedProblem } from "./protection-report.ts";

/**
 * The wire layout of a message: an array of its ID followed by its fields. Never move, remove or redefine a field;
 * append new fields as optional ones.
 */
export interface MessageTable<M extends SyncMessage> {
  readonly type: M["type"];
  /** The message number on the wire. Never reuse it for another message. */
  readonly id: number;
  readonly from: "client" | "server";
  /** The message's fields in wire order. */
  readonly fields: FieldTable<Omit<M, "type">>;
}

const digests = plain<string>(
  "base64 of 16 bytes for each of 1, 2, 4 ... or 1024 buckets",
  (raw) => typeof raw === "string" && isDigestText(raw),
);

const problem = group<ReportedProblem>({
  kind: text(0, REPORT_LIMITS.kind),
  subject: text(0, REPORT_LIMITS.subject),
  message: text(0, REPORT_LIMITS.message),
  remedy: text(0, REPORT_LIMITS.remedy),
});

const closeDetails = {
  reason: truncated(text(0, 1024), 1024),
  retryAfterMs: milliseconds(),
  peers: truncated(list(text(1, 300), 64), 64),
};

export const MESSAGE_TABLES: { readonly [M in SyncMessage as M["type"]]: MessageTable<M> } = {
  hello: {
    type: "hello",
    id: 1,
    from: "client",
    fields: {
      version: uint(0, 65_535),
      hostname: text(1, 253),
      syncer: oneOf(SYNCER_TYPES),
      info: text(0, 512),
      clientId: text(1, 64),
      resume: optional(group({ epoch: text(1, 64), sequence: uint() })),
      digests: optional(digests),
      revision: optional(uint()),
    },
  },
  pong: {
    type: "pong",
    id: 2,
    from: "client",
    fields: { pingSentAtMs: milliseconds() },
  },
  ack: {
    type: "ack",
    id: 3,
    from: "client",
    fields: {
      sequence: uint(),
      protection: optional(
        group<ProtectionReport>({
          workloads: uint(),
          problems: list(problem, REPORT_LIMITS.problems),
          omitted: uint(),
        }),
      ),
    },
  },
  welcome: {
    type: "welcome",
    id: 16,
    from: "server",
    fields: {
      version: uint(0, 65_535),
      epoch: text(1, 64),
      syncer: oneOf(SYNCER_TYPES),
      resume: oneOf(["deltas", "buckets", "snapshot"]),
      sequence: uint(),
      connectionId: text(1, 64),
      serverName: truncated(text(0, 253), 253),
      buckets: optional(list(uint(0, MAX_BUCKETS - 1), MAX_BUCKETS)),
      staleSinceMs: optional(milliseconds()),
      pingIntervalMs: optional(milliseconds()),
    },
  },
  snapshot: {
    type: "snapshot",
    id: 17,
    from: "server",
    fields: { kvs: kvList },
  },
  "snapshot-end": {
    type: "snapshot-end",
    id: 18,
    from: "server",
    fields: { sequence: uint(), count: uint() },
  },
  delta: {
    type: "delta",
    id: 19,
    from: "server",
    fields: { fromSequence: uint(), sequence: uint(), kvs: kvList, seenAtMs: milliseconds() },
  },
  status: {
    type: "status",
    id: 20,
    from: "server",
    fields: { sequence: uint(), status: oneOf(["wait-for-ready", "resync", "in-sync"]) },
  },
  ping: {
    type: "ping",
    id: 21,
    from: "server",
    fields: {
      sentAtMs: milliseconds(),
      upstreamAgeMs: milliseconds(),
      sequence: uint(),
      staleSinceMs: optional(milliseconds()),
    },
  },
  reject: {
    type: "reject",
    id: 22,
    from: "server",
    fields: { code: openOneOf(REJECT_CODES, "internal"), ...closeDetails },
  },
  goodbye: {
    type: "goodbye",
    id: 23,
    from: "server",
    fields: { code: openOneOf(GOODBYE_CODES, "internal"), ...closeDetails },
  },
};
