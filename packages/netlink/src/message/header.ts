/** Size of `struct nlmsghdr` (linux/netlink.h). */
export const NLMSG_HEADER_BYTES = 16;

/** Netlink control message types (linux/netlink.h). Protocol-specific types start at 16. */
export const NLMSG = { NOOP: 1, ERROR: 2, DONE: 3 } as const;

/** Netlink message flags (linux/netlink.h). The meaning of bits 0x100 and above depends on the request type. */
export const NLM_F = {
  REQUEST: 1,
  ACK: 4,
  DUMP_INTR: 0x10,
  // Flags for GET requests.
  DUMP: 0x300,
  // Flags for netlink requests that create an object, such as RTM_NEWROUTE.
  REPLACE: 0x100,
  EXCL: 0x200,
  CREATE: 0x400,
  APPEND: 0x800,
  // Flags that the kernel sets on netlink acknowledgments.
  CAPPED: 0x100,
  ACK_TLVS: 0x200,
} as const;

/** Attribute type flag that marks a payload of nested attributes (linux/netlink.h). */
export const NLA_F_NESTED = 0x8000;
export const NLA_TYPE_MASK = 0x3fff;

/** Netlink protocol for links, addresses and routes (linux/netlink.h). */
export const NETLINK_ROUTE = 0;
/** Netlink protocol for nftables, conntrack and NFLOG (linux/netlink.h). */
export const NETLINK_NETFILTER = 12;
/** Netlink protocol for generic families such as WireGuard (linux/netlink.h). */
export const NETLINK_GENERIC = 16;

/** Rounds up to the next multiple of four. */
export function align4(length: number): number {
  return (length + 3) & ~3;
}
