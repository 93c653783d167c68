import type { DatastoreWriter } from "../api/writer.ts";
import { datastoreCodeOf, DatastoreError } from "../api/errors.ts";
import { CLUSTER_INFORMATION_ID, specOfClusterInformation } from "./cluster-information.ts";

/** The annotation of ClusterInformation that marks a completed conversion. Its value is the old Calico version. */
export const CONVERTED_ANNOTATION = "bulrush.io/converted-from";

/** Describes data written by Calico before 3.0, which Bulrush cannot sync. */
export interface LegacyData {
  /** The Calico version recorded in the datastore. */
  readonly version: string;
  /** The source of the version: `ClusterInformation default` or `v1 GlobalConfig CalicoVersion`. */
  readonly where: string;
}

/**
 * Detects data written by Calico before 3.0, whose policies a v3 client would not see. Performs only reads, and treats
 * forbidden resources as absent.
 *
 * @returns Undefined for v3 data, converted data or an empty datastore.
 * @throws DatastoreError DATASTORE_MALFORMED if the version cannot be parsed, or if v1 data has version 3 or later.
 */
export async function findLegacyData(writer: DatastoreWriter, signal: AbortSignal): Promise<LegacyData | undefined> {
  // Skip the file datastore. Its driver already reports v1 manifests, and `calicoVersion` in a manifest can be any
  // text.
  if (writer.type === "file") return undefined;
  const ifAllowed = <T>(read: Promise<T>): Promise<T | undefined> =>
    read.catch((error: unknown) => {
      const code = datastoreCodeOf(error);
      if (code !== "DATASTORE_UNAUTHORIZED" && code !== "DATASTORE_NOT_FOUND") throw error;
      return undefined;
    });
  const information = await ifAllowed(writer.get(CLUSTER_INFORMATION_ID, signal));
  if (information?.resource.metadata.annotations?.[CONVERTED_ANNOTATION] !== undefined) return undefined;
  const version = specOfClusterInformation(information?.resource).calicoVersion ?? "";
  if (version !== "") {
    const where = "ClusterInformation default";
    return majorOf(version, where) >= 3 ? undefined : { version, where };
  }
  const legacy = await ifAllowed(writer.legacyVersion?.(signal) ?? Promise.resolve(undefined));
  if (legacy === undefined) return undefined;
  const where = "v1 GlobalConfig CalicoVersion";
  if (majorOf(legacy, where) < 3) return { version: legacy, where };
  throw malformed(`${where} is "${legacy}", but the version of v1 data must be older than 3.0`);
}

function majorOf(version: string, where: string): number {
  const major = /^v?(\d+)(?:\.|$)/.exec(version)?.[1];
  if (major === undefined) throw malformed(`${where} has an invalid Calico version "${version}"`);
  return Number(major);
}

function malformed(message: string): DatastoreError {
  return new DatastoreError(message, { code: "DATASTORE_MALFORMED", op: "Check for v1 data" });
}

/** Returns the error that tells the operator how to convert legacy data. */
export function legacyDataError({ version, where }: LegacyData, writer: Pick<DatastoreWriter, "type">): DatastoreError {
  const message = `The datastore contains unsupported v1 data from Calico ${version} (${where}) and was not modified`;
  const remedy = writer.type === "kubernetes" ? '"bulrushctl initialize"' : "Calico's upgrade from 2.6 to 3.x";
  return new DatastoreError(`${message}; convert it with ${remedy}`, {
    code: "DATASTORE_LEGACY_DATA",
    op: "Open the datastore",
    data: { version, where },
  });
}
