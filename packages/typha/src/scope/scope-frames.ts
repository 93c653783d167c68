/**
 * Each node has its own stream, but many nodes need the same KVs. This module encodes each distinct batch of KVs once,
 * so that the cost of a change grows with the number of different scopes, and not with the number of nodes.
 */
import { getOrInsert, pushAll } from "@bulrush/base";
import type { StreamPart } from "@bulrush/calc";
import { type AddressNotice, type KV, MAX_ADDRESS_NOTICES } from "@bulrush/proto";
import { encodeInFrames, encodeSharedFrame, encodeSnapshotFrames } from "../cache/frames.ts";
import { type Batch, countKVs, estimateFrameBytes, toBatches } from "./batches.ts";

/** A change with more KVs for a node is encoded as the node reads it, so that it does not delay the other nodes. */
const MAX_EAGER_KVS = 256;
/** Pod churn changes at most this many of a node's KVs at a time. A larger delta is worth compressing. */
const MAX_CHURN_KVS = 4;

/** Identifies a change: the breadcrumbs after `fromSequence`, up to and including `sequence`. */
export interface DeltaHeader {
  readonly fromSequence: number;
  readonly sequence: number;
  /** The `seenAtMs` of the last of those breadcrumbs. */
  readonly seenAtMs: number;
}

/** Frames that are encoded when the first node reads them. */
export interface LazyFrames {
  /** The estimated size in bytes. */
  readonly length: number;
  encode(): readonly Buffer[];
}

type Frames = readonly (Buffer | LazyFrames)[];

const snapshotFrames = new WeakMap<Batch, readonly Buffer[]>();

/** Encodes a batch without deletions once. The frames have no sequence number, so they suit any stream at any time. */
export function snapshotFramesOf(batch: Batch): readonly Buffer[] {
  return getOrInsert(snapshotFrames, batch, () => encodeSnapshotFrames(batch, encodeSharedFrame));
}

/** Returns whether {@link snapshotFramesOf} has already encoded a batch. */
export function hasSnapshotFrames(batch: Batch): boolean {
  return snapshotFrames.has(batch);
}

/** Encodes the end of a change, in at least one frame. */
export function broadcastFrames(header: DeltaHeader, kvs: Batch, addresses: readonly AddressNotice[]): Buffer[] {
  if (addresses.length <= MAX_ADDRESS_NOTICES) return [deltaFrame(header, { kvs, addresses, endsChange: true })];
  const first = deltaFrame(header, { kvs: [], addresses: addresses.slice(0, MAX_ADDRESS_NOTICES), endsChange: false });
  const rest = broadcastFrames(header, kvs, addresses.slice(MAX_ADDRESS_NOTICES));
  return [first, ...rest];
}

/** Encodes one change for many nodes. Batches of the same KVs get the same buffers. */
export class DeltaEncoder {
  readonly #header: DeltaHeader;
  readonly #maxMessageKVs: number;
  readonly #kvIds = new Map<KV, number>();
  /** The frames of batches that do not end the change, both by batch object and by `#contentKey`. */
  readonly #innerFrames = new Map<Batch | string, LazyFrames>();
  /** The same for batches that end the change, whose last frame has a different sequence number. */
  readonly #finalFrames = new Map<Batch | string, LazyFrames>();
  /** The last call of `encode`. Most nodes of a large audience get the same as the node before them. */
  #last:
    | { readonly parts: readonly StreamPart[]; readonly broadcast: readonly Buffer[]; readonly frames: Frames }
    | undefined;

  constructor(header: DeltaHeader, maxMessageKVs: number) {
    this.#header = header;
    this.#maxMessageKVs = maxMessageKVs;
  }

  /** Returns the frames of one node's parts, followed by those of the broadcast, if there is one. */
  encode(parts: readonly StreamPart[], broadcast: readonly Buffer[]): Frames {
    const last = this.#last;
    if (last?.broadcast === broadcast && hasSameItems(last.parts, parts)) return last.frames;
    const frames = this.#encodeBatches(toBatches(parts), broadcast.length === 0).concat(broadcast);
    this.#last = { parts, broadcast, frames };
    return frames;
  }

  #encodeBatches(batches: readonly Batch[], endsChange: boolean): Frames {
    const isBulk = countKVs(batches) > MAX_EAGER_KVS;
    const lastIndex = batches.length - 1;
    const frames = batches.map((batch, index) => this.#sharedFrames(batch, endsChange && index === lastIndex, isBulk));
    return isBulk ? frames : frames.flatMap((lazy) => lazy.encode());
  }

  #sharedFrames(batch: Batch, endsChange: boolean, isBulk: boolean): LazyFrames {
    const known = endsChange ? this.#finalFrames : this.#innerFrames;
    const ofSameObject = known.get(batch);
    if (ofSameObject !== undefined) return ofSameObject;

    const key = this.#contentKey(batch);
    const frames = known.get(key) ?? this.#newFrames(batch, endsChange, isBulk);
    known.set(key, frames);
    known.set(batch, frames);
    return frames;
  }

  /** Returns a string that is equal for batches that have the same KV objects in the same order. */
  #contentKey(batch: Batch): string {
    const nextId = (): number => this.#kvIds.size;
    return batch.map((kv) => getOrInsert(this.#kvIds, kv, nextId)).join();
  }

  #newFrames(batch: Batch, endsChange: boolean, isBulk: boolean): LazyFrames {
    // A bulk change mostly adds shared lists to a scope, which another node's snapshot may have encoded already.
    const fitsSnapshotFrames = isBulk && !endsChange && batch.every(({ value }) => value !== undefined);
    if (fitsSnapshotFrames) return { length: estimateFrameBytes(batch), encode: () => snapshotFramesOf(batch) };
    return lazyDeltas(this.#header, batch, endsChange, this.#maxMessageKVs);
  }
}

function hasSameItems(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a.length === b.length && a.every((item, i) => item === b[i]);
}

function lazyDeltas(header: DeltaHeader, batch: Batch, endsChange: boolean, maxKVs: number): LazyFrames {
  let encoded: readonly Buffer[] | undefined;
  return {
    length: estimateFrameBytes(batch),
    encode() {
      encoded ??= encodeDeltas(header, batch, endsChange, maxKVs);
      return encoded;
    },
  };
}

function encodeDeltas(header: DeltaHeader, batch: Batch, endsChange: boolean, maxKVs: number): Buffer[] {
  const compress = batch.length > MAX_CHURN_KVS;
  const encodePart = (kvs: Batch, isEnd: boolean): Buffer => deltaFrame(header, { kvs, endsChange: isEnd, compress });
  const frames: Buffer[] = [];
  for (let start = 0; start < batch.length; start += maxKVs) {
    const end = start + maxKVs;
    const isLastMessage = end >= batch.length;
    pushAll(frames, encodeInFrames(batch.slice(start, end), encodePart, endsChange && isLastMessage));
  }
  return frames;
}

interface DeltaContent {
  readonly kvs: Batch;
  readonly addresses?: readonly AddressNotice[];
  readonly endsChange: boolean;
  readonly compress?: boolean;
}

function deltaFrame(header: DeltaHeader, { kvs, addresses = [], endsChange, compress = false }: DeltaContent): Buffer {
  // Only the last frame of a change advances the client's sequence number, so that it cannot acknowledge a part.
  const sequence = endsChange ? header.sequence : header.fromSequence;
  const optional = addresses.length > 0 ? { addresses } : undefined;
  return encodeSharedFrame({ type: "delta", ...header, sequence, kvs, ...optional }, compress);
}
