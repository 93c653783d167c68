import { resolve } from "node:path";
import type { Problem } from "@bulrush/convert";
import type { KeyDigest, StandaloneReport } from "@bulrush/dataplane";
import {
  type Key,
  objectName,
  plainValue,
  type Policy,
  type SyncerCallbacks,
  type Update,
  type Value,
} from "@bulrush/model";
import { hashValue } from "@bulrush/proto";

interface Entry {
  readonly key: Key;
  readonly digest: KeyDigest;
  /** For an unconfirmed change: its deadline, whether the policy existed, and the hash of the manifest that it was applied from. */
  readonly change?: { readonly deadlineMs: number; readonly hasPrevious: boolean; readonly hash: string };
}

/**
 * Does for a standalone agent what Typha does for a fleet: it numbers the updates, and remembers their digests and the
 * number that the dataplane has acknowledged.
 *
 * Invariant: `#sequence` increases before `#entries` changes, so `isApplied` never covers an entry that is not applied.
 */
export class DirectoryTracker {
  /** The absolute path of the directory. */
  readonly path: string;
  /** The current problems of the directory, its files and their resources. */
  readonly problems: () => readonly Problem[];
  readonly #entries = new Map<string, Entry>();
  #isInSync = false;
  #sequence = 0;
  #applied = -1;

  constructor(directory: string, problems: () => readonly Problem[]) {
    this.path = resolve(directory);
    this.problems = problems;
  }

  /** True if the directory has been read, and the dataplane has applied every update from it. */
  get isApplied(): boolean {
    return this.#isInSync && this.#applied === this.#sequence;
  }

  ack(sequence: number): void {
    this.#applied = sequence;
  }

  /** Returns callbacks that record each update, pass it to `next`, and then call `onSequence`. */
  observe(next: SyncerCallbacks, onSequence: (sequence: number) => void | Promise<void>): SyncerCallbacks {
    const numbered = async (deliver: () => void | Promise<void>): Promise<void> => {
      const sequence = ++this.#sequence;
      await deliver();
      await onSequence(sequence);
    };
    return {
      onUpdates: (updates) =>
        numbered(() => {
          for (const update of updates)
            if (update.value === undefined) this.#entries.delete(update.path);
            else this.#entries.set(update.path, entryOf(update, update.value));
          return next.onUpdates(updates);
        }),
      onStatusUpdated: (status) =>
        numbered(() => {
          this.#isInSync = status === "in-sync";
          return next.onStatusUpdated(status);
        }),
    };
  }

  /** Returns the distinct `spec.node` values of the HostEndpoints. */
  hostEndpointNodes(): string[] {
    return [
      ...new Set(this.#entries.values().flatMap(({ key }) => (key.type === "HostEndpoint" ? [key.hostname] : []))),
    ];
  }

  unconfirmed(): StandaloneReport["unconfirmed"] {
    return [...this.#entries.values()].flatMap(({ key, change }) =>
      key.type === "Policy" && change
        ? { policy: objectName(key), deadlineMs: change.deadlineMs, hasPrevious: change.hasPrevious }
        : [],
    );
  }

  /** Returns a digest of each value by key path. `nowMs` decides whether an unconfirmed change still applies. */
  digests(nowMs: number): Record<string, KeyDigest> {
    const current = ({ digest, change }: Entry): KeyDigest =>
      "hashes" in digest && change && nowMs < change.deadlineMs ? { hashes: [...digest.hashes, change.hash] } : digest;
    return Object.fromEntries(this.#entries.entries().map(([path, entry]) => [path, current(entry)]));
  }
}

function entryOf({ key, path }: Update, value: Value): Entry {
  if (key.type === "Resource") return { key, digest: { resource: plainValue(value) } };
  const hashOf = (form: unknown): string => Buffer.from(hashValue(path, form), "latin1").toString("base64");
  const digest = { hashes: [hashOf(value)] };
  if (key.type !== "Policy") return { key, digest };
  const { rollback, ...written } = value as Policy;
  return {
    key,
    digest,
    ...(rollback && {
      change: { deadlineMs: rollback.deadlineMs, hasPrevious: rollback.previous !== undefined, hash: hashOf(written) },
    }),
  };
}
