import { hash } from "node:crypto";
import {
  applyDefaults,
  CALICO_V3,
  type DatastoreKind,
  isObject,
  type JsonObject,
  OVER_BUDGET_LABEL,
  NAMESPACE_LABEL,
  namespaceTerm,
  SERVICE_ACCOUNT_LABEL_PREFIX,
  SERVICE_NAME_LABEL,
  UNKNOWN_TIER,
  ORCHESTRATOR_LABEL,
  type ProfileResource,
  type Resource,
  type StringMap,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
  type WorkloadEndpointSpec,
} from "@bulrush/model";
import { RECOVERY, withoutRules } from "../fail-closed/recovery.ts";
import { type ConvertedItem, isOverBudget } from "../item/item.ts";
import { convertServiceAccount, namespaceOf, parseProfileName } from "../kubernetes/profile.ts";
import type { KeyValue } from "../v1/converter.ts";

/**
 * Maximum JSON length of a selector, or of another of the `POLICY_FIELDS`, in a policy's placeholder. A longer field
 * is dropped.
 */
const MAX_SELECTOR_LENGTH = 131_072;
/** Maximum JSON length of a label or field that a placeholder copies, except for the `POLICY_FIELDS` of a policy. */
const MAX_FIELD_LENGTH = 2048;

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
const IDENTITY_LABELS = [NAMESPACE_LABEL, ORCHESTRATOR_LABEL, SERVICE_NAME_LABEL];
/**
 * A placeholder keeps the object's first labels up to this number, and any later identity labels. If it loses a label,
 * it is marked as lacking labels.
 */
const MAX_LABELS = 32;
/**
 * Starts a label that only one placeholder has, for its quarantine policy to select. With a shared label, each such
 * policy would apply to the pods of all others, and the kernel rules would grow with the square of their number.
 */
const QUARANTINE_LABEL_PREFIX = `${OVER_BUDGET_LABEL}-`;

/**
 * Returns a small fail-closed placeholder for a resource that exceeds a budget or limit. The placeholder has the
 * same format as `resource` (as stored, or v3), and is valid if `resource` is valid. Returns undefined for kinds that
 * do not affect policy verdicts.
 */
export function placeholderOf(kind: DatastoreKind, resource: Resource): Resource | undefined {
  const { name, namespace = "", labels: written } = resource.metadata;
  const names = Object.keys(written ?? {}).filter((key) => !key.startsWith(OVER_BUDGET_LABEL));
  const kept = pick(written, [...IDENTITY_LABELS, ...names.slice(0, MAX_LABELS).filter((key) => fits(key))]);
  // The placeholder of a placeholder is the same.
  const lacksLabels = Object.keys(kept).length < names.length || written?.[OVER_BUDGET_LABEL] === "labels";
  const labels = {
    ...kept,
    [OVER_BUDGET_LABEL]: lacksLabels ? "labels" : "contents",
    ...(isQuarantined(kind) && { [QUARANTINE_LABEL_PREFIX + hash("sha256", name).slice(0, 16)]: "" }),
  };
  const metadata = { ...pick(resource.metadata, ["creationTimestamp", "deletionTimestamp"]), name, namespace, labels };
  const empty = { apiVersion: resource.apiVersion, kind: resource.kind, metadata };

  if (RECOVERY[kind]?.policy)
    return {
      ...empty,
      spec: { ...pick(resource.spec, POLICY_FIELDS, MAX_SELECTOR_LENGTH), ...closedRules(kind, resource) },
    };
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
  const closed = withoutRules(kind, policy)?.spec as JsonObject;
  const lists = types.map((type) => type.toLowerCase());
  return { [field]: types, ...Object.fromEntries(lists.map((list) => [list, closed[list]])) };
}

/**
 * Returns a policy that denies all traffic of the pods of an oversized Pod or ServiceAccount, and nothing for any other
 * item. Their placeholders can lack the labels, ports or addresses that a deny rule depends on.
 */
export function quarantineOf(item: ConvertedItem): KeyValue[] {
  const { kind, name, issues, value } = item;
  if (!issues?.some(isOverBudget) || !isQuarantined(kind)) return [];
  const namespace = namespaceOf(item);
  const [prefix, labels] =
    kind === "Profile"
      ? [SERVICE_ACCOUNT_LABEL_PREFIX, (value as ProfileResource | undefined)?.spec?.labelsToApply]
      : ["", value?.metadata.labels];
  const own = Object.keys(labels ?? {}).find((key) => key.startsWith(prefix + QUARANTINE_LABEL_PREFIX));
  const label = own ?? prefix + OVER_BUDGET_LABEL;
  const rules = [{ action: "deny" as const }];
  return [
    {
      // No stored policy can have this name.
      key: { type: "Policy", kind: "NetworkPolicy", namespace, name: `_oversized.${name}` },
      value: {
        namespace,
        tier: UNKNOWN_TIER,
        selector: `has(${label}) && ${namespaceTerm(namespace)}`,
        types: ["ingress", "egress"],
        inbound_rules: rules,
        outbound_rules: rules,
      },
    },
  ];
}

function isQuarantined(kind: DatastoreKind): boolean {
  return kind === "WorkloadEndpoint" || kind === "Profile";
}

function fits(value: unknown, maxLength = MAX_FIELD_LENGTH): boolean {
  return value !== undefined && JSON.stringify(value).length <= maxLength;
}

function pick(from: unknown, fields: readonly string[], maxLength?: number): JsonObject {
  if (!isObject(from)) return {};
  return Object.fromEntries(fields.filter((key) => fits(from[key], maxLength)).map((key) => [key, from[key]]));
}
