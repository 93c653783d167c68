import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import {
  allNodeAddresses,
  type HostEndpoint,
  hasUnconfirmedAddresses,
  type NodeResource,
  parseKey,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { KV } from "@bulrush/proto";
import type { DeniedFlowView } from "@bulrush/proto/admin";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";

/** Number of KVs that the initial indexing reads per event loop iteration. */
const CHUNK_SIZE = 2000;

/**
 * Finds the pod, host endpoint or node that has an address. It costs nothing until `start`.
 *
 * Invariant: once the initial indexing is done, `#paths` lists exactly the endpoints and Nodes in the cache's head.
 */
export class AddressIndex {
  readonly #cache: SnapshotCache;
  readonly #paths = new Map<string, readonly string[]>();
  #indexing: Promise<void> | undefined;

  constructor(cache: SnapshotCache) {
    this.#cache = cache;
  }

  /**
   * Indexes the cache in the background, and follows its changes from then on. Every call resolves once it is indexed.
   */
  start(): Promise<void> {
    return (this.#indexing ??= this.#index());
  }

  async #index(): Promise<void> {
    let indexed = this.#cache.head;
    this.#cache.onPublish(() => {
      for (let next = indexed.next; next !== undefined; indexed = next, next = next.next)
        for (const { path } of next.deltas) {
          this.#remove(indexed.snapshot.get(path));
          this.#add(next.snapshot.get(path));
        }
    });
    for (const [i, { path }] of indexed.snapshot.kvs().entries()) {
      this.#add(indexed.snapshot.get(path));
      if (i % CHUNK_SIZE === CHUNK_SIZE - 1) await yieldToEventLoop();
    }
  }

  /**
   * Names an address after its endpoint, or else as `node:NAME`. If `node` is given, only that node and its endpoints
   * count. An ambiguous address gets no name.
   */
  describe(address: string, node?: string): DeniedFlowView["source"] {
    const keys = (this.#paths.get(address) ?? []).map((path) => parseKey(path));
    const nodes = keys.flatMap((key) =>
      key?.type === "Resource" && (node ?? key.name) === key.name ? `node:${key.name}` : [],
    );
    const endpoints = keys.flatMap((key) => {
      if (key?.type !== "WorkloadEndpoint" && key?.type !== "HostEndpoint") return [];
      if (node !== undefined && key.hostname !== node) return [];
      return key.type === "HostEndpoint" ? key.endpoint : key.workload;
    });
    const owners = endpoints.length > 0 ? endpoints : nodes;
    const [owner] = owners;
    if (owner === undefined || owners.some((other) => other !== owner)) return { address, namespace: null, name: null };
    const slash = owner.indexOf("/");
    return { address, namespace: slash < 0 ? null : owner.slice(0, slash), name: owner.slice(slash + 1) };
  }

  #add(kv: KV | undefined): void {
    if (kv === undefined) return;
    for (const address of addressesOf(kv)) {
      const paths = this.#paths.get(address) ?? [];
      if (!paths.includes(kv.path)) this.#paths.set(address, paths.concat(kv.path));
    }
  }

  #remove(kv: KV | undefined): void {
    if (kv === undefined) return;
    for (const address of addressesOf(kv)) {
      const paths = this.#paths.get(address)?.filter((path) => path !== kv.path) ?? [];
      if (paths.length === 0) this.#paths.delete(address);
      else this.#paths.set(address, paths);
    }
  }
}

function addressesOf({ path, value }: KV): readonly string[] {
  const key = parseKey(path);
  if (key?.type === "Resource" && key.kind === "Node") return allNodeAddresses(value as NodeResource);
  const type = key?.type;
  if (type === "HostEndpoint") {
    const { expected_ipv4_addrs, expected_ipv6_addrs } = value as HostEndpoint;
    return [...expected_ipv4_addrs, ...expected_ipv6_addrs];
  }
  // A tenant can claim any address with an annotation, and could otherwise take another pod's name off its flows.
  if (type !== "WorkloadEndpoint" || hasUnconfirmedAddresses(value as WorkloadEndpoint)) return [];
  const { ipv4_nets, ipv6_nets } = value as WorkloadEndpoint;
  return [...ipv4_nets, ...ipv6_nets].map((net) => net.replace(/\/\d+$/, ""));
}
