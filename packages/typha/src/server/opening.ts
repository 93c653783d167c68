import type { Hello } from "@bulrush/proto";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";
import { type Cursor, StreamCursor } from "./stream-cursor.ts";

/** The start of a client's stream. */
export interface Opening {
  /** The sequence number of the snapshot. */
  readonly sequence: number;
  /** The frames that follow the welcome. */
  readonly frames: readonly Buffer[];
  readonly cursor: Cursor;
}

/** Opens a full stream with a snapshot. Only a client without state may receive a recently cached one. */
export async function openFullStream({ epoch, revision }: Hello, cache: SnapshotCache): Promise<Opening> {
  const { crumb, frames } = await cache.encodeSnapshot({ allowStale: revision === undefined && epoch === undefined });
  return { sequence: crumb.sequence, frames, cursor: new StreamCursor(cache, crumb) };
}

/**
 * Returns whether a client that already has data must wait before Typha starts its stream. If Typha's cache is still
 * filling, starting now would resend everything. If the cache is behind the client's datastore revision, starting now
 * would roll the client back. A client whose state came from this cache never waits.
 */
export function shouldWait(hello: Hello, cache: SnapshotCache, isBehind: (revision: number) => boolean): boolean {
  const { epoch, revision } = hello;
  if (revision === undefined || epoch === cache.epoch) return false;
  return !cache.wasInSync || isBehind(revision);
}
