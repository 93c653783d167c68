/** Request and response schemas of Typha's HTTP API, and the types derived from them. */
import * as v from "valibot";
import { SYNCER_TYPES } from "@bulrush/model";
import { doc, type Infer } from "../schema.ts";
import { reportSections } from "../sync/reports.ts";

export const count: v.GenericSchema<number> = v.pipe(v.number(), v.integer(), v.minValue(0));
export const timestamp: v.GenericSchema<string> = v.pipe(v.string(), v.isoTimestamp());
const syncer = v.picklist(SYNCER_TYPES);
const syncStatus = v.picklist(["wait-for-ready", "resync", "in-sync"]);

export const client = v.object({
  connectionId: doc(v.string(), "Appears in the logs of both sides."),
  hostname: v.string(),
  syncer,
  info: doc(v.string(), "The program name, as reported by the client."),
  version: v.exactOptional(doc(v.string(), "The program version, if the client reports it.")),
  clientId: doc(v.string(), "Stable across reconnects of one process."),
  peer: doc(v.string(), "Remote address and port."),
  connectedAt: timestamp,
  inSnapshot: doc(v.boolean(), "The client is still receiving its snapshot."),
  serverSequence: doc(count, "Newest sequence in the cache."),
  sentSequence: doc(count, "Last sequence written to the socket."),
  appliedSequence: doc(v.nullable(count), "Last sequence that the client acknowledged."),
  ...reportSections,
  unappliedMs: v.exactOptional(
    doc(count, "Age of the oldest change not yet acknowledged, or of the connection before its first acknowledgment."),
  ),
  lagMs: doc(count, "Age of the oldest change not yet written to the socket."),
  duplicate: doc(v.boolean(), "Another connected client uses the same node name."),
  scopeKeys: v.exactOptional(
    doc(
      count,
      "Keys in the client's scope, or in the cache if it has none. A large replica reuses a count for some seconds.",
    ),
  ),
  sentBytes: doc(count, "Bytes of the frames written to this connection, after compression."),
});
export type ClientView = Infer<typeof client>;

export const clients = v.object({ clients: v.array(client) });
export type ClientsView = Infer<typeof clients>;

export const scopeQuery = v.object({ node: doc(v.pipe(v.string(), v.maxLength(1024)), "The hostname of a client.") });

export const scope = v.object({
  node: v.string(),
  typha: doc(v.string(), "The replica's name."),
  scopeKeys: client.entries.scopeKeys,
  causes: doc(
    v.array(v.object({ object: v.string(), reason: v.string(), keys: count })),
    "Up to 10 rules and settings that bring the most keys into the scope, the largest first. They can overlap.",
  ),
});
export type ScopeView = Infer<typeof scope>;

const kind = v.object({
  kind: v.string(),
  status: syncStatus,
  reason: doc(v.nullable(v.string()), "Why the kind is degraded. Null while it is healthy."),
  code: doc(v.nullable(v.string()), "Code of the last error."),
  since: doc(v.nullable(timestamp), "When the kind became degraded."),
  invalid: doc(count, "Stored objects that are invalid."),
  upstreamAgeMs: doc(v.nullable(count), "Time since the last datastore response."),
  keys: count,
});

const latency = v.nullable(v.number());
export const propagation = v.object({ samples: count, p50Ms: latency, p99Ms: latency, maxMs: latency });
export type PropagationView = Infer<typeof propagation>;

const cache = v.object({
  syncer,
  epoch: doc(v.string(), "Changes when Typha restarts."),
  sequence: count,
  status: syncStatus,
  keys: count,
  upstreamAgeMs: doc(count, "The largest upstreamAgeMs of all kinds."),
  propagation: doc(propagation, "Recent latencies from reading a change to a client acknowledging it."),
  kinds: v.array(kind),
});
export type CacheView = Infer<typeof cache>;

export const caches = v.object({ caches: v.array(cache) });
export type CachesView = Infer<typeof caches>;

const connectionLimit = v.object({
  limit: doc(count, "Streams above this number are handed over to other replicas."),
  reason: v.picklist(["lone typha", "fraction+20%", "configured lower limit", "configured upper limit", "error"]),
});
export type ConnectionLimit = Infer<typeof connectionLimit>;

const replica = v.object({
  address: v.string(),
  streams: doc(v.nullable(count), "Null if the replica does not respond."),
  limit: v.nullable(count),
  acceptsClients: v.boolean(),
});

const balance = v.object({
  ...connectionLimit.entries,
  typhas: doc(v.nullable(count), "Ready replicas. Null if they cannot be counted; see problem."),
  nodes: v.nullable(count),
  problem: v.nullable(v.string()),
  settings: v.object({
    lower: count,
    upper: count,
    syncerTypes: doc(count, "The multiplier in effect: the stream types that nodes open, or ConnectionsPerNode."),
    countedTypes: doc(count, "The multiplier that applies if ConnectionsPerNode is 0."),
    rebalanceBelowLimit: v.boolean(),
  }),
  peers: v.array(replica),
});
export type BalanceView = Infer<typeof balance>;

