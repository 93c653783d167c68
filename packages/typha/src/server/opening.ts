import type { Hello, SyncerType, Welcome } from "@bulrush/proto";
import type { Breadcrumb } from "../cache/breadcrumb.ts";
import type { SnapshotCache } from "../cache/snapshot-cache.ts";
import type { EncodedSnapshot } from "../cache/snapshot-encoder.ts";

/** The initial data of a client stream. `frames` is empty if the client needs only the deltas that it missed. */
export interface Opening extends EncodedSnapshot {
  readonly resume: Welcome["resume"];
}

/**
 * Chooses the cheapest way to bring a client up to date.
 *
 * ```
 *  same epoch, sequence retained -> deltas
 *  digests, few keys differ ------> buckets (partial snapshot)
 *  otherwise ---------------------> snapshot
 * ```
 */
export async function openingFor(hello: Hello, cache: SnapshotCache): Promise<Opening> {
  const crumb = resumePoint(hello, cache);
  if (crumb !== undefined) return { resume: "deltas", crumb, frames: [], buckets: undefined };
  const allowStale = !hasState(hello) && hello.resume === undefined;
  const snapshot = await cache.encodeSnapshot({ allowStale, digests: hello.digests });
  return { resume: snapshot.buckets === undefined ? "snapshot" : "buckets", ...snapshot };
}

/**
 * Whether to delay the welcome of a client that already has state. A cache that is still filling would resend
 * everything, and one that is behind the client's revision would roll the client back.
 */
export function shouldWait(
  hello: Hello,
  cache: SnapshotCache,
  isBehind: (type: SyncerType, revision: number) => boolean,
): boolean {
  const { revision, syncer } = hello;
  if (!hasState(hello) || resumePoint(hello, cache) !== undefined) return false;
  return !cache.wasInSync || (revision !== undefined && isBehind(syncer, revision));
}

function hasState({ digests, revision }: Hello): boolean {
  return digests !== undefined || revision !== undefined;
}

function resumePoint({ resume }: Hello, cache: SnapshotCache): Breadcrumb | undefined {
  return resume?.epoch === cache.epoch ? cache.at(resume.sequence) : undefined;
}
