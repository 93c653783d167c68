/** Keeps the labels and annotations of other writers, and records those that an unconfirmed change replaces. */
import { readRollback, withRollback } from "@bulrush/convert";
import { policyKeyOf, type Resource } from "@bulrush/model";
import type { StoredResource } from "./writer.ts";

/** Lists the keys of the last applied manifest, such as `labels/team`, where the datastore does not track owners. */
export const APPLIED_ANNOTATION = "bulrush.io/applied-keys";

/** Keys that Bulrush sets itself. */
const RESERVED = /^\w+\/(?:bulrush\.io\/(?:status|confirm-by|previous-spec)|projectcalico\.org\/tier)$/;

type Metadata = Pick<Resource["metadata"], "labels" | "annotations">;

/** Returns labels and annotations as one map, with keys such as `labels/team`. */
export function flatten({ labels = {}, annotations = {} }: Metadata): Record<string, string> {
  const entries = Object.entries({ labels, annotations });
  return Object.fromEntries(entries.flatMap(([map, it]) => Object.entries(it).map(([k, v]) => [`${map}/${k}`, v])));
}

/** Sets the flattened keys in `changes`, and removes those whose value is not a string. */
export function patchMetadata<T extends Metadata>(metadata: T, changes: object): T {
  const entries = Object.entries({ ...flatten(metadata), ...changes }).filter(([, it]) => typeof it === "string");
  const { labels: _, annotations: __, ...patched } = metadata as Record<string, object>;
  for (const map of ["labels", "annotations"]) {
    const own = entries.flatMap(([key, it]) => (key.startsWith(`${map}/`) ? [[key.slice(map.length + 1), it]] : []));
    if (own.length > 0) patched[map] = Object.fromEntries(own);
  }
  return patched as T;
}

/** Returns the changes for {@link patchMetadata} that undo what a pending change did to a policy's metadata. */
export function previousMetadata(resource: Resource): object {
  const changes = Object.entries(readRollback(resource)?.metadata ?? {});
  return Object.fromEntries(changes.filter(([key]) => !RESERVED.test(key)));
}

/** Returns `manifest` with the stored metadata that no earlier manifest set. A copy of the stored resource is complete. */
export function withOthersMetadata(manifest: Resource, { resource, appliedKeys }: StoredResource): Resource {
  if (manifest.metadata.resourceVersion) return manifest;
  const applied = appliedKeys ?? resource.metadata.annotations?.[APPLIED_ANNOTATION]?.split(",");
  // Policies select other resources by label, so a label of unknown origin must not outlive its removal from the file.
  const isOwn = (key: string) => applied?.includes(key) ?? (key.startsWith("labels/") && !policyKeyOf(resource));
  const kept = Object.entries(flatten(resource.metadata)).filter(([key]) => !RESERVED.test(key) && !isOwn(key));
  const changes = {
    ...Object.fromEntries(kept),
    [`annotations/${APPLIED_ANNOTATION}`]: null,
    ...flatten(manifest.metadata),
  };
  const { resourceVersion: _, labels: __, annotations: ___, ...rest } = resource.metadata;
  return { ...manifest, metadata: patchMetadata({ ...rest, ...manifest.metadata }, changes) };
}

/** Returns `manifest` with the annotations that let later writes tell what it set, and what it replaced. */
export function withRecords(manifest: Resource, stored: StoredResource | undefined, tracksOwners: boolean): Resource {
  const record = `annotations/${APPLIED_ANNOTATION}`;
  const keys = Object.keys(flatten(manifest.metadata)).filter((key) => key !== record && !RESERVED.test(key));
  const applied = !tracksOwners && keys.length > 0 && keys.sort().join();
  const written = { ...manifest, metadata: patchMetadata(manifest.metadata, { [record]: applied }) };
  const rollback = readRollback(written);
  if (!stored || !rollback?.previous) return written;
  const before = flatten(patchMetadata(stored.resource.metadata, previousMetadata(stored.resource)));
  const after = flatten(withOthersMetadata(written, stored).metadata);
  const changed = Object.keys({ ...before, ...after }).filter((it) => !RESERVED.test(it) && before[it] !== after[it]);
  const metadata = Object.fromEntries(changed.sort().map((key) => [key, before[key] ?? null]));
  return changed.length > 0 ? withRollback(written, { ...rollback, metadata }) : written;
}