const limitSettings = v.object({
  lower: count,
  upper: count,
  connectionsPerNode: doc(count, "0 uses the number of stream types that nodes open."),
  dropIntervalSeconds: v.number(),
});
export type LimitSettings = Infer<typeof limitSettings>;

const limits = v.object({
  settings: doc(limitSettings, "The values in effect."),
  tuned: doc(v.array(v.string()), "The settings in which bulrushctl limits set has replaced the chart's value."),
  configMapUid: v.exactOptional(doc(v.string(), "The UID of the ConfigMap. Absent unless the replica has read one.")),
  problems: doc(v.array(v.string()), "Why the settings file or the ConfigMap is not in effect."),
});
export type LimitsView = Infer<typeof limits>;

export const status = v.object({
  name: v.string(),
  version: v.string(),
  startedAt: timestamp,
  state: v.picklist(["starting", "running", "draining"]),
  ready: v.boolean(),
  live: v.boolean(),
  health: doc(v.string(), "The table that /readiness returns."),
  notReadyReason: v.exactOptional(doc(v.string(), "The first cause in that table. Absent while the replica is ready.")),
  connections: v.object({ open: count, streaming: count, limit: doc(count, "Further clients are rejected.") }),
  balance: doc(v.nullable(balance), "Null if rebalancing is disabled."),
  limits: doc(limits, "The settings that change without a restart."),
  scaling: v.exactOptional(
    doc(v.object({ problem: v.nullable(v.string()) }), "Absent unless Typha scales its own Deployment."),
  ),
  problems: doc(v.array(v.string()), "Current problems with stored resources."),
});
export type StatusView = Infer<typeof status>;

function queryInteger(min: number): v.GenericSchema<string, number> {
  const message = `must be an integer from ${min} to 999999999`;
  return v.pipe(v.string(message), v.regex(/^\d{1,9}$/, message), v.transform(Number), v.minValue(min, message));
}

export const forecastQuery = v.object({
  typhas: queryInteger(0),
  nodes: queryInteger(0),
  lower: v.optional(queryInteger(1), "1"),
  upper: v.optional(queryInteger(1), "10000"),
  syncerTypes: v.optional(queryInteger(1), "1"),
  connections: v.exactOptional(doc(queryInteger(0), "Actual connections. Defaults to syncerTypes times nodes.")),
});

const limitWarning = v.object({
  code: v.picklist(["drops-healthy-without-one", "rejects", "lower-above-upper"]),
  message: v.string(),
});
export type LimitWarning = Infer<typeof limitWarning>;

export const forecast = v.object({
  ...connectionLimit.entries,
  connections: doc(count, "Connections of all replicas."),
  mean: doc(v.nullable(v.number()), "Connections per replica. Null without replicas."),
  ratio: doc(v.nullable(v.number()), "The limit divided by the mean. Null without replicas or connections."),
  warnings: v.array(limitWarning),
});
export type LimitForecast = Infer<typeof forecast>;

/** KVs in one comparison request. A request with more is invalid. */
const MAX_COMPARED = 10_000;

const comparedKV = v.union([
  v.object({ path: v.string(), hash: doc(v.nullable(v.string()), "Base64 hash of the KV. Null expects no key.") }),
  v.object({ path: v.string(), includes: doc(v.unknown(), "Fields that the value must contain.") }),
]);
export type ComparedKV = Infer<typeof comparedKV>;

export const compareRequest = v.object({
  syncer: v.string(),
  kvs: v.pipe(v.array(comparedKV), v.maxLength(MAX_COMPARED)),
});
export type CompareRequest = Infer<typeof compareRequest>;

export const replicaCompareRequest = v.object({
  ...compareRequest.entries,
  instance: doc(v.string(), "The replica's process, from /api/v1/fleet/state."),
});
export type ReplicaCompareRequest = Infer<typeof replicaCompareRequest>;

export const compareResponse = v.object({
  epoch: v.string(),
  sequence: doc(count, "A client that has applied this sequence has every KV not listed in differing."),
  status: syncStatus,
  differing: doc(v.array(v.string()), "Paths that do not match the request."),
});
export type CompareResponse = Infer<typeof compareResponse>;

export const serverLoad = v.object({
  instance: doc(v.string(), "Random per process, so that a replica can recognize its own response."),
  streams: count,
  types: doc(v.pipe(v.record(v.string(), count), v.maxEntries(16)), "Streams by syncer type."),
  nodeTypes: doc(v.pipe(v.record(v.string(), count), v.maxEntries(16)), "Nodes by syncer type, without tools."),
  syncerTypes: v.optional(
    doc(v.pipe(count, v.maxValue(16)), "The stream types per node that this replica has counted."),
  ),
  limit: connectionLimit.entries.limit,
  acceptsClients: doc(v.boolean(), "The replica is in sync and not shutting down."),
});
export type ServerLoad = Infer<typeof serverLoad>;
