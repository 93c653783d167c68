/**
 * A datastore can have an `autoCreate` that nothing has acted on, as when Calico's controller did not run. If host
 * endpoints then appeared, a global policy that selects `all()` could cut off every node. Initialization sees the
 * datastore before Bulrush enforces it, so it decides once whether `autoCreate` is safe to honor, and records that where
 * no deployment tool overwrites it.
 */
import type { ResourceId } from "@bulrush/convert";
import {
  AUTO_HOST_ENDPOINTS_ANNOTATION,
  CALICO_V3,
  CREATED_BY_LABEL,
  hostEndpointSettingsOf,
  type Resource,
} from "@bulrush/model";
import { datastoreCodeOf } from "../api/errors.ts";
import type { DatastoreWriter } from "../api/writer.ts";

const CONFIGURATION_ID: ResourceId = {
  apiVersion: CALICO_V3,
  kind: "KubeControllersConfiguration",
  namespace: "",
  name: "default",
};

/** Returns a ClusterInformation that records whether to honor `autoCreate`. */
export function withAutoCreateRecord(information: Resource, isHonored: boolean): Resource {
  const { metadata } = information;
  const annotations = { ...metadata.annotations, [AUTO_HOST_ENDPOINTS_ANNOTATION]: isHonored ? "Enabled" : "Disabled" };
  return { ...information, metadata: { ...metadata, annotations } };
}

/**
 * Returns whether a datastore has no ignored `autoCreate`: the field is off, or Calico's
 * controller has acted on it.
 *
 * @throws DatastoreError if the datastore cannot be read.
 */
export async function isAutoCreateSafe(writer: DatastoreWriter, signal: AbortSignal): Promise<boolean> {
  const configuration = await writer.get(CONFIGURATION_ID, signal).catch((error: unknown) => {
    if (datastoreCodeOf(error) !== "DATASTORE_NOT_FOUND") throw error;
  });
  if (hostEndpointSettingsOf(configuration?.resource) === undefined) return true;
  for await (const page of writer.list({ apiVersion: CALICO_V3, kind: "HostEndpoint" }, signal))
    if (page.some(({ resource }) => resource.metadata.labels?.[CREATED_BY_LABEL.name] === CREATED_BY_LABEL.value))
      return true;
  return false;
}
