/**
 * The tables of the flow record. Operators query some of them directly: see docs/reference/flow-database.md.
 *
 * The same statements serve SQLite and PostgreSQL, so the columns use only the types that both treat alike. Times are
 * Unix milliseconds, and flags are 0 or 1. The few JSON columns hold values that are only ever read whole.
 */
import type { FlowGap, FlowPeer } from "@bulrush/proto/flows";

/** The end of a period that still lasts. */
export const FOREVER_MS = 8.64e15;

export type Flag = 0 | 1;
export type FlowSide = "source" | "destination";
export type ConnectionOutcome = "answered" | "unanswered" | "denied";

export const SIDES: readonly FlowSide[] = ["source", "destination"];

/** Converts a condition to a column's value. */
export function flag(condition: boolean | undefined): Flag {
  return condition === true ? 1 : 0;
}

/** A flow's workloads, port and decision. Replicas, rollouts and Job runs share a row; a new decision gets its own. */
export interface FlowRow {
  id: number;
  /** A hash of the direction, the ends' names, the protocol and the port. It finds a connection's other verdicts. */
  connection_hash: string;
  /** A hash of everything else that tells flows apart. */
  variant_hash: string;
  /** The network by which outside peers are grouped, or "". See outside-peers.ts. */
  outside_network: string;
  budget_id: number;
  /** The estimated size of the flow in all tables, without its counts. */
  size_bytes: number;
  /** The first and the latest connection of the row's whole life. */
  first_ms: number;
  last_ms: number;
  /** The node that recorded the latest connection. */
  node_id: number;
  /** Set once an end has had a second label set. See flow-ends.ts. */
  has_several_label_sets: Flag;
  /** That of the end at which the flow was recorded, or "" for a host. */
  namespace: string;
  direction: "ingress" | "egress";
  outcome: ConnectionOutcome;
  source_kind: FlowPeer["kind"];
  source_namespace: string | null;
  source_name: string;
  destination_kind: FlowPeer["kind"];
  destination_namespace: string | null;
  destination_name: string;
  /** Set if the far end is whichever node the pod ran on, as for the kubelet's probes. */
  is_own_node: Flag;
  is_unverified: Flag;
  ip_version: 4 | 6;
  protocol: string;
  port: number | null;
  icmp_type: number | null;
  icmp_code: number | null;
  service_name: string | null;
  service_address: string | null;
  service_port: number | null;
  domain: string | null;
  domain_reason: string | null;
  logged_by: string | null;
  verdict: "allow" | "deny";
  tier: string;
  policy: string;
  rule_index: number | null;
  built_in_rule: string | null;
  cause: string;
  staged_verdict: "allow" | "deny" | null;
  staged_tier: string | null;
  staged_policy: string | null;
  staged_rule_index: number | null;
  staged_cause: string | null;
}

/** A flow's connections in one bucket of time. Each connection is in exactly one row. See buckets.ts. */
export interface CountRow {
  /** The bucket's width, or 0 for a total that spans several buckets. */
  bucket_seconds: number;
  flow_id: number;
  bucket_ms: number;
  /** New connections, or for a denial the sampled packets. */
  count: number;
  /** Set if the node found a connection open, which may have begun earlier. */
  is_open: Flag;
  first_ms: number;
  last_ms: number;
  /** The node that recorded the bucket's latest connection. */
  node_id: number;
}

/** A label set that one end of a flow has had, with a recent pod that had it. */
export interface EndRow {
  flow_id: number;
  side: FlowSide;
  /** Numbers the label sets of one end, from 0. */
  serial: number;
  label_set_id: string | null;
  first_ms: number;
  last_ms: number;
  address: string;
  pod: string | null;
  node: string | null;
  /** JSON: what the label set lacks, which is normally only labels such as `pod-template-hash`. */
  pod_details: string | null;
}

/** One of the policies that selected an endpoint, for a flow that none of them allowed. */
export interface IsolatingPolicyRow {
  flow_id: number;
  is_staged: Flag;
  ordinal: number;
  policy: string;
}

