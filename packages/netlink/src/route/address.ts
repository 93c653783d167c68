/** An IP address assigned to a network interface. */
export interface InterfaceAddress {
  /** Index of the interface. */
  readonly device: number;
  /** Address with prefix length, such as "10.0.0.1/32". */
  readonly address: string;
  /** Address of the remote end of a point-to-point link. */
  readonly peer?: string;
  readonly scope?: RouteScope;
  /** Address flags (IFA_F_* bits, such as permanent 0x80). Ignored in writes. */
  readonly flags?: number;
  /** Skips IPv6 duplicate address detection, so that the address is usable immediately. Only used in writes. */
  readonly noDad?: boolean;
}

/** Scope of a route or address (RT_SCOPE_* in linux/rtnetlink.h). ip(8) shows "universe" as "global". */
export type RouteScope = "universe" | "site" | "link" | "host" | "nowhere";
