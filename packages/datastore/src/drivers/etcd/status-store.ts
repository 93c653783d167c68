import type { DatastoreContext } from "../../api/context.ts";
import { DatastoreError } from "../../api/errors.ts";
import type { StatusStore } from "../../api/status-store.ts";
import { EtcdClient } from "./client/etcd-client.ts";
import type { RequestOp } from "./client/messages.ts";
import { LEASE_GRANT, TXN } from "./client/rpc.ts";
import { validateEtcdConfig, type EtcdDatastoreConfig } from "./etcd-config.ts";
import { prefixRange } from "./key-layout.ts";
import { rangePages } from "./range-pages.ts";

/** Stores status reports as etcd keys. Connects on the first call. */
export class EtcdStatusStore implements StatusStore {
  readonly #client: EtcdClient;

  /** @throws DatastoreError DATASTORE_BAD_CONFIG if the configuration is invalid. */
  constructor(config: EtcdDatastoreConfig, context: DatastoreContext) {
    this.#client = new EtcdClient(validateEtcdConfig(config), context);
  }

  async put(key: string, value: string, signal: AbortSignal, ttlSeconds?: number): Promise<void> {
    const lease = ttlSeconds === undefined ? undefined : await this.#lease(ttlSeconds, signal);
    await this.#write({ request_put: { key: Buffer.from(key), value: Buffer.from(value), lease } }, signal);
  }

  async delete(key: string, signal: AbortSignal): Promise<void> {
    await this.#write({ request_delete_range: { key: Buffer.from(key) } }, signal);
  }

  async list(prefix: string, signal: AbortSignal): Promise<ReadonlyMap<string, string>> {
    const found = new Map<string, string>();
    for await (const { entries } of rangePages(this.#client, prefixRange(prefix), { signal }))
      for (const { key, value } of entries) found.set(key.toString("utf8"), value.toString("utf8"));
    return found;
  }

  close(): Promise<void> {
    this.#client.close();
    return Promise.resolve();
  }

  async #lease(ttlSeconds: number, signal: AbortSignal): Promise<bigint> {
    const { ID, error } = await this.#client.call(LEASE_GRANT, { TTL: Math.ceil(ttlSeconds) }, signal);
    if (error === "") return ID;
    throw new DatastoreError(`Failed to grant an etcd lease: ${error}`, {
      code: "DATASTORE_FAILED",
      op: "Grant lease",
    });
  }

  async #write(request: RequestOp, signal: AbortSignal): Promise<void> {
    await this.#client.call(TXN, { compare: [], success: [request] }, signal);
  }
}
