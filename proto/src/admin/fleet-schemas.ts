/** Schemas of the admin API routes that cover all replicas, and the types derived from them. */
import * as v from "valibot";
import { doc, type Infer } from "../schema.ts";
import { client, count, propagation, status, timestamp } from "./schemas.ts";

const certificate = v.object({
  role: v.picklist(["server", "ca", "client"]),
  subject: v.string(),
  notAfter: doc(timestamp, "For the client role, the earliest expiry among the connected clients."),
});

const sample = v.object({
  at: timestamp,
  streams: count,
  limit: count,
  p99Ms: doc(v.nullable(v.number()), "Propagation latency. Null if nothing was acknowledged in the interval."),
});

const event = v.object({
  at: timestamp,
  kind: v.picklist(["limit", "shed"]),
  reason: doc(v.string(), "A stable identifier of the cause."),
  message: doc(v.string(), "The old and new limit with their inputs, or the client and its target."),
});
export type BalanceEvent = Infer<typeof event>;

const replicaReport = v.object({
  status,
  streams: count,
  limit: doc(count, "The rebalancing limit, or the upper limit if rebalancing is disabled."),
  propagation,
  certificates: v.array(certificate),
  history: doc(v.array(sample), "Recent samples, oldest first."),
  events: doc(v.array(event), "Recent limit changes and shed connections, oldest first."),
});
export type ReplicaReport = Infer<typeof replicaReport>;

const fleetProblem = v.object({
  severity: doc(v.picklist(["error", "warning"]), "An error makes the fleet unhealthy."),
  kind: doc(v.string(), "A stable identifier, such as AgentMissing."),
  subject: doc(v.string(), "The node, replica, pod or object."),
  message: v.string(),
  remedy: v.string(),
});
export type FleetProblem = Infer<typeof fleetProblem>;

export const managerStatus = v.object({
  name: v.string(),
  version: v.string(),
  storage: v.picklist(["SQLite", "PostgreSQL"]),
  node: v.exactOptional(doc(v.string(), "The Node that holds the flow record, if the record has no volume.")),
  hasTypha: doc(v.boolean(), "False if the manager reads the datastore itself, and so has no fleet views."),
  epoch: doc(v.string(), "Random per process."),
  sequence: doc(count, "Increases with each change of the cluster's state."),
  keys: v.exactOptional(doc(count, "The size of that state, and so of a snapshot.")),
  certificate: v.exactOptional(doc(certificate, "The certificate of the upload port. Absent without TLS.")),
  problems: doc(
    v.array(fleetProblem),
    "Only a failure to write policy status or to restore expired changes is an error.",
  ),
});
export type ManagerStatus = Infer<typeof managerStatus>;

const namespaceIsolation = v.object({
  namespace: v.string(),
  workloads: doc(count, "Workloads that have a pod with an address, outside the host network."),
  ingress: doc(count, "Workloads for all of whose pods policy denies ingress by default."),
  egress: doc(count, "Workloads for all of whose pods policy denies egress by default."),
  open: v.exactOptional(
    doc(
      v.object({ ingress: v.array(v.string()), egress: v.array(v.string()) }),
      "The names of the other workloads, sorted.",
    ),
  ),
});
export type NamespaceIsolation = Infer<typeof namespaceIsolation>;

export const isolation = v.object({
  atMs: doc(v.number(), "The Unix time in milliseconds of the state that was counted."),
  namespaces: doc(v.array(namespaceIsolation), "Every namespace that has a workload, sorted by name."),
});
export type IsolationView = Infer<typeof isolation>;

const clusterSize = v.object({
  nodes: count,
  pods: doc(count, "Workload endpoints. A pod on the host's network has none."),
  services: count,
  hostEndpoints: count,
  policies: count,
  tiers: count,
});

const usage = v.object({
  size: doc(v.nullable(clusterSize), "Null if no replica reports it. The features are then incomplete."),
  versions: v.array(v.object({ program: v.string(), version: v.string(), count })),
  features: v.array(v.string()),
});

export const fleet = v.object({
  healthy: v.boolean(),
  typhas: v.array(
    v.object({
      name: v.string(),
      address: doc(v.nullable(v.string()), "The sync address. Null if it is unknown."),
      report: doc(v.nullable(replicaReport), "Null if the replica does not respond."),
    }),
  ),
  stopped: v.exactOptional(
    doc(
      v.array(
        v.object({
          name: v.string(),
          address: v.nullable(v.string()),
          seenMs: doc(count, "The last response, in Unix milliseconds."),
          ...v.pick(replicaReport, ["history", "events"]).entries,
        }),
      ),
      "Typha processes that responded in the last 30 minutes and no longer do, oldest first.",
    ),
  ),
  agents: v.object({
    expected: v.nullable(count),
    connected: count,
    missing: count,
    lagging: count,
    unexpected: v.exactOptional(doc(count, "Connected agents whose host is not one of the expected Nodes.")),
    unknown: doc(count, "Nodes whose agent may be connected to a replica that does not respond."),
  }),
  pods: v.object({ running: count, unprotected: count }),
  bgp: v.exactOptional(
    doc(
      v.object({ nodes: count, missing: count, sessions: count, established: count }),
      "Absent unless BGP is in use. A session between two nodes counts on both.",
    ),
  ),
  usage,
  rejectedObjects: count,
  rejectedClients: v.exactOptional(
    doc(count, "Clients that were recently rejected at the upper limit and are not connected."),
  ),
  problems: doc(v.array(fleetProblem), "Errors first."),
  omittedProblems: count,
});
export type FleetView = Infer<typeof fleet>;

