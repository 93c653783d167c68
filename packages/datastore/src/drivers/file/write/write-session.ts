import { promises as fs } from "node:fs";
import { join } from "node:path";
import { assert, decodeText, ignoreMissing } from "@bulrush/base";
import { formatYaml } from "@bulrush/kube/yaml";
import {
  builtInResources,
  formatProblem,
  readRollback,
  type ResourceId,
  resourceIdOf,
  type ResourceType,
} from "@bulrush/convert";
import { objectName, type Resource } from "@bulrush/model";
import { compareStored, type StoredListRequest, type StoredResource } from "../../../api/writer.ts";
import { stampOf } from "../../../manifest/list-files.ts";
import { writeAtomically } from "./atomic-write.ts";
import type { DirectoryIndex } from "./directory-index.ts";
import { hasOneObject, withDocumentReplaced } from "./file-contents.ts";
import type { FileLock } from "./file-lock.ts";
import { newFilePath } from "./new-file-path.ts";
import {
  asWriteError,
  builtInStored,
  checkKind,
  checkRevision,
  errorFor,
  storedOf,
  prepareForWrite,
} from "./stored.ts";

const BUILT_IN_KINDS: ReadonlySet<string> = new Set(["Tier", "Profile", "ClusterInformation", "Namespace"]);

/** Runs writer operations, one at a time, against an up-to-date directory index. Writes need the directory's lock. */
export class WriteSession {
  readonly #index: DirectoryIndex;
  readonly #lock: FileLock | undefined;

  constructor(index: DirectoryIndex, lock: FileLock | undefined) {
    this.#index = index;
    this.#lock = lock;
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

  async create(resource: Resource): Promise<StoredResource> {
    const id = resourceIdOf(resource);
    checkKind(id);
    const location = this.#index.find(id);
    if (location !== undefined)
      throw errorFor(id, "DATASTORE_ALREADY_EXISTS", `${objectName(id)} already exists in "${location.path}"`);
    const { maxFiles } = this.#index.limits;
    if (this.#index.fileCount >= maxFiles)
      throw errorFor(id, "DATASTORE_INVALID", `The directory is at its limit of ${maxFiles} files`);
    for (let attempt = 1; ; attempt++) {
      const path = newFilePath(id, attempt);
      if ((await this.#stampAt(path)) !== undefined) continue;
      return this.#put(id, path, formatYaml(prepareForWrite(resource, undefined)));
    }
  }

  async update(resource: Resource, revision: string): Promise<StoredResource> {
    const id = resourceIdOf(resource);
    const existing = this.get(id);
    if (existing === undefined) throw errorFor(id, "DATASTORE_NOT_FOUND", `${objectName(id)} does not exist`);
    checkRevision(id, existing, revision);
    if (existing.source === undefined) return this.create(resource);
    const { file } = existing.source;
    const before = await this.#read(file);
    // Agents record tunnel addresses and WireGuard keys in their Node, wherever the user has defined it. A change
    // with a deadline has no safe alternative in an editor.
    const mayReplace = id.kind === "Node" || [resource, existing.resource].some(readRollback) || hasOneObject(before);
    const text = mayReplace ? withDocumentReplaced(before, prepareForWrite(resource, existing.resource)) : undefined;
    if (text === undefined) throw sharedFileError(id, file);
    return this.#put(id, file, text);
  }

  async remove(id: ResourceId, revision: string | undefined): Promise<void> {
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
    const duplicate = this.#index.duplicateOf(id);
    if (duplicate !== undefined)
      throw errorFor(
        id,
        "DATASTORE_NOT_SUPPORTED",
        `Cannot delete ${objectName(id)}: "${duplicate}" defines it too. Remove that definition first`,
      );
    if (!hasOneObject(await this.#read(location.path))) throw sharedFileError(id, location.path);
    await this.#write(id, location.path, undefined);
  }

  #read(path: string): Promise<string> {
    return fs.readFile(join(this.#index.directory, path)).then(decodeText);
  }

  async #stampAt(path: string): Promise<string | undefined> {
    const stat = await fs.stat(join(this.#index.directory, path), { bigint: true }).catch(ignoreMissing);
    return stat && stampOf(stat);
  }

  async #put(id: ResourceId, path: string, text: string): Promise<StoredResource> {
    const { maxFileBytes } = this.#index.limits;
    if (Buffer.byteLength(text) > maxFileBytes)
      throw errorFor(id, "DATASTORE_INVALID", `Cannot write "${path}": the file would exceed ${maxFileBytes} bytes`);
    await this.#write(id, path, text);
    const stored = this.get(id);
    assert(stored !== undefined, "A written resource must be in the index");
    return stored;
  }

  /** Writes or deletes a file. Editors and git ignore the lock, so a file that changed since indexing is a conflict. */
  async #write(id: ResourceId, path: string, text: string | undefined): Promise<void> {
    await writeAtomically(join(this.#index.directory, path), text, async () => {
      if (!(await this.#lock?.isHeld()))
        throw errorFor(id, "DATASTORE_CONFLICT", "Lost the lock on the datastore directory to another writer");
      if ((await this.#stampAt(path)) !== this.#index.stampOf(path))
        throw errorFor(id, "DATASTORE_CONFLICT", `"${path}" was modified by another process; retry the operation`);
    }).catch((error: unknown) => {
      throw asWriteError(path, error);
    });
    this.#index.setText(path, text, await this.#stampAt(path));
  }

  #builtIn({ apiVersion, kind }: ResourceType): readonly StoredResource[] {
    if (!BUILT_IN_KINDS.has(kind)) return [];
    const present = [...this.#index.entries()].map(({ resource }) => resource);
    return builtInResources(present)
      .filter((resource) => resource.apiVersion === apiVersion && resource.kind === kind)
      .map(builtInStored);
  }
}

function sharedFileError(id: ResourceId, file: string): Error {
  const message = `Cannot change ${objectName(id)}: "${file}" also contains other objects. Edit that file, or move the resource to a file of its own`;
  return errorFor(id, "DATASTORE_NOT_SUPPORTED", message);
}
