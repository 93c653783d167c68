import { V1_PROFILE_SYNTAX, V1_SYNTAX } from "../fail-closed/policy-syntax.ts";
import { failClosedConfiguration } from "../fail-closed/felix-configuration.ts";
import { failClosedTier } from "../fail-closed/tier.ts";
import { failClosedPolicy } from "../fail-closed/policy.ts";
import type { FindInvalid } from "../fail-closed/prune.ts";
import { repairClusterInformation, repairNetworkSet } from "../fail-closed/repair.ts";
import { dropInvalidFields } from "../fail-closed/recovery.ts";
import {
  type DatastoreKind,
  isObject,
  type Issue,
  type HostEndpoint,
  type JsonObject,
  type Key,
  namespaceTerm,
  type PeerGroup,
  type Policy,
  type PolicyKey,
  type ProfileRules,
  type Update,
  validateV1,
  type Value,
} from "@bulrush/model";
import { podSelectorText } from "../kubernetes/label-selector.ts";

/** Called for each invalid update, with a bounded list of validation issues and the recovery action taken. */
type OnInvalid = (update: Update, issues: readonly Issue[], outcome: "fallback" | "removed") => void;

/** Validation issues reported for one value. The rest are left out. */
const MAX_REPORTED_ISSUES = 20;
/** The recursion limit for v1 values. No v1 schema is nested this deeply. */
const MAX_VALUE_DEPTH = 8;

/**
 * Creates a validator for untrusted v1 updates, which come from Typha or from the agent's saved state. The validator
 * takes a batch and returns valid updates in the same order. An invalid update is replaced or turned into a deletion, as
 * `RECOVERY` specifies, and a replacement has the original in `rejectedValue`. The result does not depend on earlier updates.
 * `onValid` is called for each deletion and valid update.
 */
export function createWireValidator(
  onInvalid: OnInvalid,
  onValid?: (update: Update) => void,
): (updates: readonly Update[]) => Update[] {
  const admit = (update: Update): Update => {
    const { key, value } = update;
    const issues = value === undefined ? [] : validateV1(key, value).slice(0, MAX_REPORTED_ISSUES);
    if (value === undefined || issues.length === 0) {
      onValid?.(update);
      return update;
    }
    const fallback = fallbackOf(key, value);
    onInvalid(update, issues, fallback === undefined ? "removed" : "fallback");
    return fallback === undefined
      ? { ...update, value: undefined }
      : { ...update, value: fallback, rejectedValue: value };
  };
  return (updates) => updates.map((update) => admit(normalize(update)));
}

/**
 * Removes null fields from an update. Validation accepts null for an absent field, but consumers only handle null in
 * Resource and Block values.
 */
function normalize(update: Update): Update {
  const { key, value } = update;
  if (key.type === "Resource" || key.type === "Block") return update;
  const normalized = withoutNullFields(value, MAX_VALUE_DEPTH);
  return normalized === value ? update : { ...update, value: normalized as Value };
}

/** Removes null fields recursively, copying only the objects that change. */
function withoutNullFields(value: unknown, depth: number): unknown {
  if (depth === 0 || !(isObject(value) || Array.isArray(value))) return value;
  let copy: object | undefined;
  for (const name of Object.keys(value)) {
    const field: unknown = Reflect.get(value, name);
    const next = field === null && !Array.isArray(value) ? undefined : withoutNullFields(field, depth - 1);
    if (Object.is(next, field)) continue;
    copy ??= Array.isArray(value) ? [...value] : { ...value };
    if (next === undefined) Reflect.deleteProperty(copy, name);
    else Reflect.set(copy, name, next);
  }
  return copy ?? value;
}

