import type { Issue } from "@bulrush/model";
import type { ManifestResource } from "@bulrush/convert";

/** Stable codes of the lint warnings. Their comments appear in docs/reference/problem-codes.md. */
export const WARNING_CODES = [
  /** All of a policy's rules in one direction have the Log action. */
  "only-log-rules",
  /** A policy denies some traffic and never allows or passes, so the tier's default action denies the rest. */
  "tier-end-denies-rest",
  /** A selector matches nothing, although the manifests have endpoints in its namespaces. */
  "selector-matches-nothing",
  /** A selector matches only host-network pods, which are not workload endpoints. */
  "selector-matches-host-network-only",
  /** A CIDR has host bits set. */
  "unmasked-network",
  /** A CIDR such as 0.0.0.0/24 was probably intended to be 0.0.0.0/0. */
  "zero-address-network",
  /** A `notNets` entry does not overlap the rule's `nets`. */
  "except-outside",
  /** `domains` lists an address, or no egress Allow rule selects a network set with domain names. */
  "ignored-domains",
  /** A peer selector is on the wrong side of a rule, such as `destination` in an ingress rule. */
  "selector-on-own-side",
  /** A policy is never evaluated because an earlier policy matches all traffic. */
  "shadowed-policy",
  /** A rule is never evaluated because an earlier rule in the policy matches all traffic. */
  "unreachable-rule",
  /** No pod defines a named port that a rule uses. */
  "unknown-port-name",
  /**
   * A policy lists both types but has rules for only one direction, so the other direction is denied. Remedy: If that
   * is intended, name the type in the annotation `bulrush.io/deny-all`.
   */
  "type-without-rules",
  /** A policy has rules for a direction that is not in its types, so the rules have no effect. */
  "rules-without-type",
  /** A policy's tier is not defined, so the policy is evaluated after all other tiers. */
  "missing-tier",
  /** Two IP pools overlap. */
  "overlapping-pools",
  /** A policy's namespace is not defined. */
  "missing-namespace",
  /** A rule uses a Service's port instead of its targetPort. */
  "service-port",
  /** A host endpoint has no policy or profile for a direction, so only the failsafe ports are open. */
  "closed-host-endpoint",
  /** The failsafe ports omit SSH or Typha, which are needed to recover from a bad policy. */
  "failsafe-port-missing",
  /** A FelixConfiguration has an unknown field. */
  "unknown-setting",
  /** A field asks for something that Bulrush does not do, such as an unsupported feature. */
  "setting-without-effect",
  /** A rule's `http` conditions are ignored, so the rule allows more than it states. */
  "ignored-http-match",
  /** A ClusterNetworkPolicy `namespaces` peer does not match a network set that it matches in Felix. */
  "peer-omits-network-set",
  /** An object has a reserved label, which Felix matches and Bulrush ignores. */
  "reserved-label",
  /** A pod requests addresses, which the chart's admission policy allows only in labeled namespaces. */
  "address-request-denied",
] as const;

/** All the warning codes that `validate` reports: also those of the schemas, the budget and the reader. */
export const ALL_WARNING_CODES: readonly string[] = [
  ...WARNING_CODES,
  /** A value such as `allow` is enforced as `Allow`, but Calico's API rejects it. */
  "incorrect-case",
  /** A namespace uses 80% or more of its budget. See docs/reference/budgets.md. */
  "near-budget",
  /** An object is defined again with different content, or a YAML key is repeated. The last definition wins. */
  "duplicate-definition",
];

export type WarningCode = (typeof WARNING_CODES)[number];

/** A likely mistake in a valid resource. */
export interface Warning extends Pick<Issue, "path" | "message"> {
  readonly code: WarningCode;
  readonly entry: ManifestResource;
  /** For `selector-matches-nothing`: the selector in v1 form. */
  readonly selector?: string;
}
