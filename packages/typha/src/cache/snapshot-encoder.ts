import { compareStrings, pushAll } from "@bulrush/base";
import type { KV } from "@bulrush/proto";
import type { Breadcrumb } from "./breadcrumb.ts";
import { encodeSnapshotFrames, type FrameEncoder, withLifetime } from "./frames.ts";
import { entriesOf, split, type TrieNode } from "./trie.ts";

export interface SnapshotEncoderOptions {
  readonly encodeFrame: FrameEncoder;
  /** Resolves on a later turn of the event loop. */
  readonly yieldToEventLoop: () => Promise<void>;
  /**
   * Size of a snapshot chunk, measured as the heap size of its KVs. The encoder compresses each chunk separately and
   * yields to the event loop between chunks. Default 1.5 MiB.
   */
  readonly chunkBytes?: number;
}

export interface EncodedSnapshot {
  /**
   * The cache version (breadcrumb) that was encoded. After the snapshot, the client's updates start at `crumb.next`.
   */
  readonly crumb: Breadcrumb;
  /** The snapshot frames and the snapshot-end frame, without a status. Clients share them: do not modify. */
  readonly frames: readonly Buffer[];
}

/** Statistics of snapshots, to which scoped streams add their own. */
export interface SnapshotCounters {
  generated: number;
  reused: number;
  /** Encoded size of the latest snapshot. */
  bytes: number;
}

/**
 * Encodes cache snapshots as sync protocol frames on demand. Frames are cached per trie node, so only the
 * parts that changed since the previous snapshot are encoded again. Clients share the buffers even if they start at
 * different sequence numbers.
 *
 * Requests run one at a time. A request reuses the previous request's cache version if that version has every update
 * published before the request arrived. A burst of connections therefore needs few encodings, even if the cache keeps changing.
 */
export class SnapshotEncoder {
  readonly counters: SnapshotCounters = { generated: 0, reused: 0, bytes: 0 };
  readonly #options: Required<SnapshotEncoderOptions>;
  readonly #head: () => Breadcrumb;
  /**
   * Encoded snapshot frames by trie subtree ID. Trie nodes are not used as keys, because old breadcrumbs retain their
   * nodes and would keep outdated frames in memory.
   */
  readonly #chunks = new Map<number, { readonly node: WeakRef<TrieNode>; readonly frames: readonly Buffer[] }>();
  /** The cache version (breadcrumb) used for the latest snapshot request, and its full snapshot once encoded. */
  #current: { readonly crumb: Breadcrumb; frames?: readonly Buffer[] } | undefined;
  /** Resolves when the last queued request has finished. Undefined while idle. */
  #queue: Promise<void> | undefined;
  #bytesSinceYield = 0;

  constructor(options: SnapshotEncoderOptions, head: () => Breadcrumb) {
    this.#options = { chunkBytes: 1.5 * 1024 * 1024, ...options };
    this.#head = head;
  }

  async encode(): Promise<EncodedSnapshot> {
    const minOffset = this.#head().offsetBytes;
    const previous = this.#queue;
    const finished = Promise.withResolvers<void>();
    this.#queue = finished.promise;
    try {
      await previous;
      return await this.#serve(minOffset);
    } finally {
      if (this.#queue === finished.promise) this.#queue = undefined;
      finished.resolve();
      this.expire();
    }
  }

  /** Drops the cached snapshot once it is outdated. Keeping it would also keep every later batch of updates in memory. */
  expire(): void {
    if (this.#queue === undefined && this.#current?.crumb !== this.#head()) this.#current = undefined;
  }

  async #serve(minOffset: number): Promise<EncodedSnapshot> {
    if (this.#current === undefined || this.#current.crumb.offsetBytes < minOffset)
      this.#current = { crumb: this.#head() };
    const current = this.#current;
    const { crumb } = current;
    if (current.frames === undefined) {
      current.frames = await this.#encodeChunks(crumb);
      this.counters.generated++;
      this.counters.bytes = current.frames.reduce((sum, frame) => sum + frame.length, 0);
    } else {
      this.counters.reused++;
    }
    return { crumb, frames: current.frames };
  }

  async #encodeChunks({ sequence, snapshot }: Breadcrumb): Promise<Buffer[]> {
    const { chunkBytes, encodeFrame } = this.#options;
    const frames: Buffer[] = [];
    for (const { id, node } of split({ id: 1, node: snapshot.root }, (part) => part.node.bytes <= chunkBytes)) {
      if (node.size === 0) continue;
      let chunk = this.#chunks.get(id);
      if (chunk?.node.deref() !== node) {
        await this.#throttle(node.bytes);
        const kvs = sortBySimilarity(entriesOf(node).map(withLifetime));
        chunk = { node: new WeakRef(node), frames: encodeSnapshotFrames(kvs, encodeFrame) };
        this.#chunks.set(id, chunk);
      }
      pushAll(frames, chunk.frames);
    }
    return [...frames, encodeFrame({ type: "snapshot-end", sequence, count: snapshot.size })];
  }

  /**
   * Counts the bytes that the snapshot encoder is about to process. Yields to the event loop first if the total since
   * the last yield would exceed `chunkBytes`.
   */
  async #throttle(bytes: number): Promise<void> {
    this.#bytesSinceYield += bytes;
    if (this.#bytesSinceYield <= this.#options.chunkBytes) return;
    this.#bytesSinceYield = bytes;
    await this.#options.yieldToEventLoop();
  }
}

/**
 * Sorts KVs so that similar values are adjacent, which improves compression: by path, but pods by name, not by node.
 */
function sortBySimilarity(kvs: readonly KV[]): KV[] {
  return kvs
    .map((kv) => ({ kv, order: kv.path.slice(Math.max(0, kv.path.indexOf("/workload/"))) }))
    .sort((a, b) => compareStrings(a.order, b.order))
    .map(({ kv }) => kv);
}
