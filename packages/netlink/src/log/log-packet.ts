import type { FlowTuple } from "../conntrack/flow.ts";

/** A packet that an nftables `log group N` rule sent to user space through NFLOG. Non-initial fragments have no ports. */
export interface LogPacket extends FlowTuple {
  /** The log prefix of the rule. */
  readonly prefix: string;
  /** The copied part of the IP packet. It shares the receive buffer, so it is valid only during the callback. */
  readonly bytes: Uint8Array;
  /** Index of the interface or bridge port on which the packet arrived. Absent for a packet of the host itself. */
  readonly inputDevice?: number;
  /** IANA protocol number. For IPv6, the protocol that follows the extension headers. */
  readonly protocol: number;
  /** Whether a TCP packet has the SYN flag. Absent if its flags were not copied. */
  readonly isSyn?: boolean;
}

/** Options of an NFLOG subscription. Callbacks run inside `read`. */
export interface PacketLogOptions {
  /** NFLOG groups to bind. Only one socket per network namespace can bind a group; a second bind fails with EPERM. */
  readonly groups: readonly number[];
  /** Socket receive buffer size. Defaults to 2 MiB. An overflow drops packets and calls `onLost`. */
  readonly receiveBufferBytes?: number;
  readonly onPacket: (packet: LogPacket) => void;
  readonly onLost: () => void;
}
