import type { Update } from "./update.ts";
import type { WorkloadEndpoint } from "./value.ts";

/** Returns whether an update is the workload endpoint of a pod that is scheduled but has no address yet. */
export function isPendingEndpoint({ key, value }: Pick<Update, "key" | "value">): boolean {
  if (key.type !== "WorkloadEndpoint" || value === undefined) return false;
  const { ipv4_nets, ipv6_nets } = value as Partial<WorkloadEndpoint>;
  return !ipv4_nets?.length && !ipv6_nets?.length;
}
