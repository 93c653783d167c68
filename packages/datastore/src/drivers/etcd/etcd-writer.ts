import { randomUUID } from "node:crypto";
import { type Clock, pushAll } from "@bulrush/base";
import { type ResourceId, resourceIdOf, type ResourceType } from "@bulrush/convert";
import { CALICO_V3, type DatastoreKind, lookupKind, objectName, type Resource } from "@bulrush/model";
import type { DatastoreContext } from "../../api/context.ts";
import { hasOriginalName } from "../../api/original-name.ts";
import { withWriteDefaults } from "../../api/write-defaults.ts";
import { compareStored, type DatastoreWriter, type StoredListRequest, type StoredResource } from "../../api/writer.ts";
import { DatastoreError, type DatastoreErrorCode } from "../../api/errors.ts";
import { EtcdClient } from "./client/etcd-client.ts";
import {
  type EtcdCompare,
  COMPARE_EQUAL,
  COMPARE_GREATER,
  type EtcdKeyValue,
  type RequestOp,
  TARGET_MOD,
  TARGET_VERSION,
} from "./client/messages.ts";
import { RANGE, TXN } from "./client/rpc.ts";
import { validateEtcdConfig, type EtcdDatastoreConfig } from "./etcd-config.ts";
import { type KeyRange, etcdKeyOf, LEGACY_VERSION_KEY, parseResourceKey, rangeOf } from "./key-layout.ts";
import { rangePages } from "./range-pages.ts";
import { readEtcdEntry, describeMalformed } from "./read-item.ts";
import { serializeEtcdValue } from "./write-value.ts";

const PAGE_ITEMS = 500;

/** Writes Calico's resources to etcd. Each write is one compare-and-swap transaction. */
export class EtcdWriter implements DatastoreWriter {
  readonly type = "etcdv3";
  readonly #client: EtcdClient;
  readonly #clock: Clock;
  readonly #config: EtcdDatastoreConfig;

  /** Validates the configuration without connecting. Throws DATASTORE_BAD_CONFIG if it is invalid. */
  constructor(config: EtcdDatastoreConfig, context: DatastoreContext) {
    this.#config = validateEtcdConfig(config);
    this.#clock = context.clock;
    this.#client = new EtcdClient(config, context);
  }

  async get(id: ResourceId, signal: AbortSignal): Promise<StoredResource | undefined> {
    const kind = kindOf(id);
    const entry = await this.#find(kind, id, signal);
    if (entry === undefined) return undefined;
    const stored = storedOf(kind, entry);
    if (stored !== undefined) return stored;
    throw errorFor(id, "DATASTORE_MALFORMED", "the stored value is malformed; delete it first");
  }

