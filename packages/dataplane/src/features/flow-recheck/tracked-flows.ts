import { type ConnectionOptions, type Flow, openConntrack } from "@bulrush/netlink";

/** A connection that the kernel tracks. */
export type TrackedFlow = Flow;

/** Returns all IPv4 and IPv6 conntrack entries in this network namespace. Throws NETLINK_SYSCALL. */
export function readTrackedFlows(options?: ConnectionOptions): readonly TrackedFlow[] {
  const conntrack = openConntrack(options);
  try {
    return conntrack.flows();
  } finally {
    conntrack.close();
  }
}
