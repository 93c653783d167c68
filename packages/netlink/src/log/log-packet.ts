/** A packet that an nftables `log group N` rule sent to user space through NFLOG. */
export interface LogPacket {
  readonly group: number;
  /** The log prefix of the rule. */
  readonly prefix: string;
  /** Input and output interface indexes. Each is absent at hooks where it is unknown. */
  readonly inDevice?: number;
  readonly outDevice?: number;
  readonly mark: number;
  /** Netfilter hook (`enum nf_inet_hooks`): prerouting 0, input 1, forward 2, output 3, postrouting 4. */
  readonly hook: number;
  readonly source: string;
  readonly destination: string;
  /** IANA protocol number. For IPv6, the protocol that follows the extension headers. */
  readonly protocol: number;
  /** Ports of a TCP, UDP, SCTP, DCCP or UDP-Lite packet. Absent in non-initial fragments. */
  readonly sourcePort?: number;
  readonly destinationPort?: number;
  /** Type and code of an ICMP or ICMPv6 packet. */
  readonly icmp?: { readonly type: number; readonly code: number };
}

/** Options of an NFLOG monitor. Callbacks run on the thread that opened the monitor. */
export interface LogMonitorOptions {
  /** NFLOG groups to bind. Only one socket per network namespace can bind a group; a second bind fails with EPERM. */
  readonly groups: readonly number[];
  /** Socket receive buffer size. Defaults to 1 MiB. An overflow drops packets and calls `onLost`. */
  readonly receiveBufferBytes?: number;
  /** Receives a batch of packets in kernel order. Never called synchronously from `open` or `close`. */
  readonly onPackets: (packets: readonly LogPacket[]) => void;
  /** Called when packets were lost to a buffer overflow or a malformed message. */
  readonly onLost: () => void;
  /** Called when an unrecoverable error has stopped the NFLOG subscription. */
  readonly onError: (error: Error) => void;
}

/** A subscription to NFLOG groups. The caller closes it. */
export interface LogMonitor {
  /** Stops all callbacks immediately. Resolves when the socket is closed. */
  close(): Promise<void>;
}
