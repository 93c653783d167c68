/** The ID of the IP set of a `nodes` peer starts with this prefix and a colon. */
export const NODE_SET_PREFIX = "node";

/**
 * The member by which the IP set of a `nodes` peer says that it selects the local node. The dataplane then also matches
 * the addresses of the host's interfaces, which the datastore does not know.
 */
export const LOCAL_NODE_MEMBER = "127.0.0.1/32";

/**
 * The destination port on which the addresses of the host's interfaces do not match. A node-local DNS cache listens on
 * addresses that no Node lists, and a rule that denies traffic to nodes must not cut pods off from it.
 */
export const LOCAL_NODE_EXEMPT_PORT = 53;

/** Returns whether an IP set belongs to a `nodes` peer. */
export function isNodeSet(id: string): boolean {
  return id.startsWith(`${NODE_SET_PREFIX}:`);
}
