import {
  type FieldTable,
  type FieldType,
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
import { type AgedLookup, FLOW_LIMITS } from "./flow-messages.ts";
import { kvList } from "./kv.ts";
import {
  type AddressChange,
  GOODBYE_CODES,
  MAX_ADDRESS_CHANGES,
  MAX_SCOPE_NAMESPACES,
  REJECT_CODES,
  type ScopeRequest,
  SYNCER_TYPES,
  type SyncMessage,
} from "./message.ts";
import { type ProtectionReport, REPORT_LIMITS, type ReportedProblem } from "./protection-report.ts";
import { BGP_REPORT_LIMITS, type BgpReport } from "./bgp-report.ts";
import { NODE_REPORT_LIMITS } from "./reports.ts";

/**
 * The wire layout of a message: an array of its ID followed by its fields. Never move, remove or redefine a field;
 * append new fields as optional ones.
 */
export interface MessageTable<M extends SyncMessage> {
  /** The message number on the wire. Never reuse it for another message. */
  readonly id: number;
  readonly from: "client" | "server";
  /** The message's fields in wire order. */
  readonly fields: FieldTable<Omit<M, "type">>;
}

const problem = group<ReportedProblem>({
  kind: text(0, REPORT_LIMITS.kind),
  subject: text(0, REPORT_LIMITS.subject),
  message: text(0, REPORT_LIMITS.message),
  remedy: text(0, REPORT_LIMITS.remedy),
});

const boolean = plain<boolean>("boolean", (raw) => typeof raw === "boolean");

function ascii(max: number): FieldType<string> {
  return plain(
    `printable ASCII string of length 0 to ${max}`,
    (raw) => typeof raw === "string" && raw.length <= max && /^[ -~]*$/.test(raw),
  );
}

const sessionField = ascii(BGP_REPORT_LIMITS.sessionField);
const bgp = group<BgpReport>({
  sessions: list(
    group({ address: sessionField, source: sessionField, state: sessionField, error: sessionField }),
    BGP_REPORT_LIMITS.sessions,
  ),
  problems: list(ascii(BGP_REPORT_LIMITS.problem), BGP_REPORT_LIMITS.problems),
  sessionCount: uint(0, 1_000_000),
  establishedCount: uint(0, 1_000_000),
  problemCount: uint(0, 1_000_000),
});

const lookup = group<AgedLookup>({
  address: ascii(45),
  fromAgeMs: milliseconds(),
  toAgeMs: milliseconds(),
  pod: optional(truncated(text(0, 512), 512)),
  service: optional(group({ protocol: ascii(16), port: uint(0, 65_535) })),
});

const scope = group<ScopeRequest>({
  allPeers: boolean,
  namespaces: truncated(list(truncated(text(0, 253), 253), MAX_SCOPE_NAMESPACES), MAX_SCOPE_NAMESPACES),
});

const addressChange = group<AddressChange>({
  address: ascii(45),
  isOwned: boolean,
  releasedBy: optional(truncated(text(0, 253), 253)),
});

const closeDetails = {
  reason: truncated(text(0, 1024), 1024),
  retryAfterMs: milliseconds(),
  peers: truncated(list(text(1, 300), 64), 64),
};

export const MESSAGE_TABLES: { readonly [M in SyncMessage as M["type"]]: MessageTable<M> } = {
  hello: {
    id: 1,
    from: "client",
    fields: {
      version: uint(0, 65_535),
      hostname: text(1, 253),
      syncer: oneOf(SYNCER_TYPES),
      info: text(0, 512),
      clientId: text(1, 64),
      resume: optional(group({ epoch: text(1, 64), sequence: uint() })),
      digests: optional(text(0, 32_768)),
      revision: optional(uint()),
      programVersion: optional(ascii(64)),
      scope: optional(scope),
      addressesSinceMs: optional(milliseconds()),
    },
  },
  pong: { id: 2, from: "client", fields: { pingSentAtMs: milliseconds() } },
  ack: {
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
      isClean: optional(boolean),
    },
  },
  "node-report": {
    id: 4,
    from: "client",
    fields: {
      flowLogs: boolean,
      unprotectedPods: uint(0, 1_000_000),
      rejected: list(
        group({ policy: text(0, NODE_REPORT_LIMITS.policy), reason: text(0, NODE_REPORT_LIMITS.reason) }),
        NODE_REPORT_LIMITS.rejected,
      ),
      omitted: uint(0, 1_000_000),
      notices: optional(group({ listed: list(problem, NODE_REPORT_LIMITS.notices), omitted: uint(0, 1_000_000) })),
      bgp: optional(bgp),
    },
  },
  "flow-report": { id: 5, from: "client", fields: {} },
  scope: { id: 6, from: "client", fields: { scope } },
  "name-request": { id: 7, from: "client", fields: { id: uint(), lookups: list(lookup, FLOW_LIMITS.lookups) } },
  "flow-page": { id: 8, from: "client", fields: { id: uint(), text: text(0, FLOW_LIMITS.page), isLast: boolean } },
  welcome: {
    id: 16,
    from: "server",
    fields: {
      version: uint(0, 65_535),
      epoch: text(1, 64),
      syncer: oneOf(SYNCER_TYPES),
      resume: oneOf(["deltas", "snapshot"]),
      sequence: uint(),
      connectionId: text(1, 64),
      serverName: truncated(text(0, 253), 253),
      reserved: optional(plain<never>("nil", () => false)),
      staleSinceMs: optional(milliseconds()),
      pingIntervalMs: optional(milliseconds()),
      acceptsReports: optional(boolean),
      scoped: optional(boolean),
    },
  },
  snapshot: { id: 17, from: "server", fields: { kvs: kvList } },
  "snapshot-end": { id: 18, from: "server", fields: { sequence: uint(), count: uint() } },
  delta: {
    id: 19,
    from: "server",
    fields: {
      fromSequence: uint(),
      sequence: uint(),
      kvs: kvList,
      seenAtMs: milliseconds(),
      addresses: optional(list(addressChange, MAX_ADDRESS_CHANGES)),
    },
  },
  status: {
    id: 20,
    from: "server",
    fields: { sequence: uint(), status: oneOf(["wait-for-ready", "resync", "in-sync"]) },
  },
  ping: {
    id: 21,
    from: "server",
    fields: {
      sentAtMs: milliseconds(),
      upstreamAgeMs: milliseconds(),
      sequence: uint(),
      staleSinceMs: optional(milliseconds()),
    },
  },
  reject: { id: 22, from: "server", fields: { code: openOneOf(REJECT_CODES, "internal"), ...closeDetails } },
  goodbye: { id: 23, from: "server", fields: { code: openOneOf(GOODBYE_CODES, "internal"), ...closeDetails } },
  "name-reply": {
    id: 24,
    from: "server",
    fields: { id: uint(), names: list(text(0, FLOW_LIMITS.line), FLOW_LIMITS.lookups) },
  },
  "flow-request": { id: 25, from: "server", fields: { id: uint(), query: optional(text(0, FLOW_LIMITS.line)) } },
};
