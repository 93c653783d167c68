import type { Expression } from "../expression/expression.ts";
import type { KernelElement } from "../object/element-codec.ts";

/** The hooks on which a host firewall can cut off pods. */
export type FirewallHook = "forward" | "input";

/** Names a base chain of a host firewall. */
export interface FirewallChainRef {
  readonly hook: FirewallHook;
  readonly family: "ip" | "ip6" | "inet";
  readonly table: string;
  readonly name: string;
}

/**
 * A base chain written by any program. Rules and sets are read on demand, so the methods may throw a NetlinkError.
 */
export interface FirewallChain extends FirewallChainRef {
  /** The firewall backend. Chains written by iptables-nft are reported as "nftables". */
  readonly backend: "nftables" | "iptables-legacy";
  readonly policy: "accept" | "drop";
  /** Returns the rules of this chain or of another chain in its table. */
  rules(chain: string): readonly FirewallRule[];
  /**
   * Looks up a key in the named set of this chain's table. The `key` callback receives the set's key length in bytes,
   * and returns the key to look up, or undefined if that key is not known.
   */
  lookup(set: string, key: (bytes: number) => Uint8Array | undefined): KernelElement | "absent" | "unknown";
}

export type FirewallRule = readonly (Expression | XtExtension)[];

/** An iptables match or target. Both iptables backends use the same structures. */
export interface XtExtension {
  readonly name: "match" | "target";
  /** The extension name, such as "conntrack" or "REJECT". */
  readonly extension: string;
  readonly revision: number;
  readonly info: Buffer;
}

/** A packet with no mark and no NAT. It is evaluated, never sent. */
export interface Probe {
  readonly family: 4 | 6;
  /** If set, the packet is an untracked UDP datagram to this port. Otherwise it is the SYN of a TCP connection. */
  readonly udpPort?: number;
  readonly from: ProbeEnd;
  readonly to: ProbeEnd;
}

export interface ProbeEnd {
  /** The IP address in network byte order. */
  readonly address: Uint8Array;
  readonly device: { readonly name: string; readonly index: number };
}

/** The source and destination port of a probe packet, chosen so that firewall rules are unlikely to list it. */
export const PROBE_PORT = 47_813;
export const TCP_SYN = 2;
/** The bit for conntrack state NEW, which is the same in nftables and iptables. */
export const STATE_NEW = 8;
/** The bit for untracked packets in nftables and in the iptables `state` match. */
export const STATE_UNTRACKED = 64;
