/**
 * The tracked connections of a node that the agent's rules would deny. Served on the admin socket in shadow mode.
 * Connections that differ only in their source port count once, unless a policy matches on source ports.
 */
export interface ShadowReport {
  /** Number of connections that got a verdict. */
  readonly evaluated: number;
  /** Number of conntrack entries without a verdict, because there were too many or the verdict was uncertain. */
  readonly skipped: number;
  readonly denied: readonly DeniedConnection[];
  /** Number of denied connections that did not fit in `denied`. */
  readonly omitted: number;
}

/** A tracked connection whose first packet the agent's rules would drop. */
export interface DeniedConnection {
  /** Source address before SNAT. */
  readonly from: string;
  /** Destination address after DNAT. */
  readonly to: string;
  /** IP protocol number. */
  readonly protocol: number;
  /** Destination port after DNAT. Absent for protocols without ports. */
  readonly port?: number;
  /** The destination that the client used, such as "10.96.0.10:53". Present only if it was translated. */
  readonly via?: string;
  /** The source as `namespace/pod` or `node:NAME`. Absent unless it is on this node. Likewise `toName`. */
  readonly fromName?: string;
  readonly toName?: string;
  /** The endpoint whose rules deny the connection: `namespace/pod` or `hostendpoint:NAME`. */
  readonly endpoint?: string;
  /** The direction of the deciding rule at `endpoint`. Absent if the rule is not part of a policy, tier or profile. */
  readonly direction?: "ingress" | "egress";
  /** The deciding rule, such as "gnp/base ingress[0]", "NetworkPolicy shop/db (no rule allows it)" or "Unknown interface". */
  readonly by: string;
}
