/**
 * The datatype numbers of the nft tool (include/datatype.h). The kernel stores them without interpreting them, and `nft
 * list` uses them to format set elements.
 */
export const DATATYPE = {
  nfproto: 2,
  integer: 4,
  ipv4_addr: 7,
  ipv6_addr: 8,
  ether_addr: 9,
  ether_type: 10,
  arp_op: 11,
  inet_proto: 12,
  inet_service: 13,
  icmp_type: 14,
  mark: 19,
  iface_index: 20,
  classid: 23,
  uid: 24,
  ct_state: 26,
  ct_dir: 27,
  ct_status: 28,
  icmpv6_type: 29,
  fib_addrtype: 38,
  ifname: 41,
} as const;

/** nft packs the types of a concatenated set key into one number, using this number of bits for each field. */
export const DATATYPE_BITS = 6;

/** NFT_DATA_VERDICT: the data type of a verdict map. */
export const DATATYPE_VERDICT = 0xffffff00;