  async *list(request: StoredListRequest, signal: AbortSignal): AsyncGenerator<readonly StoredResource[], void, void> {
    const kind = kindOf(request);
    const { namespace } = request;
    const range = rangeOf(kind, namespace === undefined ? {} : { namespace });
    if (range === undefined) throw notSupported(request);
    const all: StoredResource[] = [];
    for await (const { entries } of rangePages(this.#client, range, { signal, pageItems: this.#config.pageItems })) {
      for (const entry of entries) {
        const stored = storedOf(kind, entry);
        if (stored !== undefined) all.push(stored);
        else request.onMalformed?.(describeMalformed(kind, entry));
      }
    }
    // etcd's key order differs from namespace order: "a-b/x" sorts before "a/x".
    all.sort(compareStored);
    for (let i = 0; i === 0 || i < all.length; i += PAGE_ITEMS) yield all.slice(i, i + PAGE_ITEMS);
  }

  async create(resource: Resource, signal: AbortSignal): Promise<StoredResource> {
    const id = resourceIdOf(resource);
    const kind = kindOf(id);
    const key = mustKeyOf(kind, id, resource);
    const alreadyExists = (): DatastoreError => errorFor(id, "DATASTORE_ALREADY_EXISTS", "already exists");
    if (hasOriginalName(kind) && (await this.#find(kind, id, signal)) !== undefined) throw alreadyExists();
    const creationTimestamp = new Date(this.#clock.nowMs()).toISOString().replace(/\.\d+Z$/, "Z");
    const value = serialize(kind, resource, { uid: randomUUID(), creationTimestamp });
    const isAbsent = { result: COMPARE_EQUAL, target: TARGET_VERSION, key, version: 0 };
    const revision = await this.#write(isAbsent, { request_put: { key, value } }, signal);
    if (revision === undefined) throw alreadyExists();
    return mustStored(id, kind, { key, value, create_revision: revision, mod_revision: revision });
  }

  async update(resource: Resource, revision: string, signal: AbortSignal): Promise<StoredResource> {
    const id = resourceIdOf(resource);
    const kind = kindOf(id);
    const existing = await this.#find(kind, id, signal);
    const precondition = compareRevision(id, existing, revision);
    const { key, create_revision } = precondition.entry;
    const replaced = readEtcdEntry(kind, precondition.entry);
    const { uid, creationTimestamp } = replaced?.metadata ?? {};
    // Preserve the stored status if the update omits it, because another component owns the status.
    const status = resource.status ?? replaced?.status;
    const withStatus = status === undefined ? resource : { ...resource, status };
    const value = serialize(kind, withStatus, { uid, creationTimestamp });
    const written = await this.#write(precondition.compare, { request_put: { key, value } }, signal);
    if (written === undefined) throw await this.#conflictError(kind, id, signal);
    return mustStored(id, kind, { key, value, create_revision, mod_revision: written });
  }

  async delete(id: ResourceId, revision: string | undefined, signal: AbortSignal): Promise<void> {
    const kind = kindOf(id);
    const existing = await this.#find(kind, id, signal);
    const { entry, compare } = compareRevision(id, existing, revision);
    if ((await this.#write(compare, { request_delete_range: { key: entry.key } }, signal)) === undefined)
      throw await this.#conflictError(kind, id, signal);
  }

  async legacyVersion(signal: AbortSignal): Promise<string | undefined> {
    const [entry] = await this.#entries({ key: LEGACY_VERSION_KEY, end: undefined }, signal);
    return entry?.value.toString("utf8");
  }

  close(): Promise<void> {
    this.#client.close();
    return Promise.resolve();
  }

  /**
   * Finds a resource's entry by name. A policy's key may have a `default.` prefix, and block affinities need a range
   * scan.
   */
  async #find(
    kind: DatastoreKind,
    { namespace, name }: ResourceId,
    signal: AbortSignal,
  ): Promise<EtcdKeyValue | undefined> {
    const matchesName = (entry: EtcdKeyValue): boolean => {
      const found = readEtcdEntry(kind, entry);
      if (found !== undefined) return found.metadata.name === name;
      // The etcd value is malformed, so take the resource name from the key.
      return names.includes(parseResourceKey(kind, entry.key.toString("utf8"))?.name ?? "");
    };
    const names = hasOriginalName(kind) ? [name, `default.${name}`] : [name];
    for (const candidate of names) {
      const range = rangeOf(kind, { namespace, name: candidate });
      if (range === undefined) return undefined;
      const entries = await this.#entries(range, signal);
      const found = entries.find((entry) => matchesName(entry));
      if (found !== undefined) return found;
    }
    return undefined;
  }

  async #entries(range: KeyRange, signal: AbortSignal): Promise<readonly EtcdKeyValue[]> {
    if (range.end === undefined) return (await this.#client.call(RANGE, { key: Buffer.from(range.key) }, signal)).kvs;
    const all: EtcdKeyValue[] = [];
    for await (const { entries } of rangePages(this.#client, range, { signal, pageItems: this.#config.pageItems }))
      pushAll(all, entries);
    return all;
  }

  /** Runs a transaction and returns its revision, or undefined if the comparison failed. */
  async #write(compare: EtcdCompare, request: RequestOp, signal: AbortSignal): Promise<bigint | undefined> {
    const txn = { compare: [compare], success: [request] };
    const { succeeded, header } = await this.#client.call(TXN, txn, signal);
    return succeeded ? (header?.revision ?? 0n) : undefined;
  }

  /**
   * Returns the error for a failed transaction, depending on whether the resource was concurrently modified or deleted.
   */
  async #conflictError(kind: DatastoreKind, id: ResourceId, signal: AbortSignal): Promise<DatastoreError> {
    const existing = await this.#find(kind, id, signal);
    return existing === undefined
      ? errorFor(id, "DATASTORE_NOT_FOUND", "deleted by another client")
      : errorFor(id, "DATASTORE_CONFLICT", `modified by another client (now at revision ${existing.mod_revision})`);
  }
}

function kindOf(type: ResourceType): DatastoreKind {
  const facts = lookupKind(CALICO_V3, type.kind);
  if (type.apiVersion !== CALICO_V3 || facts === undefined) throw notSupported(type);
  return facts.listedAs;
}

function notSupported({ apiVersion, kind }: ResourceType): DatastoreError {
  return new DatastoreError(`The etcd datastore does not support ${kind} (${apiVersion})`, {
    code: "DATASTORE_NOT_SUPPORTED",
    data: { kind },
  });
}

function errorFor(id: ResourceId, code: DatastoreErrorCode, message: string): DatastoreError {
  return new DatastoreError(`${objectName(id)}: ${message}`, { code, data: { ...id } });
}

function mustKeyOf(kind: DatastoreKind, id: ResourceId, resource: Resource): Buffer {
  const key = etcdKeyOf(kind, id, resource.spec);
  if (key !== undefined) return Buffer.from(key);
  throw errorFor(id, "DATASTORE_INVALID", "cannot build an etcd key from the name (or spec.node and spec.cidr)");
}

/** Serializes a resource with defaults applied, overriding its `uid` and `creationTimestamp`. */
function serialize(
  kind: DatastoreKind,
  resource: Resource,
  systemMetadata: { readonly uid: string | undefined; readonly creationTimestamp: string | undefined },
): Buffer {
  const defaulted = withWriteDefaults(resource);
  return serializeEtcdValue(kind, {
    ...defaulted,
    metadata: { ...defaulted.metadata, ...systemMetadata } as Resource["metadata"],
  });
}

/**
 * Returns the transaction precondition that the entry is still at `revision`, or still exists if `revision` is
 * undefined.
 *
 * @throws DatastoreError DATASTORE_NOT_FOUND or DATASTORE_CONFLICT if the precondition is already false.
 */
function compareRevision(
  id: ResourceId,
  entry: EtcdKeyValue | undefined,
  revision: string | undefined,
): { readonly entry: EtcdKeyValue; readonly compare: EtcdCompare } {
  if (entry === undefined) throw errorFor(id, "DATASTORE_NOT_FOUND", "does not exist");
  const { key, mod_revision } = entry;
  if (revision === undefined)
    return { entry, compare: { result: COMPARE_GREATER, target: TARGET_VERSION, key, version: 0 } };
  if (String(mod_revision) !== revision)
    throw errorFor(id, "DATASTORE_CONFLICT", `the current revision is ${mod_revision}, not ${revision}`);
  return { entry, compare: { result: COMPARE_EQUAL, target: TARGET_MOD, key, mod_revision } };
}

function storedOf(kind: DatastoreKind, entry: EtcdKeyValue): StoredResource | undefined {
  const resource = readEtcdEntry(kind, entry);
  return resource && { resource, revision: String(entry.mod_revision) };
}

function mustStored(id: ResourceId, kind: DatastoreKind, entry: EtcdKeyValue): StoredResource {
  const stored = storedOf(kind, entry);
  if (stored !== undefined) return stored;
  throw errorFor(id, "DATASTORE_INVALID", "the written value cannot be parsed");
}
