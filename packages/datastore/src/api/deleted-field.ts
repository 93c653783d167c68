import { isObject, type JsonObject, type Resource } from "@bulrush/model";

/** Accepted encodings of `spec.deleted` in a BlockAffinity. Other values are left for validation to report. */
const TRUE: readonly unknown[] = [true, "true"];
const FALSE: readonly unknown[] = [false, "false", "", undefined, null];

/** Encodes a BlockAffinity's `deleted` as true or absent, for `projectcalico.org/v3`. Other kinds are unchanged. */
export function withDeletedAsBoolean(resource: Resource): Resource {
  return withDeleted(resource, (flag) => (flag ? { deleted: true } : {}));
}

/**
 * Encodes a BlockAffinity's `deleted` as the string that `crd.projectcalico.org/v1` requires. Other kinds are
 * unchanged.
 */
export function withDeletedAsString(resource: Resource): Resource {
  return withDeleted(resource, (flag) => ({ deleted: String(flag) }));
}

function withDeleted(resource: Resource, write: (flag: boolean) => JsonObject): Resource {
  if (resource.kind !== "BlockAffinity" || !isObject(resource.spec)) return resource;
  const { deleted, ...spec } = resource.spec as JsonObject;
  const flag = TRUE.includes(deleted);
  return flag || FALSE.includes(deleted) ? { ...resource, spec: { ...spec, ...write(flag) } } : resource;
}
