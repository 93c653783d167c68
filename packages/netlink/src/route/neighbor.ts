/** An entry in the ARP table, the NDP table or a bridge forwarding database (FDB). */
export interface Neighbor {
  readonly device: number;
  /** The neighbor's IP address. For an FDB entry, the remote tunnel endpoint, if any. */
  readonly address?: string;
  readonly mac?: string;
  /** Entry state (NUD_* bits): reachable 2, stale 4, failed 0x20, noarp 0x40, permanent 0x80 (default in writes). */
  readonly state?: number;
  /** True for an FDB entry (AF_BRIDGE, NTF_SELF), which is keyed by MAC address. */
  readonly forwarding?: boolean;
}
