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

/** Opens a full stream with a snapshot. */
export async function openFullStream(cache: SnapshotCache): Promise<Opening> {
  const { crumb, frames } = await cache.encodeSnapshot();
  return { sequence: crumb.sequence, frames, cursor: new StreamCursor(cache, crumb) };
}
