/** Restores a policy's previous spec without taking its fields away from the tool that manages it. */
import { withPreviousSpec, withRollback } from "@bulrush/convert";
import type { KubeRequest, KubeTransport } from "@bulrush/kube";
import type { Resource } from "@bulrush/model";
import { patchMetadata, previousMetadata } from "../../../api/merge-metadata.ts";
import { METADATA_ANNOTATION } from "../../../api/original-name.ts";
import { parseMetadataAnnotation } from "../../../manifest/crd-codec.ts";
import { FIELD_MANAGER, type Managed, type Owner, union } from "./field-owners.ts";

const RESTORER = "bulrush-restore";

/**
 * Restores `object`, which is as the API server returned it, and then removes its deadline. Each write has
 * a resourceVersion as its precondition.
 *
 * The API server gives the fields that a write changes to the writer, so only a second write can pass them on. The
 * deadline stays until then, so that an interrupted restore is found and repeated.
 */
export async function restoreObject(transport: KubeTransport, request: KubeRequest, object: Resource): Promise<void> {
  const put = (body: object): Promise<unknown> =>
    transport.fetch({ ...request, method: "PUT", query: { fieldManager: RESTORER }, body: JSON.stringify(body) });
  const written = (await put(withPreviousVersion(object))) as Managed;
  const managedFields = handOver(written.metadata.managedFields ?? []);
  await put({ ...written, metadata: { ...withRollback(written, undefined).metadata, managedFields } });
}

/** Returns a stored Kubernetes object with the spec, labels and annotations that its change replaced. It keeps its deadline. */
export function withPreviousVersion(object: Resource): Resource {
  const [restored, changes] = [withPreviousSpec(object), previousMetadata(object)];
  if (Object.keys(changes).length === 0) return restored;
  const text = object.metadata.annotations?.[METADATA_ANNOTATION];
  const nested = text && JSON.stringify(patchMetadata(parseMetadataAnnotation(text), changes));
  const metadata = patchMetadata(restored.metadata, { ...changes, [`annotations/${METADATA_ANNOTATION}`]: nested });
  return { ...restored, metadata };
}

/**
 * Takes the spec's fields from the restore and from the reverted change, so that they cause no conflict. If the policy
 * has one evident owner, that gets the restored fields, so that its next apply also removes those that it omits.
 * Otherwise they have no owner: a tool that applies only part of an object would delete them.
 */
function handOver(entries: readonly Owner[]): Owner[] {
  const hasSpec = ({ fieldsV1 }: Owner): boolean => fieldsV1?.["f:spec"] !== undefined;
  const isOwn = ({ manager }: Owner): boolean => manager === RESTORER || manager === FIELD_MANAGER;
  const isTrial = (entry: Owner): boolean =>
    isOwn(entry) || /"f:bulrush\.io\/(?:confirm-by|previous-spec)"/.test(JSON.stringify(entry.fieldsV1 ?? {}));
  const tools = entries.filter((it) => !it.subresource && !isOwn(it) && !/^kubectl-(?:edit|patch)$/.test(it.manager));
  const owners = tools.filter((it) => it.operation === "Apply" || (hasSpec(it) && !isTrial(it)));
  const heir = owners.length === 1 ? owners.find((it) => hasSpec(it) || isTrial(it)) : undefined;
  // Labels go to the heir too: it could not change one that it shares with Bulrush.
  const inherited = entries.filter(isOwn).reduce((all, it) => union(all, it.fieldsV1), {});
  return entries.flatMap((entry) => {
    if (entry === heir) return { ...entry, fieldsV1: union(entry.fieldsV1, inherited) };
    if (heir && isOwn(entry)) return [];
    return isTrial(entry) ? { ...entry, fieldsV1: { ...entry.fieldsV1, "f:spec": undefined } } : entry;
  });
}
