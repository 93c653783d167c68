import type { CalcGraph } from "@bulrush/calc";
import {
  type DataplaneCounters,
  type DataplaneStatus,
  POD_NOTICE_KINDS,
  PROTECTION_PROBLEM_KINDS,
  REPLY_RESULTS,
} from "@bulrush/dataplane";
import type { SyncStatus, Update } from "@bulrush/model";
import type { ToDataplane } from "@bulrush/proto";
import type { Metrics } from "@bulrush/runtime";
import { BUILT_IN_DROPS, type DropName } from "@bulrush/verdict/node";
import type { StateReport } from "../state/state-store.ts";

/** Callbacks that record pipeline events in the agent's metrics. */
export interface AgentMetrics {
  onProcessed(updates: readonly Update[], durationMs: number): void;
  onFlushed(messages: readonly ToDataplane[]): void;
  onStatus(status: SyncStatus): void;
  /** Call with every status of the dataplane, which reports one after each apply. */
  onDataplaneStatus(status: DataplaneStatus): void;
  onInvalid(): void;
}

export interface MetricSources {
  /** Returns the dataplane's status, or undefined before its first report. */
  dataplane(): DataplaneStatus | undefined;
  addressConflicts(): number;
  /** Returns cluster-wide resource counts, or undefined until the graph is running. */
  graph(): CalcGraph["stats"] | undefined;
  /** Returns this node's resource counts, or undefined until the dataplane has started. */
  local(): { readonly endpoints: number; readonly policies: number; readonly ipSets: number } | undefined;
  /** Returns the status of the state store, or undefined if persistence is disabled. */
  state(): StateReport | undefined;
  connected(): boolean;
  logErrors(): number;
  logDropped(): number;
}

type NumericCounter =
  | "applies"
  | "applyFailures"
  | "nftTransactions"
  | "nftReads"
  | "routeWrites"
  | "uncertainFlows"
  | "conntrackScans"
  | "dnsBypassed";

const STATUS_NUMBER: Readonly<Record<SyncStatus, number>> = { "wait-for-ready": 1, resync: 2, "in-sync": 3 };
const MAX_NAMED_PODS = 10;
const FAMILIES = ["ip", "ip6"] as const;

