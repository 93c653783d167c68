import { compareStrings } from "@bulrush/base";
import { formatYaml } from "@bulrush/kube/yaml";
import { builtInResources, formatProblem, type ResourceId, resourceIdOf, type ResourceType } from "@bulrush/convert";
import { objectName, type Resource } from "@bulrush/model";
import type { StoredListRequest, StoredResource } from "../../../api/writer.ts";
import type { DirectoryIndex } from "./directory-index.ts";
import { removeFromManifest, replaceInManifest } from "./edit-manifest.ts";
import { newFilePath } from "./new-file-path.ts";
import { concurrentEditError, type PendingFiles } from "./pending-files.ts";
import { builtInStored, checkKind, checkRevision, errorFor, storedOf, prepareForWrite } from "./stored.ts";

const BUILT_IN_KINDS: ReadonlySet<string> = new Set(["Tier", "Profile", "ClusterInformation", "Namespace"]);

export interface WriteSessionOptions {
  readonly index: DirectoryIndex;
  readonly pending: PendingFiles;
  readonly maxFiles: number;
}

/**
 * Runs writer operations against an up-to-date directory index. A write updates the index and the pending files, and
 * returns the path of the affected file. It takes effect on disk when that file is flushed.
 */
export class WriteSession {
  readonly #index: DirectoryIndex;
  readonly #pending: PendingFiles;
  readonly #maxFiles: number;

  constructor({ index, pending, maxFiles }: WriteSessionOptions) {
    this.#index = index;
    this.#pending = pending;
    this.#maxFiles = maxFiles;
  }

  /** @throws DatastoreError DATASTORE_MALFORMED if the resource exists but cannot be parsed. */
  get(id: ResourceId): StoredResource | undefined {
    checkKind(id);
    const location = this.#index.find(id);
    if (location === undefined)
      return this.#builtIn(id).find(({ resource }) => resourceIdOf(resource).name === id.name);
    if (location.entry !== undefined) return storedOf(location.entry);
    const message = `${formatProblem(location.problem)}; fix or delete the resource first`;
    throw errorFor(id, "DATASTORE_MALFORMED", message);
  }

  list(request: StoredListRequest): readonly StoredResource[] {
    checkKind(request);
    const { onMalformed } = request;
    if (onMalformed !== undefined)
      for (const problem of this.#index.parseErrors(request)) onMalformed(formatProblem(problem));
    const stored = [...this.#index.entries()]
      .filter(({ resource }) => {
        const { apiVersion, kind, namespace } = resourceIdOf(resource);
        const matchesNamespace = request.namespace === undefined || request.namespace === namespace;
        return apiVersion === request.apiVersion && kind === request.kind && matchesNamespace;
      })
      .map(storedOf);
    return [...stored, ...this.#builtIn(request)].sort(compareStored);
  }

  async create(resource: Resource): Promise<string> {
    const id = resourceIdOf(resource);
    checkKind(id);
    const location = this.#index.find(id);
    if (location !== undefined)
      throw errorFor(id, "DATASTORE_ALREADY_EXISTS", `${objectName(id)} already exists in "${location.path}"`);
    if (this.#index.fileCount >= this.#maxFiles)
      throw errorFor(id, "DATASTORE_INVALID", `The directory is at its limit of ${this.#maxFiles} files`);
    for (let attempt = 1; ; attempt++) {
      const path = newFilePath(id, attempt);
      if ((await this.#pending.read(path)) !== undefined) continue;
      return this.#put(path, formatYaml(prepareForWrite(resource, undefined)));
    }
  }

  async update(resource: Resource, revision: string): Promise<string> {
    const id = resourceIdOf(resource);
    const existing = this.get(id);
    if (existing === undefined) throw errorFor(id, "DATASTORE_NOT_FOUND", `${objectName(id)} does not exist`);
    checkRevision(id, existing, revision);
    if (existing.source === undefined) return this.create(resource);
    const { file } = existing.source;
    const text = await this.#readText(file);
    return this.#put(file, replaceInManifest(text, id, prepareForWrite(resource, existing.resource), file));
  }

  async remove(id: ResourceId, revision: string | undefined): Promise<string> {
    checkKind(id);
    const location = this.#index.find(id);
    if (location === undefined) {
      const isBuiltIn = this.get(id) !== undefined;
      throw errorFor(id, "DATASTORE_NOT_FOUND", `${objectName(id)} ${isBuiltIn ? "is built in" : "does not exist"}`);
    }
    if (revision !== undefined) {
      const existing = this.get(id);
      if (existing !== undefined) checkRevision(id, existing, revision);
    }
    const text = await this.#readText(location.path);
    return this.#put(location.path, removeFromManifest(text, id, location.path));
  }

  /**
   * Returns a file's text. Fails with a conflict if the file changed after indexing, which would invalidate the
   * revision check.
   */
  async #readText(path: string): Promise<string> {
    const text = await this.#pending.read(path);
    if (text !== undefined && this.#pending.stampOf(path) === this.#index.stampOf(path)) return text;
    throw concurrentEditError(path);
  }

  async #put(path: string, text: string | undefined): Promise<string> {
    await this.#pending.set(path, text);
    this.#index.setText(path, text, this.#pending.stampOf(path));
    return path;
  }

  #builtIn({ apiVersion, kind }: ResourceType): readonly StoredResource[] {
    if (!BUILT_IN_KINDS.has(kind)) return [];
    const present = [...this.#index.entries()].map(({ resource }) => resource);
    return builtInResources(present)
      .filter((resource) => resource.apiVersion === apiVersion && resource.kind === kind)
      .map(builtInStored);
  }
}

function compareStored({ resource: a }: StoredResource, { resource: b }: StoredResource): number {
  return (
    compareStrings(a.metadata.namespace ?? "", b.metadata.namespace ?? "") ||
    compareStrings(a.metadata.name, b.metadata.name)
  );
}
