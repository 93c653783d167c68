/** Fixed limits on one namespaced object, far above any ordinary size. See docs/reference/limits.md. */
import {
  type DatastoreKind,
  errorAt,
  type Issue,
  MAX_RESOURCE_NESTING,
  type Resource,
  validateResource,
  type WorkloadEndpointSpec,
} from "@bulrush/model";
import { OVER_BUDGET } from "../item/item.ts";
import { chargeOf, isCharged, jsonBytes } from "./budget.ts";

/** These bound the work of validation. */
const MAX_VALUES = 200_000;
/** Fields and list entries in a policy's spec. A policy with more is over budget. */
const MAX_POLICY_VALUES = 80_000;
/** Invalid fields in one object. Beyond this number, validation stops and the object is over budget. */
const MAX_INVALID_FIELDS = 2500;
/** The time to create kernel sets grows with the square of their number, and those of a policy are created at once. */
const MAX_POLICY_SETS = 1000;
/** These bound the objects that the budget counts only by their memory. */
const MAX_CONVERTED_BYTES = 262_144;
/** A label takes over ten times its stored size, and a list converts a whole page before the budget applies. */
const MAX_LABELS = 1024;
/** Addresses and allowed source prefixes of one pod. A pod with more is over budget. */
const MAX_POD_ADDRESSES = 64;
/** Pairs of an address and a named port of one pod. A pod with more is over budget. */
const MAX_POD_PORTS = 1024;

function check(amount: number, limit: number, unit: string): Issue | undefined {
  if (amount <= limit) return undefined;
  const message = `This object has more than ${limit.toLocaleString("en-US")} ${unit}, which is the limit for one object. Make it smaller, or split it`;
  return { ...errorAt([], message), code: OVER_BUDGET };
}

/** Validates a resource. If that is too much work, returns an over-budget error as the first issue. */
export function validateWithinLimits(resource: Resource): readonly Issue[] {
  // A policy's limit leaves out the metadata, which grows after admission.
  const policyValues = resource.kind.endsWith("NetworkPolicy") ? countValues(resource.spec, 1) : 0;
  const unit = "fields and list entries";
  const tooLarge = check(policyValues, MAX_POLICY_VALUES, unit) ?? check(countValues(resource, 0), MAX_VALUES, unit);
  if (tooLarge) return [tooLarge];
  const issues = validateResource(resource, MAX_INVALID_FIELDS);
  const tooMany = issues[0]?.code === "too-many-issues" && check(Infinity, MAX_INVALID_FIELDS, "invalid fields");
  return tooMany ? [tooMany, ...issues] : issues;
}

/** Returns the error for a converted namespaced resource that is too large, if any. */
export function checkConverted(kind: DatastoreKind, resource: Resource): Issue | undefined {
  if (kind === "NetworkSet") return undefined;
  if (isCharged(kind))
    return check(chargeOf(kind, resource).sets.length, MAX_POLICY_SETS, "distinct selectors and lists");
  const endpoint = (kind === "WorkloadEndpoint" ? resource.spec : undefined) ?? {};
  const { ipNetworks, ports, allowSpoofedSourcePrefixes } = endpoint as WorkloadEndpointSpec;
  const addresses = (ipNetworks?.length ?? 0) + (allowSpoofedSourcePrefixes?.length ?? 0);
  const namedPorts = ports?.filter(({ name }) => name).length ?? 0;
  const { labelsToApply, selector } = (resource.spec ?? {}) as { labelsToApply?: object; selector?: object };
  return (
    check(Object.keys(labelsToApply ?? selector ?? resource.metadata.labels ?? {}).length, MAX_LABELS, "labels") ??
    check(addresses, MAX_POD_ADDRESSES, "addresses and source prefixes") ??
    check((ipNetworks?.length || 1) * namedPorts, MAX_POD_PORTS, "pairs of an address and a named port") ??
    check(jsonBytes(resource), MAX_CONVERTED_BYTES, "bytes of labels, addresses and ports")
  );
}

function countValues(value: unknown, depth: number): number {
  if (typeof value !== "object" || value === null || depth > MAX_RESOURCE_NESTING) return 1;
  let count = 1;
  if (Array.isArray(value)) for (const entry of value) count += countValues(entry, depth + 1);
  else for (const key in value) count += countValues((value as Record<string, unknown>)[key], depth + 1);
  return count;
}
