import type { Exhaustive } from "@bulrush/base";
import {
  type AdminNetworkPolicySpec,
  type CalicoPolicySpec,
  calicoPolicyTypes,
  type ClusterNetworkPolicySpec,
  type EntityRule,
  type FieldPath,
  type JsonObject,
  type KubernetesNetworkPolicySpec,
  kubernetesPolicyTypes,
  LAST_TIER,
  type Policy,
  type ProfileSpec,
  UNKNOWN_TIER,
} from "@bulrush/model";

/**
 * Describes the field names of a policy format, so that one fail-closed algorithm can handle every format. `_Spec` only
 * makes a new field of the format fail the type check until it has a role here.
 */
export interface PolicySyntax<_Spec = unknown> {
  readonly rules: readonly [ingress: string, egress: string];
  /** Dotted paths of the fields that select endpoints, most specific first. `*` stands for any field. */
  readonly selectors: readonly string[];
  /** Fields that make a policy select no endpoint. Without them, an unconditional allow rule is like any other. */
  readonly selectNothing?: JsonObject;
  /** The tiers to which a fallback can move, and whether a tier of this format can deny by default. */
  readonly tiers?: { readonly first: string; readonly last: string; readonly mayDeny: boolean };
  readonly order?: string;
  /** The name of the policy types field, its values for ingress and egress, and its default if that depends on the rules. */
  readonly types?: {
    readonly field: string;
    readonly values: readonly [ingress: string, egress: string];
    readonly defaults?: (spec: JsonObject) => JsonObject;
  };
  /** The boolean policy fields that determine the netfilter hook. */
  readonly flags?: readonly [applyOnForward: string, ...others: string[]];
  /** Policy fields that do not affect whether traffic is allowed or denied. */
  readonly hints: readonly string[];
  /** The name of the deny action in this policy format. Absent if the format has only allow rules. */
  readonly deny?: string;
  /** Maps an invalid field of a rule to the conditions to remove, so that the rule matches a superset of packets. */
  readonly conditionsOf: (path: FieldPath) => FieldPath[];
}

const FALLBACK_TIERS = { first: UNKNOWN_TIER, last: LAST_TIER, mayDeny: true };
type Peer = Exhaustive<
  EntityRule,
  "selector, notSelector, namespaceSelector, serviceAccounts.*, nets, notNets, ports, notPorts, services.*, domains"
>;
/** The conditions whose meaning depends on the `namespaceSelector` beside them. */
const POD_CONDITIONS: readonly (keyof Peer)[] = ["selector", "notSelector", "serviceAccounts"];
const PEER_CONDITIONS = new Set<unknown>([
  ...POD_CONDITIONS,
  "nets",
  "notNets",
  "ports",
  "notPorts",
  "services",
  "domains",
]);

type CalicoSpec = Exhaustive<
  CalicoPolicySpec,
  | "ingress.*, egress.*, selector, namespaceSelector, serviceAccountSelector, tier, order, types"
  | "applyOnForward, doNotTrack, preDNAT, performanceHints, stagedAction"
>;

/** The spec of a Calico v3 policy: namespaced or global, staged or enforced. */
export const CALICO_SYNTAX: PolicySyntax<CalicoSpec> = {
  rules: ["ingress", "egress"],
  selectors: ["selector", "namespaceSelector", "serviceAccountSelector"],
  selectNothing: { selector: "!all()" },
  tiers: FALLBACK_TIERS,
  order: "order",
  types: { field: "types", values: ["Ingress", "Egress"], defaults: calicoPolicyTypes },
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

type KubernetesSpec = Exhaustive<
  KubernetesNetworkPolicySpec,
  "ingress.*, egress.*, podSelector.*, policyTypes, stagedAction"
>;
type ClusterSpec = Exhaustive<ClusterNetworkPolicySpec, "ingress.*, egress.*, subject.*, tier, priority">;
type AdminSpec = Exhaustive<AdminNetworkPolicySpec, "ingress.*, egress.*, subject.*, priority">;

/** The spec of a Kubernetes NetworkPolicy or a StagedKubernetesNetworkPolicy. */
export const KUBERNETES_SYNTAX: PolicySyntax<KubernetesSpec> = {
  rules: ["ingress", "egress"],
  selectors: ["podSelector"],
  tiers: FALLBACK_TIERS,
  types: { field: "policyTypes", values: ["Ingress", "Egress"], defaults: kubernetesPolicyTypes },
  hints: ["stagedAction"],
  conditionsOf: () => [],
};

/** The spec of a Kubernetes ClusterNetworkPolicy. */
export const CLUSTER_SYNTAX: PolicySyntax<ClusterSpec> = {
  rules: ["ingress", "egress"],
  selectors: ["subject.pods.*", "subject.*", "subject"],
  tiers: { first: "Admin", last: "Baseline", mayDeny: false },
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
export const ADMIN_SYNTAX: PolicySyntax<AdminSpec> = { ...BASELINE_SYNTAX, order: "priority" };

/** The spec of a Calico Profile. Its labels decide which policies select its endpoints. */
export const PROFILE_SYNTAX: PolicySyntax<Exhaustive<ProfileSpec, "ingress.*, egress.*, labelsToApply">> = {
  rules: CALICO_SYNTAX.rules,
  selectors: ["labelsToApply.*", "labelsToApply"],
  hints: [],
  deny: "Deny",
  conditionsOf: CALICO_SYNTAX.conditionsOf,
};

type V1Policy = Exhaustive<
  Policy,
  | "inbound_rules.*, outbound_rules.*, selector, tier, order, types, apply_on_forward, untracked, pre_dnat"
  | "namespace, performance_hints, staged_action, annotations, rollback.*"
>;

/** A v1 policy value. */
export const V1_SYNTAX: PolicySyntax<V1Policy> = {
  rules: ["inbound_rules", "outbound_rules"],
  selectors: ["selector"],
  selectNothing: { selector: "!all()" },
  tiers: FALLBACK_TIERS,
  order: "order",
  types: { field: "types", values: ["ingress", "egress"] },
  flags: ["apply_on_forward", "untracked", "pre_dnat"],
  hints: ["namespace", "performance_hints", "staged_action", "annotations", "rollback"],
  deny: "deny",
  // When removing a Service's namespace from a rule, remove the Service's name too. The name alone would match nothing.
  conditionsOf: ([field = ""]) => [[field], [String(field).replace(/_service_ns$/, "_service")]],
};

/** The v1 rules of a profile. */
export const V1_PROFILE_SYNTAX: PolicySyntax = {
  rules: V1_SYNTAX.rules,
  selectors: [],
  hints: [],
  deny: "deny",
  conditionsOf: V1_SYNTAX.conditionsOf,
};
