import {
  applyDefaults,
  type DatastoreKind,
  type FieldPath,
  isBlocking,
  type JsonObject,
  type Resource,
} from "@bulrush/model";
import { type ConvertedItem, isOverBudget } from "../item/item.ts";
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
import { type Repair, repairClusterInformation, repairHostEndpoint, repairIPPool, repairNetworkSet } from "./repair.ts";

interface Recovery {
  /** For policy kinds, the syntax used to build the fail-closed fallback. */
  readonly policy?: PolicySyntax;
  /** The fields that may be dropped if they are invalid. An object with any other invalid field has no fallback. */
  readonly droppable?: "any" | readonly string[];
  /** Runs before invalid fields are dropped. */
  readonly repair?: Repair;
}

/**
 * How to recover from an invalid object received from the datastore or from Typha, by kind. The result depends only on
 * the object. Tiers, profiles and FelixConfigurations have their own fallbacks, and other kinds are treated as absent.
 */
export const RECOVERY: Readonly<Partial<Record<DatastoreKind, Recovery>>> = {
  NetworkPolicy: { policy: CALICO_SYNTAX },
  GlobalNetworkPolicy: { policy: CALICO_SYNTAX },
  StagedNetworkPolicy: { policy: CALICO_SYNTAX },
  StagedGlobalNetworkPolicy: { policy: CALICO_SYNTAX },
  KubernetesNetworkPolicy: { policy: KUBERNETES_SYNTAX },
  StagedKubernetesNetworkPolicy: { policy: KUBERNETES_SYNTAX },
  KubernetesClusterNetworkPolicy: { policy: CLUSTER_SYNTAX },
  KubernetesAdminNetworkPolicy: { policy: ADMIN_SYNTAX },
  KubernetesBaselineAdminNetworkPolicy: { policy: BASELINE_SYNTAX },
  NetworkSet: { droppable: "any", repair: repairNetworkSet },
  GlobalNetworkSet: { droppable: "any", repair: repairNetworkSet },
  HostEndpoint: { droppable: "any", repair: repairHostEndpoint },
  ClusterInformation: { droppable: "any", repair: repairClusterInformation },
  IPPool: { droppable: "any", repair: repairIPPool },
  // Without the object, nodes would form a mesh with no password.
  BGPConfiguration: { droppable: "any" },
  Node: { droppable: "any" },
  // A stale endpoint could keep an address that was reassigned to another pod, whereas a missing endpoint fails closed.
  WorkloadEndpoint: { droppable: ["containers", "initContainers", "mac", "qosControls"] },
};

/** The result of validating one version of an object: usable as written, replaced by a fallback, or neither. */
export type Validity = "valid" | "fallback" | "unusable";

/**
 * Returns whether an item is invalid, and a datastore that has its last good version should use that instead. This is
 * not so for the kinds that claim addresses, which may have been reassigned, or for an item that is only over budget.
 */
export function keepsLastGood(item: ConvertedItem | undefined): boolean {
  if (item === undefined || item.kind === "Node" || item.kind === "WorkloadEndpoint") return false;
  const isKept = item.kind in RECOVERY || ["Tier", "Profile", "FelixConfiguration"].includes(item.kind);
  return isKept && (item.issues ?? []).some((issue) => isBlocking(issue) && !isOverBudget(issue));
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
