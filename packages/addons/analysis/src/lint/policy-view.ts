import {
  type Direction,
  type FieldPath,
  formatKey,
  isCalicoKind,
  isObject,
  type JsonObject,
  type Policy,
  type PolicyKey,
  policyKeyOf,
  type Rule,
  type Update,
} from "@bulrush/model";
import type { ManifestResource } from "@bulrush/convert";

export const DIRECTIONS: readonly Direction[] = ["ingress", "egress"];

/** A rule in manifest form and in converted v1 form. */
export interface RuleView {
  /** Field path of the rule, such as `spec.ingress[0]`. */
  readonly path: FieldPath;
  readonly original: JsonObject;
  /** The converted rule for a Calico policy. Empty for Kubernetes policies, whose rules do not convert one-to-one. */
  readonly v1: readonly Rule[];
}

export interface DirectionView {
  readonly direction: Direction;
  /** Whether the policy's types include this direction. */
  readonly isInTypes: boolean;
  readonly rules: readonly RuleView[];
}

/** A policy in v1 form, from a manifest or from the datastore. */
export interface KnownPolicy {
  readonly key: PolicyKey;
  readonly v1: Policy;
  readonly isStaged: boolean;
}

/** A policy in manifest form and in converted v1 form. */
export interface PolicyView extends KnownPolicy {
  readonly entry: ManifestResource;
  readonly spec: JsonObject;
  /** Whether the policy uses Calico rules, which convert one-to-one to v1 rules. */
  readonly isCalico: boolean;
  readonly directions: readonly DirectionView[];
}

/** Returns a view of each successfully converted policy, in input order. */
export function policyViews(resources: readonly ManifestResource[], updates: readonly Update[]): readonly PolicyView[] {
  const byPath = new Map(updates.map((update) => [update.path, update]));
  const views: PolicyView[] = [];
  for (const entry of resources) {
    const key = policyKeyOf(entry.resource);
    const update = key && byPath.get(formatKey(key));
    const spec = entry.resource.spec ?? {};
    if (key === undefined || update?.key.type !== "Policy" || update.value === undefined || !isObject(spec)) continue;
    const v1 = update.value as Policy;
    const isCalico = isCalicoKind(key.kind);
    const directions = DIRECTIONS.map((direction) => directionView(direction, spec, v1, isCalico));
    views.push({ entry, key, v1, spec, isCalico, isStaged: key.kind.startsWith("Staged"), directions });
  }
  return views;
}

function directionView(direction: Direction, spec: JsonObject, v1: Policy, isCalico: boolean): DirectionView {
  const converted = direction === "ingress" ? v1.inbound_rules : v1.outbound_rules;
  return {
    direction,
    isInTypes: coversDirection(v1, direction),
    rules: listInField(spec, direction).map((rule, i) => ({
      path: ["spec", direction, i],
      original: isObject(rule) ? rule : {},
      v1: isCalico ? converted.slice(i, i + 1) : [],
    })),
  };
}

/** Returns whether a rule matches every packet. */
export function isUnconditional(rule: Rule): boolean {
  return Object.entries(rule).every(([name, value]) => name === "action" || name === "metadata" || !isSet(value));
}

/** Returns false for a missing value, null, an empty string and an empty list. */
export function isSet(value: unknown): boolean {
  return value !== undefined && value !== null && value !== "" && !(Array.isArray(value) && value.length === 0);
}

/** Returns a v1 rule's normalized action. An empty action means "allow", and "next-tier" means "pass". */
export function actionOf({ action = "" }: Rule): "allow" | "deny" | "pass" | "log" {
  return action === "" ? "allow" : action === "next-tier" ? "pass" : action;
}

/** Returns the list in a field of a manifest's object, or an empty list if there is none. */
export function listInField(value: unknown, name: string): readonly unknown[] {
  const list = isObject(value) ? value[name] : undefined;
  return Array.isArray(list) ? list : [];
}

/** Returns the converted rules of a direction, or none if the policy's types exclude it. */
export function activeRules({ v1 }: KnownPolicy, direction: Direction): readonly Rule[] {
  if (!coversDirection(v1, direction)) return [];
  return direction === "ingress" ? v1.inbound_rules : v1.outbound_rules;
}

/** Returns whether a policy applies to a direction. One without types applies to both. */
export function coversDirection({ types }: Policy, direction: Direction): boolean {
  return !types?.length || types.includes(direction);
}

/** Returns whether a Calico policy applies to every pod of the namespaces that it covers. */
export function selectsEveryPod({ spec }: PolicyView): boolean {
  return [spec["selector"], spec["serviceAccountSelector"]].every((text) => !isSet(text) || text === "all()");
}
