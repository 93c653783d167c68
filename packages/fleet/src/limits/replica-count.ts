import { unclampedLimit } from "./connection-limit.ts";
import { DEFAULT_LIMITS } from "./limit-settings.ts";

const NODES_PER_REPLICA = 200;
/** The admission policy `bulrush-typha-scale` has the same bound. */
const MAX_REPLICAS = 200;

/**
 * Returns the number of Typha replicas for a cluster in which every node can run one: 2 up to four nodes, and then
 * `nodes / 200 + 2` but at least 3. It is higher if the connection limit would otherwise exceed `upper`, and is never
 * above the number of nodes or below 1. `syncerTypes` is the number of connections per node.
 */
export function replicaCount(nodes: number, syncerTypes = 1, upper: number = DEFAULT_LIMITS.upper): number {
  if (nodes < 2) return 1;
  const most = Math.min(nodes, MAX_REPLICAS);
  let replicas = nodes < 5 ? 2 : Math.max(3, Math.floor(nodes / NODES_PER_REPLICA) + 2);
  while (replicas < most && unclampedLimit(syncerTypes, nodes, replicas - 1) > upper) replicas++;
  return Math.min(replicas, most);
}
