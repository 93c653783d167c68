/** Restores a policy's previous spec without taking its fields away from the tool that manages it. */
import { withPreviousSpec } from "@bulrush/convert";
import type { KubeRequest, KubeTransport } from "@bulrush/kube";
import type { Resource } from "@bulrush/model";
import { patchMetadata, previousMetadata } from "../../../api/merge-metadata.ts";
import { METADATA_ANNOTATION } from "../../../api/original-name.ts";
import { parseMetadataAnnotation } from "../../../manifest/crd-codec.ts";
import type { Managed } from "./field-owners.ts";
import { asRestored, RESTORER } from "./hand-back.ts";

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
  await put(asRestored(written, object));
}

/** Returns a stored Kubernetes object with the spec, labels and annotations that its change replaced. It keeps its deadline. */
export function withPreviousVersion(object: Resource): Resource {
  const restored = withPreviousSpec(object);
  const changes = previousMetadata(object);
  if (Object.keys(changes).length === 0) return restored;
  const text = object.metadata.annotations?.[METADATA_ANNOTATION];
  const nested = text && JSON.stringify(patchMetadata(parseMetadataAnnotation(text), changes));
  const metadata = patchMetadata(restored.metadata, { ...changes, [`annotations/${METADATA_ANNOTATION}`]: nested });
  return { ...restored, metadata };
}
