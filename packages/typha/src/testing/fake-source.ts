import type { SyncedKind } from "@bulrush/datastore";
import type { DecodedPosition, Revision } from "@bulrush/proto";
import type { StreamSource } from "../server/client-position.ts";

/** A datastore kind whose progress the test sets. A client that has a digest has the same items. */
export class FakeKind implements SyncedKind {
  readonly kind = "Tier";
  /** Whether a consistent read shows that the datastore is no further than this kind. */
  isRestored = false;
  readonly guards = new Set<() => void>();
  readonly progress = {
    read: [],
    position: { kind: this.kind, revision: [0n] } as DecodedPosition,
    hasReached: ([revision = 0n]: Revision): boolean => revision <= (this.progress.position.revision[0] ?? 0n),
    hasSameItems: ({ digest }: DecodedPosition): boolean => digest !== undefined,
    guard: (_: unknown, onOlder: () => void): (() => void) => {
      this.guards.add(onOlder);
      return () => void this.guards.delete(onOlder);
    },
  };
  readonly isWatching = (): boolean => true;
  readonly verifyRevision = (): boolean => this.isRestored;
  readonly delivered = (): Promise<void> => Promise.resolve();
}

/** Returns the source of a stream whose cache the test fills directly. */
export function fakeSource(kinds: () => readonly SyncedKind[]): StreamSource {
  return { kinds, hasSharedRevisions: () => true, hurry() {}, flush: () => Promise.resolve() };
}