/** Registers the agent's metrics, using Calico's names where an equivalent exists. */
export function registerAgentMetrics(metrics: Metrics, hostname: string, sources: MetricSources): AgentMetrics {
  metrics
    .gaugeFamily({ name: "felix_host", help: "Always 1; the host label is the agent's node name", labels: ["host"] })
    .with({ host: hostname })
    .set(1);
  metrics.counterFrom({ name: "felix_log_errors", help: "Log lines of level error or fatal" }, () =>
    sources.logErrors(),
  );
  metrics.counterFrom({ name: "felix_logs_dropped", help: "Log lines dropped because an output was blocked" }, () =>
    sources.logDropped(),
  );
  metrics.gaugeFrom(
    { name: "bulrush_source_connected", help: "1 if the agent is receiving updates from Typha or the datastore" },
    () => Number(sources.connected()),
  );
  metrics.gaugeFrom({ name: "bulrush_state_saved", help: "1 if the agent is persisting its state to StateDir" }, () =>
    Number(sources.state()?.saving ?? false),
  );
  metrics.gaugeFrom({ name: "bulrush_state_failed", help: "1 if an error keeps the agent from saving its state" }, () =>
    Number(Boolean(sources.state()?.detail)),
  );
  metrics.gaugeFrom(
    { name: "bulrush_state_bytes", help: "Size of the saved state on disk, in bytes" },
    () => sources.state()?.bytes ?? 0,
  );
  metrics.gaugeFamilyFrom(
    {
      name: "bulrush_agent_protection_problems",
      help: "Problems that leave pod traffic on this node unprotected or cut off",
      labels: ["kind"],
    },
    () => countByKind(PROTECTION_PROBLEM_KINDS, sources.dataplane()?.protection.problems ?? []),
  );
  metrics.gaugeFamilyFrom(
    {
      name: "bulrush_agent_unprotected_pod_info",
      help: "1 for each local pod on which policy is not enforced, for up to 10 pods",
      labels: ["workload"],
    },
    () =>
      (sources.dataplane()?.protection.problems ?? [])
        .filter(({ kind }) => kind === "UnprotectedPod")
        .slice(0, MAX_NAMED_PODS)
        .map(({ subject }) => [{ workload: subject }, 1] as const),
  );
  metrics.gaugeFamilyFrom(
    {
      name: "bulrush_agent_pod_notices",
      help: "Local pods that are blocked for a reason other than policy or have a degraded identity, and refused addresses",
      labels: ["kind"],
    },
    () => countByKind(POD_NOTICE_KINDS, sources.dataplane()?.notices ?? []),
  );
  metrics.gaugeFrom(
    { name: "bulrush_agent_address_conflicts", help: "Conflicting address claims, if the agent runs without Typha" },
    () => sources.addressConflicts(),
  );
  const local = { endpoints: "endpoints", policies: "policies", selectors: "ipSets" } as const;
  for (const [name, field] of Object.entries(local))
    metrics.gaugeFrom(
      { name: `felix_active_local_${name}`, help: `Number of active ${name} on this node` },
      () => sources.local()?.[field] ?? 0,
    );
  registerDataplane(metrics, () => sources.dataplane()?.counters);
  registerCluster(metrics, () => sources.graph());

  const processed = metrics.counterFamily({
    name: "felix_calc_graph_updates_processed",
    help: "Updates processed by the calculation graph, by key type",
    labels: ["type"],
  });
  const updateTime = metrics.summary({
    name: "felix_calc_graph_update_time_seconds",
    help: "Time to process a batch of updates, in seconds",
  });
  const output = metrics.counter({
    name: "felix_calc_graph_output_events",
    help: "Messages emitted by the calculation graph",
  });
  const toDataplane = metrics.counterFamily({
    name: "felix_int_dataplane_messages",
    help: "Messages sent to the dataplane, by type",
    labels: ["type"],
  });
  const batchSize = metrics.summary({
    name: "felix_int_dataplane_msg_batch_size",
    help: "Number of messages per batch sent to the dataplane",
  });
  const applyTime = metrics.summary({
    name: "felix_int_dataplane_apply_time_seconds",
    help: "Duration of each apply, in seconds",
  });
  let observedApplies = 0;
  const resyncState = metrics.gauge({
    name: "felix_resync_state",
    help: "Datastore sync state: 1 waiting for the datastore, 2 resyncing, 3 in sync",
  });
  const resyncs = metrics.counter({ name: "felix_resyncs_started", help: "Datastore resyncs started" });
  const invalid = metrics.counter({
    name: "bulrush_agent_invalid_updates",
    help: "Updates that failed validation and were replaced or ignored",
  });
  return {
    onProcessed(updates, durationMs) {
      for (const { key } of updates) processed.with({ type: key.type }).inc();
      updateTime.observe(durationMs / 1000);
    },
    onFlushed(messages) {
      output.inc(messages.length);
      if (messages.length > 0) batchSize.observe(messages.length);
      for (const { msg } of messages) toDataplane.with({ type: msg }).inc();
    },
    onStatus(status) {
      resyncState.set(STATUS_NUMBER[status]);
      if (status === "resync") resyncs.inc();
    },
    onDataplaneStatus({ counters }) {
      if (counters.applies > observedApplies) applyTime.observe(counters.lastApplyMs / 1000);
      observedApplies = counters.applies;
    },
    onInvalid: () => invalid.inc(),
  };
}

function registerCluster(metrics: Metrics, read: () => CalcGraph["stats"] | undefined): void {
  const sizes = {
    felix_cluster_num_hosts: "hosts",
    felix_cluster_num_host_endpoints: "hostEndpoints",
    felix_cluster_num_workload_endpoints: "workloadEndpoints",
    felix_cluster_num_tiers: "tiers",
    felix_cluster_num_policies: "policies",
    felix_cluster_num_profiles: "profiles",
  } as const;
  for (const [name, field] of Object.entries(sizes))
    metrics.gaugeFrom(
      { name, help: `Number of ${name.replace("felix_cluster_num_", "").replace("_", " ")} in the cluster` },
      () => read()?.[field] ?? 0,
    );
}