/** A time in which a flow was denied without a pause. Buckets are too coarse to tell when a denial began. */
export interface DenialPeriodRow {
  flow_id: number;
  first_ms: number;
  last_ms: number;
  count: number;
}

/** The labels, service account and named ports that a workload's pods share. */
export interface LabelSetRow {
  id: string;
  namespace: string;
  workload: string;
  /** When a pod last got or lost this set. */
  seen_ms: number;
  /** A JSON object, or null if the pod's labels are too large to keep. */
  labels: string | null;
  service_account: string | null;
  /** A JSON array. */
  named_ports: string | null;
}

/** The time for which an object had its name or, with `address`, that address. See leases.ts. */
export interface LeaseRow {
  id: string;
  /** An `unseen` lease stands for the pods that may have come and gone during a long outage. */
  kind: "pod" | "node" | "service" | "namespace" | "unseen";
  /** `NAMESPACE/NAME` for a pod or a Service. */
  name: string;
  /** "" for a node. */
  namespace: string;
  node: string;
  address: string | null;
  uid_hash: number | null;
  is_mirror: Flag;
  is_terminating: Flag;
  /** Set for an address in a finished pod's last status, which address ownership has not checked. */
  is_unchecked: Flag;
  from_ms: number;
  until_ms: number;
  certain_from_ms: number;
  certain_until_ms: number;
  /** When the manager last found that it had missed the start or the end. */
  missed_ms: number | null;
  /** The node has stated that another pod had the address until this time, or from this time. */
  previous_holder_ms: number | null;
  next_holder_ms: number | null;
  /** Set if the lease counts as running time of its namespace, for coverage. */
  running_from_ms: number | null;
  /** A pod's latest label set. */
  label_set_id: string | null;
  /** JSON: see `LeaseDetails`. */
  details: string;
}

/** An address of a Service's lease. A node port is written as ":PORT". */
export interface ServiceAddressRow {
  lease_id: string;
  address: string;
  /** If several Services claim an address, the lowest number wins. */
  precedence: number;
}

/** A change that can explain the start of a denial. */
export interface ChangeRow {
  kind: "policy" | "namespace";
  /** A policy's ID, or a namespace. */
  name: string;
  at_ms: number;
  namespace: string;
  /** What happened to a policy, or the differences of a namespace's labels. */
  description: string;
}

/** How far a node has uploaded. */
export interface NodeRow {
  id: number;
  name: string;
  /** The node's pods count for coverage from this time. */
  expected_from_ms: number;
  /** Every new flow up to this time has arrived. */
  uploaded_ms: number;
  /** Every repeat up to this time has arrived. */
  complete_ms: number;
  /** JSON: the pairs of a recent agent process's stream and its last sequence number. */
  streams: string;
}

/** A period for which flows may be missing. */
export interface GapRow {
  /** "" if the manager itself lost the flows. */
  node: string;
  /** Null for all namespaces. */
  namespace: string | null;
  kind: FlowGap["kind"];
  from_ms: number;
  to_ms: number;
  /** The unobserved time. It is less than the length if the gap merges several, or hides no answered connection. */
  lost_ms: number;
  message: string;
}

/** A group of flows that can evict only each other. See budgets.ts. */
export interface BudgetRow {
  id: number;
  name: string;
  /** The namespace, or `node:NAME`, whose share of the storage the flows use. */
  owner: string;
  max_flows: number;
  flow_count: number;
  size_bytes: number;
}

/** The one row that describes the whole record. Writers take turns by locking it. */
export interface RecordStateRow {
  id: 1;
  created_ms: number;
  /** When the first upload's period began, or `created_ms` if that is later. */
  start_ms: number | null;
  /** When a replica first saw the cluster. */
  first_watch_ms: number | null;
  /** When the record began that this one replaces. */
  lost_from_ms: number | null;
  /** Follows the clock by at most a day per cleanup, so that a clock that is briefly wrong expires little. */
  cleaned_ms: number;
  /** The next ID for a flow, a node or a budget. An ID is never reused, because tickets refer to it. */
  next_id: number;
  /** Set while the tables of release 0.1 are being converted. */
  is_importing: Flag;
}

