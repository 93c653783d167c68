import { type ResourceId, resourceIdOf } from "@bulrush/convert";
import { objectName, type Resource } from "@bulrush/model";
import type { DatastoreWriter, StoredResource } from "../api/writer.ts";
import { DatastoreError, type DatastoreErrorCode } from "../api/errors.ts";

export interface MemoryWriterOptions {
  readonly type: DatastoreWriter["type"];
  /** Maps a call such as "create Tier default" to the error code that it fails with, once. */
  readonly fails?: Readonly<Record<string, DatastoreErrorCode>>;
  /** Called just before each injected failure is thrown. */
  readonly onFailure?: (writer: MemoryWriter) => void;
}

/** An in-memory DatastoreWriter for tests that records its write calls. */
export interface MemoryWriter extends DatastoreWriter {
  /** The write calls in order, such as "create Tier default". */
  readonly calls: string[];
  put(resource: Resource): StoredResource;
  /** Returns the first resource with this kind and name, in any namespace. */
  find(kind: string, name: string): Resource | undefined;
}

export function memoryWriter({ type, fails = {}, onFailure }: MemoryWriterOptions): MemoryWriter {
  const stored = new Map<string, StoredResource>();
  const pending = new Map(Object.entries(fails));
  const calls: string[] = [];
  let revision = 0;
  const keyOf = ({ apiVersion, kind, namespace, name }: ResourceId): string =>
    `${apiVersion} ${kind} ${namespace}/${name}`;
  const call = async (verb: string, id: ResourceId): Promise<void> => {
    const text = `${verb} ${objectName(id)}`;
    calls.push(text);
    const code = pending.get(text);
    pending.delete(text);
    if (code !== undefined) {
      onFailure?.(writer);
      throw new DatastoreError(`${text} fails`, { code });
    }
    await Promise.resolve();
  };
  // There is no await between the revision check and the write, so concurrent writers conflict as on a real server.
  const checkRevision = (existing: StoredResource | undefined, expectedRevision: string | undefined): void => {
    if (existing === undefined) throw new DatastoreError("Resource does not exist", { code: "DATASTORE_NOT_FOUND" });
    if (expectedRevision !== undefined && expectedRevision !== existing.revision)
      throw new DatastoreError("Revision is stale", { code: "DATASTORE_CONFLICT" });
  };
  const writer: MemoryWriter = {
    type,
    calls,
    put(resource) {
      const resourceVersion = String(++revision);
      const metadata = { ...resource.metadata, resourceVersion };
      const entry = { resource: { ...resource, metadata }, revision: resourceVersion };
      stored.set(keyOf(resourceIdOf(resource)), entry);
      return entry;
    },
    find: (kind, name) =>
      [...stored.values()].find(({ resource }) => resource.kind === kind && resource.metadata.name === name)?.resource,
    get: (id) => Promise.resolve(stored.get(keyOf(id))),
    async *list({ apiVersion, kind, namespace }) {
      await Promise.resolve();
      yield [...stored.values()].filter(({ resource }) => {
        const id = resourceIdOf(resource);
        return id.apiVersion === apiVersion && id.kind === kind && (namespace ?? id.namespace) === id.namespace;
      });
    },
    async create(resource) {
      const id = resourceIdOf(resource);
      await call("create", id);
      if (stored.has(keyOf(id)))
        throw new DatastoreError("Resource already exists", { code: "DATASTORE_ALREADY_EXISTS" });
      return writer.put(resource);
    },
    async update(resource, expectedRevision) {
      const id = resourceIdOf(resource);
      await call("update", id);
      checkRevision(stored.get(keyOf(id)), expectedRevision);
      return writer.put(resource);
    },
    async delete(id, expectedRevision) {
      await call("delete", id);
      checkRevision(stored.get(keyOf(id)), expectedRevision);
      stored.delete(keyOf(id));
    },
    close: () => Promise.resolve(),
  };
  return writer;
}
