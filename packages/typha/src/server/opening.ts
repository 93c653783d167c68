import type { ScopeRequest } from "@bulrush/proto";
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

/** Opens the streams that carry only the scope of one node. */
export interface ScopeSource {
  /** Set by the server. Called when frames were queued without a new breadcrumb. */
  onQueued: () => void;
  /** @param hasState Whether the node has had a stream before. */
  open(node: string, request: ScopeRequest, signal: AbortSignal, hasState: boolean): Promise<Opening>;
}

/** Opens a full stream with a snapshot. */
export async function openFullStream(cache: SnapshotCache): Promise<Opening> {
  const { crumb, frames } = await cache.encodeSnapshot();
  return { sequence: crumb.sequence, frames, cursor: new StreamCursor(cache, crumb) };
}
