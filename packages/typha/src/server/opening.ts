import type { Hello, Welcome } from "@bulrush/proto";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";
import { type Cursor, StreamCursor } from "./stream-cursor.ts";

/** The start of a client's stream. */
export interface Opening {
  readonly resume: Welcome["resume"];
  /** The sequence number of the snapshot, or after which the deltas start. */
  readonly sequence: number;
  /** The frames that follow the welcome. Empty if the client needs only the deltas that it missed. */
  readonly frames: readonly Buffer[];
  readonly cursor: Cursor;
}

/** Opens a full stream: with the missed deltas if this cache has retained them, and otherwise with a snapshot. */
export async function openFullStream(hello: Hello, cache: SnapshotCache): Promise<Opening> {
  const resumed = hello.resume?.epoch === cache.epoch ? cache.at(hello.resume.sequence) : undefined;
  const allowStale = !hasState(hello) && hello.resume === undefined;
  const { crumb, frames } = resumed ? { crumb: resumed, frames: [] } : await cache.encodeSnapshot({ allowStale });
  return {
    resume: resumed ? "deltas" : "snapshot",
    sequence: crumb.sequence,
    frames,
    cursor: new StreamCursor(cache, crumb),
  };
}

/**
 * Returns whether a client that already has data must wait before Typha starts its stream. If Typha's cache is still
 * filling, starting now would resend everything. If the cache is behind the client's datastore revision, starting now
 * would roll the client back.
 */
export function shouldWait(hello: Hello, cache: SnapshotCache, isBehind: (revision: number) => boolean): boolean {
  const { resume, revision } = hello;
  if (!hasState(hello) || resume?.epoch === cache.epoch) return false;
  return !cache.wasInSync || (revision !== undefined && isBehind(revision));
}

function hasState({ digests, revision }: Hello): boolean {
  return digests !== undefined || revision !== undefined;
}
