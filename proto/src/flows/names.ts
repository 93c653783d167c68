import type { FlowPeer } from "./schemas.ts";

/** Asks who had an address during a period. Times are Unix milliseconds by the caller's clock. */
export interface NameLookup {
  /** Canonical, without a prefix length. */
  readonly address: string;
  readonly fromMs: number;
  readonly toMs: number;
  /** `NAMESPACE/NAME` of the pod on the caller's own node that had the address, if the caller knows it. */
  readonly pod?: string;
  /** Asks for the Service at this port of the address, instead of a peer. The protocol is in lower case. */
  readonly service?: { readonly protocol: string; readonly port: number };
}

/** The final answer to a {@link NameLookup}. */
export interface FlowName {
  /** Set unless the lookup asked for a Service. */
  readonly peer?: FlowPeer;
  /** `NAMESPACE/NAME`, if there is exactly one such Service. */
  readonly service?: string;
}
