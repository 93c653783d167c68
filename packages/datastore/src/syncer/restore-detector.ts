/**
 * A datastore that is restored from a backup keeps its identity, and a watch that has silently stalled looks like a
 * quiet one. Neither reports an error. This module finds both by comparing revisions, and then asks for a list.
 */
import { type Clock, sleep, withTimeout } from "@bulrush/base";
import type { DatastoreKind } from "@bulrush/model";
import { isOlder, parseRevision, type Revision } from "@bulrush/proto";
import type { DatastoreDriver } from "../api/driver.ts";
import { datastoreCodeOf } from "../api/errors.ts";
import type { DatastoreLogger } from "../api/logger.ts";
import { MIN_PROBE_INTERVAL_MS, PROBE_INTERVAL_MS, PROBE_TIMEOUT_MS } from "./timing.ts";
import type { WatchLoop } from "./watch-loop.ts";
import type { WatchTrust } from "./watch-trust.ts";

interface RestoreDetectorOptions {
  readonly kind: DatastoreKind;
  /** Whether the kind may be forbidden. */
  readonly isDispensable: boolean;
  readonly driver: Pick<DatastoreDriver, "type" | "probe">;
  readonly loop: WatchLoop;
  readonly trust: Pick<WatchTrust, "needsList" | "requireList" | "doubtWatch">;
  /** Returns the detectors of all kinds of the driver, including this one. */
  readonly peers: () => readonly RestoreDetector[];
  readonly clock: Clock;
  readonly logger: DatastoreLogger | undefined;
  /** Ends the probes. */
  readonly signal: AbortSignal;
}

/** Probes the revision of one kind, and ends a watch that it proves or suspects to be stale. At most one probe is in flight. */
export class RestoreDetector {
  readonly #options: RestoreDetectorOptions;
  /** The datastore's revision, from a consistent read that began at monotonic time `atMs`. */
  #probed: { readonly atMs: number; readonly revision: Revision } | undefined;
  #nextProbeMs = -Infinity;

  constructor(options: RestoreDetectorOptions) {
    this.#options = options;
  }

  /**
   * Looks for the reason why the kind has not reached a client's revision. Call it repeatedly while the client waits.
   * Returns true once a consistent read has shown that the datastore has not reached that revision either, as after a
   * restore.
   *
   * If the datastore has reached it and the watch is silent, the watch is stale, or a restored datastore has passed
   * the revision, or the client lies. A list settles all three.
   *
   * @param sinceMs The monotonic time at which the client reported the revision.
   */
  verifyRevision(revision: Revision, sinceMs: number): boolean {
    const { kind, logger, loop, trust } = this.#options;
    if (this.#probed === undefined || this.#probed.atMs < sinceMs) {
      void this.#probe();
      return false;
    }
    if (isOlder(this.#probed.revision, revision)) return !trust.needsList;
    const { revision: reached, silentSinceMs = Infinity } = loop.position();
    const isSilent = silentSinceMs < sinceMs && isOlder(reached, revision);
    if (isSilent && trust.doubtWatch()) {
      logger?.info("A client is ahead of a silent watch; listing again", { kind });
      this.#listAgain();
    }
    return false;
  }

  /**
   * Probes the datastore periodically in three cases: the kind has no watch; the datastore is a directory, whose watches
   * are silent; or this watch has the highest revision, and so checks for a restore on behalf of all kinds. Rejects when
   * the signal aborts.
   */
  async keepProbing(): Promise<void> {
    const { clock, driver, peers, signal } = this.#options;
    const highest = (peer: RestoreDetector): bigint =>
      peer.#options.loop.position().revision.reduce((a, b) => (a > b ? a : b), 0n);
    for (;;) {
      await sleep(clock, PROBE_INTERVAL_MS, signal);
      // A restore that takes back the revision of any watch also takes back the highest one.
      const watching = peers().filter((peer) => peer.#isWatching());
      const [newest] = watching.sort((a, b) => Number(highest(b) - highest(a)));
      if (newest === this || !this.#isWatching() || driver.type === "file") await this.#probe();
    }
  }

  /** Reads the datastore's revision, unless it was read a moment ago. Never rejects. */
  async #probe(): Promise<void> {
    const { clock, driver, isDispensable, kind, logger, loop, peers, signal } = this.#options;
    const atMs = clock.monotonicMs();
    const seen = loop.position().revision;
    if (atMs < this.#nextProbeMs) return;
    // Block other probes until this one ends.
    this.#nextProbeMs = Infinity;
    try {
      const current = await withTimeout(clock, PROBE_TIMEOUT_MS, (timeout) =>
        driver.probe(kind, AbortSignal.any([timeout, signal])),
      );
      // A probe does not use the watch's connection, so it shows that a kind is fresh only if the driver has no other way.
      if (typeof current !== "string") return loop.onProbed("responded");
      loop.onProbed("kind-found");
      const revision = parseRevision(current);
      // A revision that is not decimal counts as 0. It admits every waiting client, and does not indicate a restore.
      this.#probed = { atMs, revision };
      if (revision.includes(0n) || !this.#isWatching() || !isOlder(revision, seen)) return;
      logger?.warn("The datastore revision decreased; listing again", { kind, seen: seen.join("/"), current });
      for (const peer of peers()) peer.#listAgain();
    } catch (error) {
      const code = datastoreCodeOf(error);
      const isForbidden = code === "DATASTORE_UNAUTHORIZED" && isDispensable;
      const isKindUnavailable = code === "DATASTORE_NOT_FOUND" || isForbidden;
      if (!isKindUnavailable || loop.position().phase !== "listing") return;
      this.#probed = { atMs, revision: [] };
      loop.onProbed("responded");
    } finally {
      this.#nextProbeMs = atMs + MIN_PROBE_INTERVAL_MS;
    }
  }

  #isWatching(): boolean {
    return this.#options.loop.position().phase === "watching";
  }

  #listAgain(): void {
    this.#options.trust.requireList();
    this.#options.loop.endWatch();
  }
}
