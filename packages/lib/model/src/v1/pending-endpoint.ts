import type { Update } from "./update.ts";
import type { WorkloadEndpoint } from "./value.ts";
import { hasUnconfirmedAddresses } from "./well-known.ts";

/** Returns whether an update is the workload endpoint of a pod that is scheduled but has no address yet. */
export function isPendingEndpoint({ key, value }: Pick<Update, "key" | "value">): boolean {
  if (key.type !== "WorkloadEndpoint" || value === undefined) return false;
  const endpoint = value as WorkloadEndpoint;
  return !endpoint.ipv4_nets?.length && !endpoint.ipv6_nets?.length && hasUnconfirmedAddresses(endpoint);
}
