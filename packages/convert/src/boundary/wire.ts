import { V1_SYNTAX } from "../fail-closed/policy-syntax.ts";
import { failClosedPolicy } from "../fail-closed/policy.ts";
import type { FindInvalid } from "../fail-closed/prune.ts";
import { dropInvalidFields, keepsLastGood, RECOVERY, type Validity } from "../fail-closed/recovery.ts";
import {
  type DatastoreKind,
  isObject,
  type Issue,
  type Key,
  namespaceTerm,
  type Policy,
  type PolicyKey,
  type Update,
  validateV1,
  type Value,
} from "@bulrush/model";
import { podSelectorText } from "../kubernetes/label-selector.ts";

/** Receives each invalid update, its first issues, and what was forwarded instead. */
type OnInvalid = (update: Update, issues: readonly Issue[], outcome: "kept-last-good" | "closed" | "removed") => void;

const MAX_REPORTED_ISSUES = 20;
/** Exceeds the nesting of every v1 schema. */
const MAX_VALUE_DEPTH = 8;

/**
 * Creates the wire trust boundary: a function that maps a batch of untrusted v1 updates, from Typha or from saved
 * state, to valid ones in the same order. An invalid update is dropped, replaced or turned into a deletion, as
 * {@link RECOVERY} specifies. Pass every update of a stream through the same validator.
 */
export function createWireValidator(onInvalid: OnInvalid): (updates: readonly Update[]) => Update[] {
  // Holds only the live keys of kinds that keep their last good version.
  const forwarded = new Map<string, Validity>();

  const admit = (update: Update): Update | undefined => {
    const { key, path, value } = update;
    if (value === undefined) {
      forwarded.delete(path);
      return update;
    }
    const kind = kindOf(key);
    const issues = validateV1(key, value).slice(0, MAX_REPORTED_ISSUES);
    if (issues.length === 0) {
      if (RECOVERY[kind]?.keepLastGood) forwarded.set(path, "valid");
      return update;
    }
    const fallback = fallbackOf(key, value);
    if (keepsLastGood(kind, forwarded.get(path) ?? "unusable", fallback ? "fallback" : "unusable")) {
      onInvalid(update, issues, "kept-last-good");
      return undefined;
    }
    if (fallback && RECOVERY[kind]?.keepLastGood) forwarded.set(path, "fallback");
    onInvalid(update, issues, fallback ? "closed" : "removed");
    return { ...update, value: fallback };
  };

  return (updates) => updates.map((update) => admit(normalize(update))).filter((update) => update !== undefined);
}

/** Validation accepts null for an absent field. Consumers expect that only in values that are sent as they are stored. */
function normalize(update: Update): Update {
  const { key, value } = update;
  if (key.type === "Resource" || key.type === "Block") return update;
  const normalized = withoutNullFields(value, MAX_VALUE_DEPTH);
  return normalized === value ? update : { ...update, value: normalized as Value };
}

/** Returns `value` itself if it has no null fields. */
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
  if (key.type === "Policy") {
    const policy = failClosedPolicy(V1_SYNTAX, value, findInvalid);
    return { ...policy, tier: policy["tier"] || "default", selector: policy["selector"] ?? scopeOf(key) } as Policy;
  }
  const rest = dropInvalidFields(kindOf(key), value, findInvalid);
  return key.type === "Tier" ? { defaultAction: "Deny", ...(rest as object | undefined) } : rest;
}

/** Selects every endpoint to which a policy with this key could apply. */
function scopeOf({ kind, namespace }: PolicyKey): string {
  const terms = kind.includes("Kubernetes") ? [podSelectorText(undefined)] : [];
  if (namespace !== "") terms.push(namespaceTerm(namespace));
  return terms.join(" && ");
}

/** The kind of resource from which a key is converted. */
function kindOf(key: Key): DatastoreKind {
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
    case "Block":
      return "IPAMBlock";
    default:
      return key.type;
  }
}
