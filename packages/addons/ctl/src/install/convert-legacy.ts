import { FELIX_FIELDS, felixFieldValue } from "@bulrush/config";
import {
  CONVERTED_ANNOTATION,
  DatastoreError,
  type DatastoreWriter,
  findLegacyData,
  legacyDataError,
} from "@bulrush/datastore";
import { CALICO_V3, parseAsNumber, type Resource } from "@bulrush/model";

/** The field that replaces a setting. `parse` returns undefined for invalid text. */
type Conversion = readonly [setting: string, field: string, parse: (text: string) => unknown];

const BGP_LOG_LEVELS = ["Debug", "Info", "Warning", "Error", "Fatal"];

/** ClusterInformation is last, because it marks the conversion as complete. */
const CONVERSIONS: Readonly<Record<string, readonly Conversion[]>> = {
  FelixConfiguration: [...FELIX_FIELDS].map(([field, setting]) => [
    setting.name,
    field,
    (text) => felixFieldValue(setting, text),
  ]),
  BGPConfiguration: [
    ["AsNumber", "asNumber", parseAsNumber],
    ["NodeMeshEnabled", "nodeToNodeMeshEnabled", (text) => [true, false].find((each) => matches(`${each}`, text))],
    ["LogLevel", "logSeverityScreen", (text) => BGP_LOG_LEVELS.find((each) => matches(each, text)) ?? "Info"],
  ],
  ClusterInformation: [
    ["ClusterGUID", "clusterGUID", String],
    ["ClusterType", "clusterType", String],
    ["CalicoVersion", "calicoVersion", String],
  ],
};

/**
 * Copies the global settings of Calico before 3.0 into the resources named `default`, and yields lines of progress.
 * Fields that are already set are kept. An interrupted conversion can be run again, and a completed one is not repeated.
 *
 * @throws DatastoreError DATASTORE_LEGACY_DATA, before any write, if a value or the type of datastore cannot be converted.
 */
export async function* convertLegacyData(writer: DatastoreWriter, signal: AbortSignal): AsyncGenerator<string> {
  const legacy = await findLegacyData(writer, signal);
  if (legacy === undefined) return;
  if (writer.legacySettings === undefined) throw legacyDataError(legacy, writer);
  yield `Converting the settings of Calico ${legacy.version}`;
  const felix = new Map(await writer.legacySettings("felix", signal));
  const bgp = new Map(await writer.legacySettings("bgp", signal));
  const writes: { resource: Resource; revision: string | undefined }[] = [];
  for (const [kind, conversions] of Object.entries(CONVERSIONS)) {
    const stored = await writer.get({ apiVersion: CALICO_V3, kind, namespace: "", name: "default" }, signal);
    const existing = (stored?.resource.spec ?? {}) as object;
    const added = takeFields(kind === "BGPConfiguration" ? bgp : felix, conversions, kind, existing);
    const metadata = { ...stored?.resource.metadata, name: "default" };
    if (kind === "ClusterInformation")
      metadata.annotations = { ...metadata.annotations, [CONVERTED_ANNOTATION]: legacy.version };
    else if (Object.keys(added).length === 0) continue;
    const resource = { apiVersion: CALICO_V3, kind, metadata, spec: { ...existing, ...added } };
    writes.push({ resource, revision: stored?.revision });
  }
  for (const name of [...felix.keys(), ...bgp.keys()]) yield `Skipped ${JSON.stringify(name)}: no field replaces it`;
  for (const { resource, revision } of writes) {
    if (revision === undefined) await writer.create(resource, signal);
    else await writer.update(resource, revision, signal);
    yield `${resource.kind} default ${revision === undefined ? "created" : "configured"}`;
  }
}

/** Removes the settings of one kind from `settings`, and returns those that `existing` lacks as fields. */
function takeFields(
  settings: Map<string, string>,
  conversions: readonly Conversion[],
  kind: string,
  existing: object,
): object {
  const fields: Record<string, unknown> = {};
  for (const [name, text] of settings) {
    const conversion = conversions.find(([setting]) => matches(setting, name));
    if (conversion === undefined) continue;
    settings.delete(name);
    const [, field, parse] = conversion;
    if (field in existing || text.trim() === "") continue;
    fields[field] = parse(text.trim());
    if (fields[field] === undefined)
      throw new DatastoreError(
        `Cannot convert ${name}=${JSON.stringify(text)}. Correct the old setting, or set spec.${field} of ${kind} default`,
        { code: "DATASTORE_LEGACY_DATA" },
      );
  }
  return fields;
}

function matches(a: string, b: string): boolean {
  return a.toLowerCase() === b.toLowerCase();
}