/** A period in which some replica saw every change of the cluster. */
export interface WatchPeriodRow {
  from_ms: number;
  to_ms: number;
}

/** Acknowledged flows whose names may still change. */
export interface PendingReportRow {
  id: string;
  node: string;
  /** The time of the oldest connection. */
  first_ms: number;
  due_ms: number;
  size_bytes: number;
  /** JSON: a `NodeReport`. */
  report: string;
}

/** The running time of the pods whose leases have been deleted. */
export interface HourlyCoverageRow {
  namespace: string;
  hour_ms: number;
  running_ms: number;
  observed_ms: number;
}

export interface Tables {
  flows: FlowRow;
  flow_counts: CountRow;
  flow_ends: EndRow;
  isolating_policies: IsolatingPolicyRow;
  denial_periods: DenialPeriodRow;
  label_sets: LabelSetRow;
  leases: LeaseRow;
  service_addresses: ServiceAddressRow;
  changes: ChangeRow;
  nodes: NodeRow;
  gaps: GapRow;
  budgets: BudgetRow;
  record_state: RecordStateRow;
  watch_periods: WatchPeriodRow;
  pending_reports: PendingReportRow;
  hourly_coverage: HourlyCoverageRow;
}

/** Returns the statements that create {@link Tables}. They are a released migration, so a change needs another one. */
export function schemaStatements(isPostgres: boolean): string[] {
  // SQLite stores a table in the order of its key only with these two spellings.
  const id = isPostgres ? "id bigint PRIMARY KEY" : "id integer PRIMARY KEY";
  const clustered = isPostgres ? "" : "WITHOUT ROWID";
  // With free space in its page, PostgreSQL updates a row without writing to any index.
  const oftenUpdated = isPostgres ? "WITH (fillfactor = 70)" : "";
  return [
    `CREATE TABLE flows (
      ${id}, budget_id bigint NOT NULL, first_ms bigint NOT NULL, last_ms bigint NOT NULL, node_id bigint NOT NULL,
      has_several_label_sets smallint NOT NULL,
      namespace text NOT NULL, verdict text NOT NULL, outcome text NOT NULL, direction text NOT NULL,
      source_kind text NOT NULL, source_namespace text, source_name text NOT NULL,
      destination_kind text NOT NULL, destination_namespace text, destination_name text NOT NULL,
      is_own_node smallint NOT NULL, is_unverified smallint NOT NULL,
      ip_version smallint NOT NULL, protocol text NOT NULL, port integer, icmp_type integer, icmp_code integer,
      service_name text, service_address text, service_port integer, domain text, domain_reason text, logged_by text,
      tier text NOT NULL, policy text NOT NULL, rule_index integer, built_in_rule text, cause text NOT NULL,
      staged_verdict text, staged_tier text, staged_policy text, staged_rule_index integer, staged_cause text,
      connection_hash text NOT NULL, variant_hash text NOT NULL, outside_network text NOT NULL,
      size_bytes integer NOT NULL) ${oftenUpdated}`,
    "CREATE UNIQUE INDEX flows_by_hash ON flows (connection_hash, variant_hash, outside_network)",
    "CREATE INDEX flows_by_source ON flows (source_namespace)",
    "CREATE INDEX flows_by_destination ON flows (destination_namespace)",
    "CREATE INDEX flows_by_budget ON flows (budget_id)",
    "CREATE INDEX denied_flows ON flows (id) WHERE verdict = 'deny'",
    // The width comes first, which keeps the recent buckets, to which all uploads write, on few pages.
    `CREATE TABLE flow_counts (
      bucket_seconds integer, flow_id bigint, bucket_ms bigint, count bigint NOT NULL,
      first_ms bigint NOT NULL, last_ms bigint NOT NULL, node_id bigint NOT NULL, is_open smallint NOT NULL,
      PRIMARY KEY (bucket_seconds, flow_id, bucket_ms)) ${clustered}`,
    `CREATE TABLE flow_ends (
      flow_id bigint, side text, serial integer, label_set_id text, first_ms bigint NOT NULL, last_ms bigint NOT NULL,
      address text NOT NULL, pod text, node text, pod_details text,
      PRIMARY KEY (flow_id, side, serial)) ${clustered}`,
    `CREATE TABLE isolating_policies (
      flow_id bigint, is_staged smallint, ordinal smallint, policy text NOT NULL,
      PRIMARY KEY (flow_id, is_staged, ordinal)) ${clustered}`,
    `CREATE TABLE denial_periods (
      flow_id bigint, first_ms bigint, last_ms bigint NOT NULL, count bigint NOT NULL,
      PRIMARY KEY (flow_id, first_ms)) ${clustered}`,
    `CREATE TABLE label_sets (
      id text PRIMARY KEY, namespace text NOT NULL, workload text NOT NULL, seen_ms bigint NOT NULL,
      service_account text, named_ports text, labels text)`,
    `CREATE TABLE leases (
      id text PRIMARY KEY, kind text NOT NULL, name text NOT NULL, namespace text NOT NULL, node text NOT NULL,
      address text, uid_hash bigint,
      is_mirror smallint NOT NULL, is_terminating smallint NOT NULL, is_unchecked smallint NOT NULL,
      from_ms bigint NOT NULL, until_ms bigint NOT NULL,
      certain_from_ms bigint NOT NULL, certain_until_ms bigint NOT NULL,
      missed_ms bigint, previous_holder_ms bigint, next_holder_ms bigint,
      running_from_ms bigint, label_set_id text, details text NOT NULL)`,
    "CREATE INDEX leases_by_address ON leases (address) WHERE address IS NOT NULL",
    "CREATE INDEX leases_by_name ON leases (kind, name) WHERE address IS NULL",
    `CREATE INDEX ended_leases ON leases (until_ms) WHERE until_ms < ${FOREVER_MS}`,
    `CREATE INDEX running_leases ON leases (namespace, node, running_from_ms, until_ms, label_set_id)
      WHERE running_from_ms IS NOT NULL`,
    `CREATE TABLE service_addresses (
      lease_id text, address text, precedence smallint, PRIMARY KEY (lease_id, address, precedence)) ${clustered}`,
    "CREATE INDEX service_addresses_by_address ON service_addresses (address)",
    `CREATE TABLE changes (
      kind text, name text, at_ms bigint, namespace text NOT NULL, description text NOT NULL,
      PRIMARY KEY (kind, name, at_ms)) ${clustered}`,
    "CREATE INDEX changes_by_namespace ON changes (namespace, at_ms)",
    `CREATE TABLE nodes (
      ${id}, name text NOT NULL UNIQUE, expected_from_ms bigint NOT NULL, uploaded_ms bigint NOT NULL,
      complete_ms bigint NOT NULL, streams text NOT NULL) ${oftenUpdated}`,
    `CREATE TABLE gaps (
      node text NOT NULL, namespace text, kind text NOT NULL, from_ms bigint NOT NULL, to_ms bigint NOT NULL,
      lost_ms bigint NOT NULL, message text NOT NULL)`,
    "CREATE INDEX gaps_by_node ON gaps (node, namespace)",
    `CREATE TABLE budgets (
      ${id}, flow_count integer NOT NULL, max_flows integer NOT NULL, size_bytes bigint NOT NULL,
      name text NOT NULL UNIQUE, owner text NOT NULL)`,
    `CREATE TABLE record_state (
      ${id}, created_ms bigint NOT NULL, start_ms bigint, first_watch_ms bigint, lost_from_ms bigint,
      cleaned_ms bigint NOT NULL, next_id bigint NOT NULL, is_importing smallint NOT NULL)`,
    "CREATE TABLE watch_periods (from_ms bigint NOT NULL, to_ms bigint NOT NULL)",
    `CREATE TABLE pending_reports (
      id text PRIMARY KEY, node text NOT NULL, first_ms bigint NOT NULL, due_ms bigint NOT NULL,
      size_bytes integer NOT NULL, report text NOT NULL)`,
    `CREATE TABLE hourly_coverage (
      namespace text, hour_ms bigint, running_ms bigint NOT NULL, observed_ms bigint NOT NULL,
      PRIMARY KEY (namespace, hour_ms)) ${clustered}`,
  ];
}