function registerDataplane(metrics: Metrics, read: () => DataplaneCounters | undefined): void {
  const counter = (name: string, help: string, field: NumericCounter): void =>
    metrics.counterFrom({ name, help }, () => read()?.[field] ?? 0);
  counter("bulrush_dataplane_applies", "Dataplane apply operations", "applies");
  counter("felix_int_dataplane_failures", "Dataplane apply operations that failed", "applyFailures");
  counter("felix_nft_calls", "Non-empty nftables transactions", "nftTransactions");
  counter("felix_nft_list_calls", "Full reads of the nftables state from the kernel", "nftReads");
  counter("bulrush_route_writes", "Routes and neighbor entries written or removed", "routeWrites");
  counter(
    "bulrush_conntrack_scans_total",
    "Walks of the conntrack table, for released addresses or for the connections that revocation keeps",
    "conntrackScans",
  );
  counter(
    "bulrush_agent_uncertain_connections",
    "Connections that revocation kept although policy may deny them",
    "uncertainFlows",
  );
  counter(
    "bulrush_agent_dns_bypassed_packets_total",
    "DNS queries and replies for names that no rule matches, which passed unread because the agent was behind",
    "dnsBypassed",
  );
  metrics.gaugeFrom(
    { name: "felix_int_dataplane_initial_resync_time_seconds", help: "Duration of the first apply, in seconds" },
    () => (read()?.firstApplyMs ?? 0) / 1000,
  );
  const gauges = {
    chains: "felix_nft_chains",
    rules: "felix_nft_rules",
    sets: "felix_nft_sets",
    routes: "bulrush_routes",
  } as const;
  for (const [field, name] of Object.entries(gauges) as [keyof typeof gauges, string][])
    metrics.gaugeFamilyFrom({ name, help: `Number of ${field} that the agent manages`, labels: ["ip_version"] }, () => {
      const counters = read();
      return FAMILIES.map((family) => [{ ip_version: family === "ip" ? "4" : "6" }, counters?.[field][family] ?? 0]);
    });
  metrics.gaugeFamilyFrom(
    {
      name: "felix_route_table_num_routes",
      help: "Number of routes that the agent manages in the main table",
      labels: ["table"],
    },
    () =>
      FAMILIES.map((family) => [{ table: `${family === "ip" ? "IPv4" : "IPv6"}:254` }, read()?.routes[family] ?? 0]),
  );
  metrics.gaugeFamilyFrom(
    { name: "felix_ipsets_calico", help: "Number of IP sets that the agent manages", labels: ["ip_version"] },
    () => FAMILIES.map((family) => [{ ip_version: family === "ip" ? "inet" : "inet6" }, read()?.sets[family] ?? 0]),
  );
  metrics.counterFamilyFrom(
    {
      name: "bulrush_dataplane_drift_total",
      help: "Kernel objects that drifted from the desired state and were repaired",
      labels: ["kind"],
    },
    () => Object.entries(read()?.drift ?? {}).map(([kind, count]) => [{ kind }, count]),
  );
  metrics.counterFamilyFrom(
    {
      name: "bulrush_agent_dns_replies_total",
      help: "DNS replies to pods with domain name rules: those that opened an address, and the others by reason. Late replies matched no rule and passed uninspected",
      labels: ["result"],
    },
    () => REPLY_RESULTS.map((result) => [{ result }, read()?.dnsReplies[result] ?? 0]),
  );
  metrics.counterFamilyFrom(
    { name: "bulrush_agent_builtin_drops_total", help: "Packets that built-in rules dropped", labels: ["name"] },
    () => (Object.keys(BUILT_IN_DROPS) as DropName[]).map((name) => [{ name }, read()?.drops[name] ?? 0]),
  );
}

function countByKind(kinds: readonly string[], items: readonly { kind: string }[]): [{ kind: string }, number][] {
  return kinds.map((kind) => [{ kind }, items.filter((item) => item.kind === kind).length]);
}