const excludedNodes = v.optional(
  doc(v.array(v.string()), "The Nodes that have pods but should run no agent. Absent if there are none."),
);

export const fleetClients = v.object({
  clients: v.array(v.object({ ...client.entries, typha: doc(v.string(), "The replica's name.") })),
  unreachable: doc(v.array(v.string()), "Replicas whose clients are missing from the list."),
  excludedNodes,
});
export type FleetClientsView = Infer<typeof fleetClients>;

const instance = doc(v.string(), "Random per process, so that a replica can recognize its own response.");

export const peerState = v.object({
  instance,
  report: replicaReport,
  clients: v.array(client),
  rejected: doc(
    v.array(v.pick(client, ["hostname", "syncer"])),
    "Clients rejected at the upper limit in the last 90 seconds.",
  ),
  objects: doc(
    v.array(v.object({ subject: v.string(), message: v.string(), isRejected: v.boolean() })),
    "The first problem of each stored object that has one.",
  ),
  missingObjects: v.exactOptional(
    doc(
      v.array(v.object({ kind: v.string(), name: v.string(), policies: count })),
      "The ClusterInformation and the Tiers that should exist, but do not. `policies` counts a tier's enforced policies.",
    ),
  ),
  unconfirmed: doc(
    v.array(v.object({ policy: v.string(), deadlineMs: count, hasPrevious: v.boolean() })),
    "The 1,000 unconfirmed policy changes with the earliest deadlines, in Unix milliseconds.",
  ),
  usage: v.exactOptional(v.object({ size: clusterSize, features: v.array(v.string()) })),
  requiresBgp: v.exactOptional(doc(v.boolean(), "The BGPRequired setting.")),
  staleMs: doc(v.nullable(count), "Time since the last datastore response, if it exceeds StaleAfterSecs."),
  staleKinds: v.exactOptional(doc(v.array(v.string()), "The kinds whose watch has stopped delivering changes.")),
});
export type PeerState = Infer<typeof peerState>;

const replicaState = v.object({
  name: v.string(),
  address: v.nullable(v.string()),
  value: v.optional(doc(peerState, "Absent if the replica does not respond.")),
  error: v.exactOptional(doc(v.string(), "Why the replica has no value.")),
  isTerminating: v.exactOptional(v.boolean()),
});

export const fleetState = v.object({
  replicas: v.array(replicaState),
  discoveryError: v.optional(doc(v.string(), "Why the list of replicas may be incomplete.")),
  nodes: v.optional(doc(v.array(v.string()), "The nodes that should run an agent. Absent until they have been read.")),
  taintedNodes: v.optional(doc(v.array(v.string()), "The Nodes that have the startup taint. Absent if none has.")),
  excludedNodes,
});
export type FleetState = Infer<typeof fleetState>;

export const rolloutRequest = v.object({
  policies: doc(v.pipe(v.array(v.string()), v.maxLength(1000)), "Key paths."),
  cursor: v.optional(doc(v.string(), "From the previous response of this replica.")),
  wantsNodes: v.boolean(),
});
export type RolloutRequest = Infer<typeof rolloutRequest>;

const policyVersion = v.object({
  revision: doc(v.string(), "The datastore revision of the policy."),
  sequence: doc(count, "An agent that has applied this sequence has this version."),
  problem: v.optional(doc(v.string(), "Why the policy is not enforced as written.")),
  rollback: v.optional(
    doc(v.object({ deadlineMs: v.number(), hasPrevious: v.boolean() }), "Of an unconfirmed change."),
  ),
});
export type PolicyVersion = Infer<typeof policyVersion>;

export const rollout = v.object({
  policies: doc(v.record(v.string(), policyVersion), "The requested policies that the replica has, by key path."),
  cursor: v.string(),
  changed: doc(
    v.nullable(v.array(v.string())),
    "Policies whose problem changed since the cursor. Null if any may have.",
  ),
  agents: v.array(v.pick(client, ["hostname", "appliedSequence", "nodeReport"])),
  nodes: fleetState.entries.nodes,
  excludedNodes,
});
export type Rollout = Infer<typeof rollout>;
