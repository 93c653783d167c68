import { resourceIdOf } from "@bulrush/convert";
import type { DatastoreWriter } from "@bulrush/datastore";
import { type KindInfo, lookupKind, type Resource } from "@bulrush/model";
import { isMissingKind } from "./missing-kind.ts";

/**
 * Lists all resources of the given kinds and adds a message to `readErrors` for each malformed object. With
 * `ignoreMissingKinds`, a kind that the datastore does not support is treated as empty.
 */
export async function listResources(
  writer: DatastoreWriter,
  types: readonly KindInfo[],
  namespace: string | undefined,
  signal: AbortSignal,
  ignoreMissingKinds: boolean,
  readErrors: Set<string>,
): Promise<readonly Resource[]> {
  const found = new Map<string, Resource>();
  for (const { apiVersion, kind, namespaced } of types) {
    const request = {
      apiVersion,
      kind,
      ...(namespaced && namespace !== undefined && { namespace }),
      onMalformed: (message: string) => void readErrors.add(message),
    };
    try {
      for await (const page of writer.list(request, signal))
        for (const { resource } of page) found.set(storedIdentity(resource, writer), resource);
    } catch (error) {
      if (!ignoreMissingKinds || !isMissingKind(error)) throw error;
    }
  }
  return [...found.values()];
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
