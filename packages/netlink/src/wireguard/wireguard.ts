/** A 32-byte WireGuard key in base64 (44 characters), as printed by wg(8). */
type WireguardKey = string;

/** A WireGuard peer as reported by the kernel. */
export interface WireguardPeer {
  readonly publicKey: WireguardKey;
  /** The peer's UDP endpoint, such as "192.0.2.1:51820" or "[fd00::1]:51820". Absent if not yet known. */
  readonly endpoint?: string;
  /** CIDRs that are routed to the peer and accepted as source addresses from it. */
  readonly allowedIps: readonly string[];
  /** Persistent keepalive interval in seconds, or 0 if disabled. */
  readonly keepaliveSeconds: number;
  /** Unix time of the latest handshake in seconds, or 0 if there has been none. */
  readonly lastHandshakeSeconds: number;
  readonly receivedBytes: bigint;
  readonly sentBytes: bigint;
}

/** A WireGuard device as reported by the kernel. */
export interface WireguardDevice {
  readonly index: number;
  readonly name: string;
  /** The device's private key. Absent or all zeros if unset. */
  readonly privateKey?: WireguardKey;
  readonly publicKey?: WireguardKey;
  /** UDP listen port, or 0 if unassigned. */
  readonly port: number;
  /** Firewall mark on the device's encrypted outbound packets, or 0 for no mark. */
  readonly mark: number;
  readonly peers: readonly WireguardPeer[];
}

/** Adds, updates or removes a WireGuard peer. */
export type WireguardPeerChange =
  | { readonly publicKey: WireguardKey; readonly remove: true }
  | {
      readonly publicKey: WireguardKey;
      readonly endpoint?: string;
      /** Persistent keepalive interval, from 0 (disabled) to 65535 seconds. */
      readonly keepaliveSeconds?: number;
      /** Replaces the peer's allowed IPs. A CIDR that belongs to another peer is moved to this peer. */
      readonly allowedIps?: readonly string[];
      readonly remove?: false;
    };

/** A partial WireGuard device update. Omitted fields are unchanged. */
export interface WireguardChange {
  readonly name: string;
  /** New private key, or all zeros to clear the key. A peer with the matching public key is removed. */
  readonly privateKey?: WireguardKey;
  readonly port?: number;
  readonly mark?: number;
  /** Peer changes. Unlisted peers are unaffected. */
  readonly peers?: readonly WireguardPeerChange[];
}

/** Access to the WireGuard devices of one network namespace. Not thread-safe. The caller closes it. */
export interface WireguardConnection {
  /** Returns the named device, or `undefined` if it does not exist or is not a WireGuard device. */
  device(name: string): WireguardDevice | undefined;
  /**
   * Applies a device update. Many peers or allowed IPs take several messages, so the update is not atomic.
   *
   * @throws NetlinkError NETLINK_REFUSED, with ENODEV if the device does not exist.
   */
  change(change: WireguardChange): void;
  close(): void;
}
