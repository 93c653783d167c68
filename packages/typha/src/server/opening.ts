import type { Hello, Welcome } from "@bulrush/proto";
import type { Breadcrumb } from "../cache/breadcrumb.ts";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";
import type { EncodedSnapshot } from "../cache/snapshot-encoder.ts";

/** The initial data of a client stream. `frames` is empty if the client needs only the deltas that it missed. */
export interface Opening extends EncodedSnapshot {
  readonly resume: Welcome["resume"];
}

/**
 * Chooses the cheapest way to bring a connecting client up to date:
 * - `deltas`: send only the missed updates, if the client last synced from this cache and they are still retained.
 * - `buckets`: send only the hash buckets whose digests differ between client and server, if few keys are affected.
 * - `snapshot`: otherwise, send everything.
 */
export async function openingFor(hello: Hello, cache: SnapshotCache): Promise<Opening> {
  const crumb = resumePoint(hello, cache);
  if (crumb !== undefined) return { resume: "deltas", crumb, frames: [], buckets: undefined };
  const allowStale = !hasState(hello) && hello.resume === undefined;
  const snapshot = await cache.encodeSnapshot({ allowStale, digests: hello.digests });
  return { resume: snapshot.buckets === undefined ? "snapshot" : "buckets", ...snapshot };
}

/**
 * Returns whether a client that already has data must wait before Typha starts its stream. If Typha's cache is still
 * filling, starting now would resend everything. If the cache is behind the client's datastore revision, starting now
 * would roll the client back.
 */
export function shouldWait(hello: Hello, cache: SnapshotCache, isBehind: (revision: number) => boolean): boolean {
  const { revision } = hello;
  if (!hasState(hello) || resumePoint(hello, cache) !== undefined) return false;
  return !cache.wasInSync || (revision !== undefined && isBehind(revision));
}

function hasState({ digests, revision }: Hello): boolean {
  return digests !== undefined || revision !== undefined;
}

function resumePoint({ resume }: Hello, cache: SnapshotCache): Breadcrumb | undefined {
  return resume?.epoch === cache.epoch ? cache.at(resume.sequence) : undefined;
}
