import type { Exhaustive } from "@bulrush/base";
import {
  type CalicoPolicySpec,
  calicoPolicyTypes,
  type Policy,
  type PolicyKind,
  type ProfileResource,
  type ProfileSpec,
  type ResourceOf,
  type Tier,
  type TierSpec,
} from "@bulrush/model";
import { type Converter, type KeyValue } from "./converter.ts";
import { passThroughConverter } from "./pass-through.ts";
import { convertRules } from "./rule.ts";
import { appliesToSelector } from "../item/selector.ts";
import type { ExpandedRules } from "../kubernetes/expand-rule.ts";
import type { RollbackResource } from "../rollback/attach.ts";
import { sortedMap } from "./sorted-map.ts";

/** Converts a v3 policy of any kind to v1. A staged policy with `stagedAction: Delete` has no v1 form. */
export const convertPolicy: Converter = (resource, { kind, namespace, name }) => {
  const spec = (resource.spec ?? {}) as PolicySpec;
  if (spec.stagedAction === "Delete") return [];
  const { rollback }: RollbackResource = resource;
  const previous = rollback?.previous && convertSpec(rollback.previous, namespace);
  const value: Policy = {
    ...convertSpec(spec, namespace),
    ...(rollback && { rollback: { deadlineMs: rollback.deadlineMs, ...(previous && { previous }) } }),
  };
  return [{ key: { type: "Policy", kind: kind as PolicyKind, namespace, name }, value }];
};

type PolicySpec = Exhaustive<
  CalicoPolicySpec & Pick<ExpandedRules, "annotations">,
  | "tier, order, selector, namespaceSelector, serviceAccountSelector, types, ingress.*, egress.*"
  | "doNotTrack, preDNAT, applyOnForward, performanceHints, stagedAction, annotations"
>;

function convertSpec(spec: PolicySpec, namespace: string): Policy {
  const types = calicoPolicyTypes({ ...spec }).types ?? spec.types ?? [];
  const hints = [...new Set(spec.performanceHints)];
  return {
    ...(namespace !== "" && { namespace }),
    tier: spec.tier || "default",
    ...(typeof spec.order === "number" && { order: spec.order }),
    ...convertRules(spec, namespace),
    selector: appliesToSelector(spec, namespace),
    types: types.map((type) => type.toLowerCase()),
    ...(spec.doNotTrack && { untracked: true }),
    ...(spec.preDNAT && { pre_dnat: true }),
    ...(spec.applyOnForward && { apply_on_forward: true }),
    ...(hints.length > 0 && { performance_hints: hints }),
    ...(spec.stagedAction && { staged_action: spec.stagedAction }),
    ...(spec.annotations && { annotations: spec.annotations }),
  };
}

export const convertTier: Converter<ResourceOf<Exhaustive<TierSpec, "order, defaultAction">>> = (
  { spec },
  { name },
) => {
  const value: Tier = {
    ...(typeof spec?.order === "number" && { order: spec.order }),
    defaultAction: spec?.defaultAction === "Pass" ? "Pass" : "Deny",
  };
  return [{ key: { type: "Tier", name }, value }];
};

/** Converts a profile to its rules, its labels if it has any, and the resource itself. */
export const convertProfile: Converter<ProfileResource> = (profile, item) => {
  const { name } = item;
  const spec: Exhaustive<ProfileSpec, "ingress.*, egress.*, labelsToApply"> = profile.spec ?? {};
  const pairs: KeyValue[] = [{ key: { type: "ProfileRules", name }, value: convertRules(spec, "") }];
  const labels = sortedMap(spec.labelsToApply ?? {});
  if (labels.size > 0) pairs.push({ key: { type: "ProfileLabels", name }, value: labels });
  return [...pairs, ...passThroughConverter(profile, item)];
};