function fallbackOf(key: Key, value: Value): Value | undefined {
  const findInvalid: FindInvalid = (candidate) => validateV1(key, candidate).map(({ path }) => path);
  if (key.type === "Policy") return policyFallback(key, value, findInvalid);
  if (key.type === "Tier") return failClosedTier(key.name, value, findInvalid(value));
  if (key.type === "Resource" && key.kind === "FelixConfiguration") return failClosedConfiguration(key.name, value);
  if (key.type === "ProfileRules") return failClosedPolicy(V1_PROFILE_SYNTAX, value, findInvalid) as ProfileRules;
  if (key.type === "ReadyFlag") return repairClusterInformation({ datastoreReady: value })["datastoreReady"] as boolean;
  if (key.type === "PeerGroup") return peerGroupFallback(value, findInvalid);
  // The presence of these keys has a meaning. Without Scope, the agent would assume that it has every policy.
  if (key.type === "Scope") return { namespaces: [] };
  if (key.type === "Regrouping") return true;
  if (key.type === "ClusterCounts" || key.type === "ServiceAddress") return undefined;
  // Leave a setting to the configuration loader. Without the key, the agent would silently use the default.
  if (kindOf(key) === "FelixConfiguration" && typeof value !== "string") return JSON.stringify(value);
  const repaired = key.type === "NetworkSet" && isObject(value) ? repairNetworkSet(value) : value;
  const usable = dropInvalidFields(kindOf(key), repaired as Value, findInvalid);
  if (key.type !== "HostEndpoint") return usable;
  // A host endpoint that identifies no interface could have protected any of them.
  const { name, expected_ipv4_addrs: ipv4, expected_ipv6_addrs: ipv6 } = (usable ?? {}) as Partial<HostEndpoint>;
  return name || ipv4?.length || ipv6?.length ? usable : ({ ...(usable as object), name: "*" } as HostEndpoint);
}

/** Drops each invalid address together with its host. Any other fault concerns all workloads, so it removes the group. */
function peerGroupFallback(value: Value, findInvalid: FindInvalid): Value | undefined {
  const { hosts, nets } = (value ?? {}) as JsonObject;
  if (!Array.isArray(hosts) || !Array.isArray(nets) || hosts.length !== nets.length) return undefined;
  const invalid = new Set(findInvalid(value).map(([, index]) => index));
  const isValid = (_entry: unknown, index: number): boolean => !invalid.has(index);
  const group = { ...(value as PeerGroup), hosts: hosts.filter(isValid), nets: nets.filter(isValid) };
  return findInvalid(group).length === 0 ? group : undefined;
}

/** Each version of an unconfirmed change fails closed on its own, so that the change still ends at its deadline. */
function policyFallback(key: PolicyKey, value: unknown, findInvalid: FindInvalid): Policy {
  const usable = (version: unknown): Policy => {
    if (findInvalid(version).length === 0) return version as Policy;
    const policy = failClosedPolicy(V1_SYNTAX, version, findInvalid);
    return { ...policy, tier: policy["tier"] || "default", selector: policy["selector"] ?? scopeOf(key) } as Policy;
  };
  if (!isObject(value) || !isObject(value["rollback"])) return usable(value);
  const { rollback, ...written } = value;
  const { deadlineMs, previous } = rollback as JsonObject;
  const reverting = {
    ...usable(written),
    rollback: { deadlineMs, ...(previous !== undefined && { previous: usable(previous) }) },
  };
  return findInvalid(reverting).length === 0 ? (reverting as Policy) : usable(value);
}

/** Returns a selector that matches every endpoint to which a policy with the given key could apply. */
function scopeOf({ kind, namespace }: PolicyKey): string {
  const terms = kind.includes("Kubernetes") ? [podSelectorText(undefined)] : [];
  if (namespace !== "") terms.push(namespaceTerm(namespace));
  return terms.join(" && ");
}

/** Returns the resource kind from which a v1 key is derived. */
function kindOf(key: Exclude<Key, { type: "PeerGroup" | "Regrouping" | "Scope" | "ClusterCounts" }>): DatastoreKind {
  switch (key.type) {
    case "Policy":
    case "Resource":
      return key.kind;
    case "ProfileRules":
    case "ProfileLabels":
      return "Profile";
    case "GlobalConfig":
    case "HostConfig":
      return "FelixConfiguration";
    case "ReadyFlag":
      return "ClusterInformation";
    case "Wireguard":
      return "Node";
    case "ServiceAddress":
      return "KubernetesService";
    case "Block":
      return "IPAMBlock";
    default:
      return key.type;
  }
}
