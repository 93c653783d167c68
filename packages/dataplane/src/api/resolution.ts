import { matchesDomain } from "@bulrush/model";

/** The reasons why a resolved address is closed, each as a clause about the address. */
export const CLOSED_REASONS = {
  "name-not-allowed": "no rule of the pod allows the name",
  "untrusted-resolver": "the reply did not come from a resolver in DNSTrustedServers",
  "internal-address": "it is a link-local, loopback, metadata, node or pod address outside DNSAllowedInternalNetworks",
  "service-without-pods": "it belongs to a Service that selects no pod",
  "over-limit": "the pod resolves too many addresses",
  "write-failed": "the kernel did not accept it",
  expired: "its TTL has ended, and the pod has not resolved the name again",
} as const;

export type ClosedReason = keyof typeof CLOSED_REASONS;

/**
 * The results of a DNS reply, and the `result` label of the agent's metric. `unsolicited` answers no recent
 * query, and `no-address` is an error, a malformed reply, or one without addresses. `late` has no name that a rule
 * matches, and passed uninspected because the agent was behind.
 */
export const REPLY_RESULTS = [
  ...(["opened", "unsolicited", "no-address", "late"] as const),
  ...(Object.keys(CLOSED_REASONS) as ClosedReason[]).filter((reason) => reason !== "expired"),
];

export type ReplyResult = (typeof REPLY_RESULTS)[number];

/** An address that a local pod has resolved. Supports structured cloning. */
export interface Resolution {
  /** The pod, as `namespace/name`. */
  readonly pod: string;
  readonly podAddress: string;
  /** The name that the pod looked up, followed by the targets of its CNAME chain. */
  readonly names: readonly string[];
  /** The address in the reply. For a Service, it is the address before translation. */
  readonly address: string;
  /** The time until the address expires, or 0 once it has expired. */
  readonly expiresInMs: number;
  /** Absent if a rule's domain names match the address. The rule's ports still apply. */
  readonly closed?: ClosedReason;
}

/**
 * Returns whether a rule with these patterns opens a resolved address, or would if it were enforced.
 *
 * @param ignoresExpiry Whether an expired address counts as open.
 */
export function isOpenFor(patterns: readonly string[], { closed, names }: Resolution, ignoresExpiry = false): boolean {
  const isUsable = closed === undefined || closed === "name-not-allowed" || (closed === "expired" && ignoresExpiry);
  // An address that was taken over from the kernel at a restart may have no name.
  return isUsable && (names.length === 0 || names.some((name) => matchesDomain(patterns, name)));
}
