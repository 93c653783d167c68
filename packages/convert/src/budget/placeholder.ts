import {
  applyDefaults,
  CALICO_V3,
  type DatastoreKind,
  isObject,
  type JsonObject,
  OVER_BUDGET_LABEL,
  NAMESPACE_LABEL,
  ORCHESTRATOR_LABEL,
  type Resource,
  type StringMap,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
  type WorkloadEndpointSpec,
} from "@bulrush/model";
import { RECOVERY } from "../fail-closed/recovery.ts";
import { convertServiceAccount, parseProfileName } from "../kubernetes/profile.ts";
import type { Budgets } from "./budgets.ts";

/**
 * Maximum JSON length of a field copied from an over-budget resource to the placeholder that replaces it. The limit
 * depends on which cost budget was exceeded. If it was the namespace's budget, the placeholder counts against no budget
 * and must therefore be small.
 */
const MAX_FIELD_LENGTH = { object: 131_072, namespace: 2048 } as const;

const POLICY_FIELDS = ["tier", "order", "selector", "serviceAccountSelector", "podSelector", "stagedAction"];
const DIRECTIONS = ["Ingress", "Egress"];
const ENDPOINT_FIELDS = [
  "orchestrator",
  "node",
  "workload",
  "pod",
  "endpoint",
  "interfaceName",
  "profiles",
  "serviceAccountName",
];
const IDENTITY_LABELS = [NAMESPACE_LABEL, ORCHESTRATOR_LABEL, "kubernetes.io/service-name"];
const MAX_LABELS = 32;

/**
 * Returns a small fail-closed placeholder for a resource that exceeds the given cost budget. The placeholder has the
 * same format as `resource` (as stored, or v3), and is valid if `resource` is valid. Returns undefined for kinds that
 * do not affect policy verdicts.
 */
export function placeholderOf(kind: DatastoreKind, resource: Resource, budget: keyof Budgets): Resource | undefined {
  const fits = (value: unknown): boolean =>
    value !== undefined && JSON.stringify(value).length <= MAX_FIELD_LENGTH[budget];
  const pick = (from: unknown, fields: readonly string[]): JsonObject =>
    isObject(from) ? Object.fromEntries(fields.filter((key) => fits(from[key])).map((key) => [key, from[key]])) : {};
  const { name, namespace = "", labels: written } = resource.metadata;
  const names = Object.keys(written ?? {});
  const kept = pick(written, [...IDENTITY_LABELS, ...names.slice(0, MAX_LABELS).filter(fits)]);
  const labels = { ...kept, [OVER_BUDGET_LABEL]: Object.keys(kept).length < names.length ? "labels" : "contents" };
  const metadata = { ...pick(resource.metadata, ["creationTimestamp", "deletionTimestamp"]), name, namespace, labels };
  const empty = { apiVersion: resource.apiVersion, kind: resource.kind, metadata };

  if (RECOVERY[kind]?.policy)
    return { ...empty, spec: { ...pick(resource.spec, POLICY_FIELDS), ...closedRules(kind, resource) } };
  switch (resource.kind) {
    case "NetworkSet":
      return { ...empty, spec: {} };
    case "EndpointSlice":
      return { ...empty, ...pick(resource, ["addressType"]) };
    case "Pod":
      return {
        ...empty,
        spec: pick(resource.spec, ["nodeName", "serviceAccountName"]),
        status: pick(resource.status, ["phase", "podIP", "podIPs"]),
      };
    case "WorkloadEndpoint": {
      const { ipNetworks } = (resource.spec ?? {}) as WorkloadEndpointSpec;
      const addresses = Array.isArray(ipNetworks) ? ipNetworks.slice(0, 2) : [];
      const annotations = pick(resource.metadata.annotations, [UNCONFIRMED_ADDRESSES_ANNOTATION]) as StringMap;
      return {
        ...empty,
        metadata: { ...metadata, annotations },
        spec: { ...pick(resource.spec, ENDPOINT_FIELDS), ipNetworks: addresses },
      };
    }
    case "ServiceAccount":
      return empty;
    case "Profile": {
      const { namespace: owner = "", serviceAccount = "" } = parseProfileName(name) ?? {};
      return convertServiceAccount({
        ...empty,
        kind: "ServiceAccount",
        metadata: { name: serviceAccount, namespace: owner, labels },
      });
    }
    default:
      return undefined;
  }
}

/** Returns the types and rules of a policy that allows nothing in the directions to which `policy` applies. */
function closedRules(kind: DatastoreKind, policy: Resource): JsonObject {
  const field = policy.apiVersion === CALICO_V3 && kind !== "StagedKubernetesNetworkPolicy" ? "types" : "policyTypes";
  const { spec } = applyDefaults(policy);
  const written = isObject(spec) ? spec[field] : undefined;
  const isValid = Array.isArray(written) && written.length > 0 && written.every((type) => DIRECTIONS.includes(type));
  const types = DIRECTIONS.filter((type) => !isValid || written.includes(type));
  // A Kubernetes NetworkPolicy has no deny action, so give it empty rule lists, which isolate the selected pods.
  const action = RECOVERY[kind]?.policy?.deny;
  const rules = types.map((type) => [type.toLowerCase(), action === undefined ? [] : [{ action }]]);
  return { [field]: types, ...Object.fromEntries(rules) };
}
