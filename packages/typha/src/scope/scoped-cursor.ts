import { pushAll } from "@bulrush/base";
import type { KindPosition, ScopeRequest } from "@bulrush/proto";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";
import { type Cursor, MAX_WRITE_BYTES } from "../server/stream-cursor.ts";

/** Number of unacknowledged changes that are tracked separately. Later ones are merged into the last. */
const TRACKED_CHANGES = 1024;
/** Estimated memory that a queued frame needs besides its bytes. */
const QUEUE_ENTRY_BYTES = 200;

/** The part of the breadcrumb chain that some frames cover. */
export interface Span {
  readonly fromSequence: number;
  readonly sequence: number;
  /** Unix time at which the frames were queued. */
  readonly atMs: number;
}

/** Frames that are encoded when the first node reads them. */
export interface LazyFrames {
  /** The estimated size in bytes. */
  readonly length: number;
  encode(): readonly Buffer[];
}

/**
 * The unsent frames of one scoped stream. A breadcrumb that has nothing for the node queues no frame, and counts as
 * sent and applied as soon as everything before it is.
 */
export class ScopedCursor implements Cursor {
  backlogBytes = 0;
  /** Set by whoever queues urgent frames, and reset by `read`. */
  isUrgent = false;
  /** The node's last ack, if that has `isClean` and is past the snapshot, whose replay may release addresses. Else -1. */
  cleanSequence = -1;
  readonly setScope: (request: ScopeRequest) => void;
  readonly addressPosition: () => KindPosition | undefined;
  readonly close: () => void;
  readonly #cache: SnapshotCache;
  readonly #snapshotSequence: number;
  #opening: Buffer[] = [];
  readonly #queue: { readonly frame: Buffer | LazyFrames; readonly span: Span }[] = [];
  readonly #unacked: Span[] = [];

  constructor(
    cache: SnapshotCache,
    nowMs: number,
    hooks: Pick<ScopedCursor, "setScope" | "addressPosition" | "close">,
  ) {
    this.#cache = cache;
    this.#snapshotSequence = cache.head.sequence;
    // The snapshot is the first change that the node must acknowledge.
    this.push([], { fromSequence: 0, sequence: cache.head.sequence, atMs: nowMs });
    this.setScope = hooks.setScope;
    this.addressPosition = hooks.addressPosition;
    this.close = hooks.close;
  }

  get sequence(): number {
    return this.#queue[0]?.span.fromSequence ?? this.#cache.head.sequence;
  }

  get inSnapshot(): boolean {
    return this.#opening.length > 0;
  }

  get atHead(): boolean {
    return !this.inSnapshot && this.#queue.length === 0;
  }

  get oldestUnsentMs(): number | undefined {
    return this.#queue[0]?.span.atMs;
  }

  start(frames: readonly Buffer[]): void {
    this.#opening = [...frames];
  }

  push(frames: readonly (Buffer | LazyFrames)[], span: Span): void {
    for (const frame of frames) {
      this.#queue.push({ frame, span });
      this.backlogBytes += frame.length + QUEUE_ENTRY_BYTES;
    }
    const last = this.#unacked.length < TRACKED_CHANGES ? undefined : this.#unacked.pop();
    this.#unacked.push(last === undefined ? span : { ...last, sequence: span.sequence });
  }

  read(): Buffer[] {
    const frames: Buffer[] = [];
    this.isUrgent = false;
    for (let bytes = 0; ; ) {
      const frame = this.#opening[0] ?? this.#queue[0]?.frame;
      if (frame === undefined || (bytes > 0 && bytes + frame.length > MAX_WRITE_BYTES)) return frames;
      if ("encode" in frame) pushAll(frames, frame.encode());
      else frames.push(frame);
      bytes += frame.length;
      if (this.#opening.shift() !== undefined) continue;
      this.#queue.shift();
      this.backlogBytes -= frame.length + QUEUE_ENTRY_BYTES;
    }
  }

  onAck(acked: number, isClean = false): number | undefined {
    this.cleanSequence = isClean && acked > this.#snapshotSequence ? acked : -1;
    const covered = this.#unacked.splice(0, this.#unacked.findLastIndex(({ sequence }) => sequence <= acked) + 1);
    return covered.findLast(({ fromSequence, sequence }) => sequence > fromSequence)?.sequence;
  }

  unappliedSinceMs(acked: number): number | undefined {
    return this.#unacked.find(({ sequence }) => sequence > acked)?.atMs;
  }

  appliedSequence(acked: number): number {
    const first = this.#unacked.find(({ sequence }) => sequence > acked);
    return first === undefined ? this.#cache.head.sequence : Math.max(acked, first.fromSequence);
  }
}
