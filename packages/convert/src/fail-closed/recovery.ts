import { applyDefaults, type DatastoreKind, type FieldPath, type JsonObject, type Resource } from "@bulrush/model";
import { mayDeny } from "./policy.ts";
import {
  ADMIN_SYNTAX,
  BASELINE_SYNTAX,
  CALICO_SYNTAX,
  CLUSTER_SYNTAX,
  KUBERNETES_SYNTAX,
  type PolicySyntax,
} from "./policy-syntax.ts";
import { type FindInvalid, prune } from "./prune.ts";

interface Recovery {
  /**
   * If true, an invalid update leaves the object's last good version in effect. Set for kinds where a missing or
   * partial object could fail open or restart agents.
   */
  readonly keepLastGood?: true;
  /** For policy kinds, the syntax used to build the fail-closed fallback. */
  readonly policy?: PolicySyntax;
  /** The fields that may be dropped if they are invalid. An object with any other invalid field has no fallback. */
  readonly droppable?: "any" | readonly string[];
}

/**
 * How to recover from an invalid object received from the datastore or from Typha, by kind. An invalid object of an
 * unlisted kind is treated as absent.
 */
export const RECOVERY: Readonly<Partial<Record<DatastoreKind, Recovery>>> = {
  NetworkPolicy: { keepLastGood: true, policy: CALICO_SYNTAX },
  GlobalNetworkPolicy: { keepLastGood: true, policy: CALICO_SYNTAX },
  StagedNetworkPolicy: { keepLastGood: true, policy: CALICO_SYNTAX },
  StagedGlobalNetworkPolicy: { keepLastGood: true, policy: CALICO_SYNTAX },
  KubernetesNetworkPolicy: { keepLastGood: true, policy: KUBERNETES_SYNTAX },
  StagedKubernetesNetworkPolicy: { keepLastGood: true, policy: KUBERNETES_SYNTAX },
  KubernetesClusterNetworkPolicy: { keepLastGood: true, policy: CLUSTER_SYNTAX },
  KubernetesAdminNetworkPolicy: { keepLastGood: true, policy: ADMIN_SYNTAX },
  KubernetesBaselineAdminNetworkPolicy: { keepLastGood: true, policy: BASELINE_SYNTAX },
  Tier: { keepLastGood: true },
  NetworkSet: { keepLastGood: true, droppable: "any" },
  GlobalNetworkSet: { keepLastGood: true, droppable: "any" },
  HostEndpoint: { keepLastGood: true, droppable: "any" },
  ClusterInformation: { keepLastGood: true, droppable: "any" },
  IPPool: { keepLastGood: true, droppable: ["blockSize", "nodeSelector", "namespaceSelector"] },
  FelixConfiguration: { keepLastGood: true },
  // A missing profile denies everything.
  Profile: { keepLastGood: true },
  Node: { droppable: "any" },
  // A stale endpoint could keep an address that was reassigned to another pod, whereas a missing endpoint fails closed.
  WorkloadEndpoint: { droppable: ["containers", "initContainers", "mac", "qosControls"] },
};

/** The result of validating one version of an object: usable as written, replaced by a fallback, or neither. */
export type Validity = "valid" | "fallback" | "unusable";

const RANK: Readonly<Record<Validity, number>> = { unusable: 0, fallback: 1, valid: 2 };

/**
 * Returns whether the `current` version of an object stays in effect instead of the `next`. Does not apply to
 * deletions.
 */
export function keepsLastGood(kind: DatastoreKind, current: Validity, next: Validity): boolean {
  return RANK[next] < RANK[current] && RECOVERY[kind]?.keepLastGood === true;
}

/** Returns `value` without its invalid fields and list entries, or undefined if any of them may not be dropped. */
export function dropInvalidFields<T>(kind: DatastoreKind, value: T, findInvalid: FindInvalid): T | undefined {
  const droppable = RECOVERY[kind]?.droppable ?? [];
  const pruned = prune(value, findInvalid, (path): FieldPath[] => {
    // Dropping a label would change which policies select the object.
    if (path.includes("labels")) return [];
    if (droppable !== "any" && !droppable.some((field) => path.includes(field))) return [];
    const entry = path.findLastIndex((part) => typeof part === "number");
    return [entry < 0 ? path : path.slice(0, entry + 1)];
  });
  return pruned.isValid ? pruned.value : undefined;
}

/**
 * Returns a small copy of a policy, as stored or as v3, that applies to the same endpoints and directions and allows
 * nothing. A direction with a deny or pass rule denies everything. Any other direction has no rules, so that it
 * overrides no policy of its tier. Returns undefined if `kind` is not a policy kind.
 */
export function withoutRules(kind: DatastoreKind, policy: Resource): Resource | undefined {
  const syntax = RECOVERY[kind]?.policy;
  if (syntax === undefined) return undefined;
  const spec = (applyDefaults(policy).spec ?? {}) as JsonObject;
  const closed = (rules: unknown) =>
    syntax.deny && [rules ?? []].flat().some(mayDeny) ? [{ action: syntax.deny }] : [];
  return { ...policy, spec: { ...spec, ingress: closed(spec["ingress"]), egress: closed(spec["egress"]) } };
}
