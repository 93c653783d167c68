import { type FieldPath, UNKNOWN_TIER } from "@bulrush/model";

/** Describes the field names of a policy format, so that one fail-closed algorithm can handle every format. */
export interface PolicySyntax {
  readonly rules: readonly [ingress: string, egress: string];
  /** Dotted paths of the fields that select endpoints, most specific first. `*` stands for any field. */
  readonly selectors: readonly string[];
  /** The tier that replaces an invalid `tier` field. Absent if the format has no tiers. */
  readonly firstTier?: string;
  readonly order?: string;
  /** The name of the policy types field, and its values for ingress and egress. */
  readonly types?: { readonly field: string; readonly values: readonly [ingress: string, egress: string] };
  /** The boolean policy fields that determine the netfilter hook. */
  readonly flags?: readonly [applyOnForward: string, ...others: string[]];
  /** Policy fields that do not affect whether traffic is allowed or denied. */
  readonly hints: readonly string[];
  /** The name of the deny action in this policy format. Absent if the format has only allow rules. */
  readonly deny?: string;
  /** Maps an invalid field of a rule to the conditions to remove, so that the rule matches a superset of packets. */
  readonly conditionsOf: (path: FieldPath) => FieldPath[];
}

const POD_CONDITIONS = ["selector", "notSelector", "serviceAccounts"];
const PEER_CONDITIONS = new Set<unknown>([...POD_CONDITIONS, "nets", "notNets", "ports", "notPorts", "services"]);

/** The spec of a Calico v3 policy: namespaced or global, staged or enforced. */
export const CALICO_SYNTAX: PolicySyntax = {
  rules: ["ingress", "egress"],
  selectors: ["selector", "namespaceSelector", "serviceAccountSelector"],
  firstTier: UNKNOWN_TIER,
  order: "order",
  types: { field: "types", values: ["Ingress", "Egress"] },
  flags: ["applyOnForward", "doNotTrack", "preDNAT"],
  hints: ["performanceHints", "stagedAction"],
  deny: "Deny",
  conditionsOf(path) {
    const [side, field] = path;
    // A namespaceSelector at the top level of a rule is misindented. It could belong to the source or the destination.
    if (side === "namespaceSelector")
      return [[side], ...["source", "destination"].flatMap((peer) => POD_CONDITIONS.map((name) => [peer, name]))];
    if ((side !== "source" && side !== "destination") || field === undefined) return [path.slice(0, 1)];
    if (PEER_CONDITIONS.has(field)) return [[side, field]];
    // Remove the pod and service account selectors along with an invalid namespaceSelector. On their own, they would
    // match only in the policy's namespace.
    return [field, ...POD_CONDITIONS].map((name) => [side, name]);
  },
};

/** The spec of a Kubernetes NetworkPolicy or a StagedKubernetesNetworkPolicy. */
export const KUBERNETES_SYNTAX: PolicySyntax = {
  rules: ["ingress", "egress"],
  selectors: ["podSelector"],
  types: { field: "policyTypes", values: ["Ingress", "Egress"] },
  hints: ["stagedAction"],
  conditionsOf: () => [],
};

/** The spec of a Kubernetes ClusterNetworkPolicy. */
export const CLUSTER_SYNTAX: PolicySyntax = {
  rules: ["ingress", "egress"],
  selectors: ["subject.pods.*", "subject.*", "subject"],
  firstTier: "Admin",
  order: "priority",
  hints: [],
  deny: "Deny",
  // As in Calico, a rule with invalid ports denies every peer.
  conditionsOf: (path) => (path[0] === "protocols" ? [["protocols"], ["from"], ["to"]] : [path.slice(0, 1)]),
};

/** The spec of a Kubernetes BaselineAdminNetworkPolicy. */
export const BASELINE_SYNTAX: PolicySyntax = {
  rules: CLUSTER_SYNTAX.rules,
  selectors: CLUSTER_SYNTAX.selectors,
  hints: [],
  deny: "Deny",
  conditionsOf: (path) => (path[0] === "ports" ? [["ports"], ["from"], ["to"]] : [path.slice(0, 1)]),
};

/** The spec of a Kubernetes AdminNetworkPolicy. */
export const ADMIN_SYNTAX: PolicySyntax = { ...BASELINE_SYNTAX, order: "priority" };

/** A v1 policy value. */
export const V1_SYNTAX: PolicySyntax = {
  rules: ["inbound_rules", "outbound_rules"],
  selectors: ["selector"],
  firstTier: UNKNOWN_TIER,
  order: "order",
  types: { field: "types", values: ["ingress", "egress"] },
  flags: ["apply_on_forward", "untracked", "pre_dnat"],
  hints: ["namespace", "performance_hints", "staged_action", "annotations", "rollback"],
  deny: "deny",
  // When removing a Service's namespace from a rule, remove the Service's name too. The name alone would match nothing.
  conditionsOf: ([field = ""]) => [[field], [String(field).replace(/_service_ns$/, "_service")]],
};
