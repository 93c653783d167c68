/**
 * Other tools also label and annotate a resource, so replacing its metadata with a manifest's would erase their keys.
 * This module keeps those keys, and records the ones that an unconfirmed change replaces, so that it can be reverted.
 */
import { readRollback, withRollback } from "@bulrush/convert";
import { policyKeyOf, type Resource } from "@bulrush/model";
import type { StoredResource } from "./writer.ts";

/** Lists the keys of the last applied manifest, such as `labels/team`, where the datastore does not track owners. */
export const APPLIED_ANNOTATION = "bulrush.io/applied-keys";
const APPLIED_KEY = `annotations/${APPLIED_ANNOTATION}`;

/** Keys that Bulrush sets itself. */
const RESERVED = /^\w+\/(?:bulrush\.io\/(?:status|confirm-by|previous-spec)|projectcalico\.org\/tier)$/;

type Metadata = Pick<Resource["metadata"], "labels" | "annotations">;

/** Returns labels and annotations as one map, with keys such as `labels/team`. */
export function flatten({ labels = {}, annotations = {} }: Metadata): Record<string, string> {
  const flattened: Record<string, string> = {};
  for (const [name, value] of Object.entries(labels)) flattened[`labels/${name}`] = value;
  for (const [name, value] of Object.entries(annotations)) flattened[`annotations/${name}`] = value;
  return flattened;
}

/** Sets the flattened keys in `changes`, and removes those whose value is not a string. */
export function patchMetadata<T extends Metadata>(metadata: T, changes: object): T {
  const merged = { ...flatten(metadata), ...changes };
  const kept = Object.entries(merged).filter(([, value]) => typeof value === "string");
  const { labels: _labels, annotations: _annotations, ...patched } = metadata as Record<string, object>;
  for (const field of ["labels", "annotations"]) {
    const prefix = `${field}/`;
    const prefixed = kept.filter(([key]) => key.startsWith(prefix));
    const entries = prefixed.map(([key, value]) => [key.slice(prefix.length), value]);
    if (entries.length > 0) patched[field] = Object.fromEntries(entries);
  }
  return patched as T;
}

/** Returns the changes for {@link patchMetadata} that undo what a pending change did to a policy's metadata. */
export function previousMetadata(resource: Resource): object {
  const changes = Object.entries(readRollback(resource)?.metadata ?? {});
  return Object.fromEntries(changes.filter(([key]) => !RESERVED.test(key)));
}

/**
 * Returns `manifest` with the stored metadata that no earlier manifest set. A manifest with a resource version is an
 * edited copy of the stored resource, so it is returned unchanged.
 */
export function withOthersMetadata(manifest: Resource, { resource, appliedKeys }: StoredResource): Resource {
  if (manifest.metadata.resourceVersion) return manifest;
  const applied = appliedKeys ?? resource.metadata.annotations?.[APPLIED_ANNOTATION]?.split(",");
  const isFromManifest = (key: string): boolean => {
    if (applied !== undefined) return applied.includes(key);
    // Policies select other resources by label, so a label of unknown origin must not outlive its removal from the file.
    return key.startsWith("labels/") && !policyKeyOf(resource);
  };
  const storedEntries = Object.entries(flatten(resource.metadata));
  const kept = storedEntries.filter(([key]) => !RESERVED.test(key) && !isFromManifest(key));
  const changes = {
    ...Object.fromEntries(kept),
    [APPLIED_KEY]: null,
    ...flatten(manifest.metadata),
  };
  const { resourceVersion: _version, labels: _labels, annotations: _annotations, ...otherFields } = resource.metadata;
  const metadata = patchMetadata({ ...otherFields, ...manifest.metadata }, changes);
  return { ...manifest, metadata };
}

/** Returns `manifest` with the annotations that let later writes tell what it set, and what it replaced. */
export function withRecords(manifest: Resource, stored: StoredResource | undefined, tracksOwners: boolean): Resource {
  const written = withAppliedKeys(manifest, tracksOwners);
  const rollback = readRollback(written);
  if (!stored || !rollback?.previous) return written;

  // The stored resource may itself be unconfirmed. A revert goes back to the last confirmed metadata.
  const confirmed = patchMetadata(stored.resource.metadata, previousMetadata(stored.resource));
  const before = flatten(confirmed);
  const after = flatten(withOthersMetadata(written, stored).metadata);
  const allKeys = Object.keys({ ...before, ...after });
  const changedKeys = allKeys.filter((key) => !RESERVED.test(key) && before[key] !== after[key]);
  if (changedKeys.length === 0) return written;
  changedKeys.sort();
  const metadata = Object.fromEntries(changedKeys.map((key) => [key, before[key] ?? null]));
  return withRollback(written, { ...rollback, metadata });
}

/** Sets {@link APPLIED_ANNOTATION}, or removes it if it is not needed. */
function withAppliedKeys(manifest: Resource, tracksOwners: boolean): Resource {
  const allKeys = Object.keys(flatten(manifest.metadata));
  const userKeys = allKeys.filter((key) => key !== APPLIED_KEY && !RESERVED.test(key));
  const isNeeded = !tracksOwners && userKeys.length > 0;
  const annotation = isNeeded ? userKeys.sort().join() : null;
  return { ...manifest, metadata: patchMetadata(manifest.metadata, { [APPLIED_KEY]: annotation }) };
}
