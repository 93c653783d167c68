import { datastoreCodeOf, type DatastoreWriter, findLegacyData } from "@bulrush/datastore";
import { messageOf } from "@bulrush/base";

/** Returns the output of `migrate --from-v1`: whether v1 data was found, and which tools can convert it. */
export async function legacyNote(writer: DatastoreWriter, signal: AbortSignal): Promise<string> {
  return [
    await describeLegacyData(writer, signal),
    "bulrushctl does not convert v1 data (from Calico before version 3).",
    "To convert it:",
    "  - Datastore: follow Calico's upgrade from 2.6 to 3.x (calico-upgrade for etcd; calico/node or Typha 3.x for Kubernetes). Bulrush reads the resulting v3 datastore directly.",
    "  - Manifests (apiVersion: v1, kind: policy): run calicoctl convert -f OLD -o yaml, then bulrushctl apply -f NEW.",
    "Until the datastore is converted, Typha reports not ready with the code DATASTORE_LEGACY_DATA.",
  ].join("\n");
}

async function describeLegacyData(writer: DatastoreWriter, signal: AbortSignal): Promise<string> {
  try {
    const legacy = await findLegacyData(writer, signal);
    if (legacy !== undefined) return `The datastore holds v1 data of Calico ${legacy.version} (${legacy.where}).`;
    return `The ${writer.type} datastore holds no v1 data with a version marker.`;
  } catch (error) {
    return `Failed to check the ${writer.type} datastore for v1 data: ${messageOf(error)} (${datastoreCodeOf(error)}).`;
  }
}
