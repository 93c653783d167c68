import type { Counter, Metrics } from "@bulrush/runtime";
import type { ShedReason } from "./plan-shed.ts";

export type BalancerMetrics = ReturnType<typeof createBalancerMetrics>;

/** Registers the rebalancing metrics. Call once per registry. `dropped` is Calico's `typha_connections_dropped`. */
// oxlint-disable-next-line bulrush/declared-return-type -- BalancerMetrics is derived from the result.
export function createBalancerMetrics(metrics: Metrics, dropped: Counter) {
  const limit = metrics.gauge({
    name: "bulrush_typha_connection_limit",
    help: "Number of connections above which this replica sheds clients",
  });
  const typhas = metrics.gauge({
    name: "bulrush_typha_ready_servers",
    help: "Ready Typha replicas behind the Service, or -1 if unknown",
  });
  const nodes = metrics.gauge({
    name: "bulrush_typha_nodes",
    help: "Nodes in the cluster, or -1 if unknown",
  });
  const shed = metrics.counterFamily({
    name: "bulrush_typha_connections_shed",
    help: "Connections shed to other replicas, by reason (limit or imbalance)",
    labels: ["reason"] as const,
  });
  const stuck = metrics.gauge({
    name: "bulrush_typha_over_limit_without_capacity",
    help: "1 while this replica is over its connection limit and no other replica has capacity",
  });
  const reconnected = metrics.gauge({
    name: "bulrush_typha_shed_reconnected",
    help: "Clients shed in the last ten minutes that have reconnected to this replica; a high value indicates a rebalancing loop",
  });
  return {
    setReconnected: (count: number) => reconnected.set(count),
    /** Records the connection limit and the replica and node counts, which are undefined if unknown. */
    setLimit(newLimit: number, typhaCount = -1, nodeCount = -1) {
      limit.set(newLimit);
      typhas.set(typhaCount);
      nodes.set(nodeCount);
    },
    shed(reason: ShedReason) {
      dropped.inc();
      shed.with({ reason }).inc();
    },
    setStuck: (isStuck: boolean) => stuck.set(isStuck ? 1 : 0),
  };
}
