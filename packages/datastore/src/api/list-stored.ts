import { resourceIdOf } from "@bulrush/convert";
import { type KindInfo, KINDS, lookupKind, policyKeyOf, type PolicyKind, type Resource } from "@bulrush/model";
import { datastoreCodeOf } from "./errors.ts";
import type { DatastoreWriter, StoredResource } from "./writer.ts";

/**
 * Lists all resources of the given kinds and adds a message to `readErrors` for each malformed object. With
 * `ignoreMissingKinds`, a kind that the datastore does not support is treated as empty.
 */
export async function listStored(
  writer: DatastoreWriter,
  types: readonly KindInfo[],
  namespace: string | undefined,
  signal: AbortSignal,
  ignoreMissingKinds: boolean,
  readErrors: Set<string>,
): Promise<readonly StoredResource[]> {
  const found = new Map<string, StoredResource>();
  for (const { apiVersion, kind, namespaced } of types) {
    const request = {
      apiVersion,
      kind,
      ...(namespaced && namespace !== undefined && { namespace }),
      onMalformed: (message: string) => void readErrors.add(message),
    };
    try {
      for await (const page of writer.list(request, signal))
        for (const stored of page) found.set(storedIdentity(stored.resource, writer), stored);
    } catch (error) {
      const isMissing = ["DATASTORE_NOT_SUPPORTED", "DATASTORE_NOT_FOUND"].includes(datastoreCodeOf(error));
      if (!ignoreMissingKinds || !isMissing) throw error;
    }
  }
  return [...found.values()];
}

/**
 * Lists the policies of every kind that `includeKind` accepts, or only those of `namespace`. Unsupported kinds are
 * treated as empty.
 */
export function listStoredPolicies(
  writer: DatastoreWriter,
  signal: AbortSignal,
  includeKind: (kind: PolicyKind) => boolean = () => true,
  namespace?: string,
): Promise<readonly StoredResource[]> {
  const types = KINDS.filter(({ apiVersion, kind, namespaced }) => {
    const key = policyKeyOf({ apiVersion, kind, metadata: { name: "any" } });
    return key !== undefined && includeKind(key.kind) && (namespaced || namespace === undefined);
  });
  return listStored(writer, types, namespace, signal, true, new Set());
}

/**
 * Identifies the stored object behind a resource, so that no object is printed twice. IPAMConfig has two kind names,
 * and the Kubernetes datastore presents each Node as a Calico Node too.
 */
function storedIdentity(resource: Resource, { type }: DatastoreWriter): string {
  const id = resourceIdOf(resource);
  const listedAs = lookupKind(id.apiVersion, id.kind)?.listedAs;
  const hasTwoForms = listedAs === "IPAMConfig" || (listedAs === "Node" && type === "kubernetes");
  return JSON.stringify(hasTwoForms ? [listedAs, id.name] : id);
}
