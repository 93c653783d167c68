import { randomUUID } from "node:crypto";
import { systemClock } from "@bulrush/base";
import {
  applyResource,
  type DatastoreWriter,
  ensureInitialized,
  openDatastore,
  openDatastoreWriter,
} from "@bulrush/datastore";
import { resourceIdOf } from "@bulrush/convert";
import { FaultProxy } from "@bulrush/testkit";
import { EtcdServer } from "../kube/etcd-server.ts";
import type { FleetStore, StoreLink } from "./fleet-store.ts";
import { networkSet } from "./network-set.ts";

const WRITE_TIMEOUT_MS = 120_000;
const WRITE_BATCH_SIZE = 32;

/**
 * Stores network sets in a real etcd. Each Typha reads through its own proxy, which can simulate a network partition.
 *
 * ```
 *   test --writes--> etcd <--FaultProxy-- Typha 0
 *                      ^ <---FaultProxy-- Typha 1 ...
 * ```
 * Invariant: `#names` includes a set from the start of its first write until the start of its deletion.
 */
export class EtcdSets implements FleetStore {
  readonly #server: EtcdServer;
  readonly #writer: DatastoreWriter;
  readonly #names = new Set<string>();

  private constructor(server: EtcdServer, writer: DatastoreWriter) {
    this.#server = server;
    this.#writer = writer;
  }

  static async start(): Promise<EtcdSets> {
    const server = await EtcdServer.start();
    const clock = systemClock({ keepAlive: true });
    const writer = await openDatastoreWriter({ type: "etcdv3", endpoints: [server.endpoint] }, { clock });
    const newGuid = (): string => randomUUID().replaceAll("-", "");
    const signal = AbortSignal.timeout(WRITE_TIMEOUT_MS);
    await ensureInitialized(writer, { version: "", clusterType: "typha", clock, signal, newGuid });
    return new EtcdSets(server, writer);
  }

  has(name: string): boolean {
    return this.#names.has(name);
  }

  /** Creates or updates a network set with contents derived from `version`. */
  async set(name: string, version: number): Promise<void> {
    this.#names.add(name);
    await applyResource(this.#writer, networkSet(name, version), AbortSignal.timeout(WRITE_TIMEOUT_MS));
  }

  async delete(name: string): Promise<void> {
    this.#names.delete(name);
    await this.#writer.delete(resourceIdOf(networkSet(name, 0)), undefined, AbortSignal.timeout(WRITE_TIMEOUT_MS));
  }

  /** Starts a fault-injecting proxy in front of etcd. The caller closes it. */
  proxy(): Promise<FaultProxy> {
    return FaultProxy.start(this.#server.port);
  }

  async link(): Promise<StoreLink> {
    const proxy = await this.proxy();
    return {
      open: () =>
        openDatastore({ type: "etcdv3", endpoints: [proxy.url] }, { clock: systemClock({ keepAlive: true }) }),
      partition: () => proxy.blackHole(),
      restore: () => proxy.restore(),
      close: () => proxy.close(),
    };
  }

  async stop(): Promise<void> {
    await this.#writer.close();
    await this.#server.stop();
  }
}

/** Calls `write` for each index below `count`, in concurrent batches. */
export async function writeMany(count: number, write: (index: number) => Promise<void>): Promise<void> {
  for (let i = 0; i < count; i += WRITE_BATCH_SIZE)
    await Promise.all(Array.from({ length: Math.min(WRITE_BATCH_SIZE, count - i) }, (_, j) => write(i + j)));
}
