/**
 * Whether the watch of one kind may resume, or must be replaced by a list.
 *
 * Invariants: `needsList` stays true until a list has completed or was forbidden. Clients are untrusted, so after a list
 * that one of them caused in vain, none can cause another until the datastore connection is lost.
 */
export class WatchTrust {
  #needsList = false;
  /** Tracks the list that runs when a client is ahead of a silent watch. It was `unfounded` if it found no change. */
  #doubt: "none" | "listing" | "unfounded" = "none";

  /** True if the datastore may have been restored or rebuilt since the last complete list. */
  get needsList(): boolean {
    return this.#needsList;
  }

  /** True from the moment that a client is found ahead of a silent watch until the list has completed. */
  get isCheckingWatch(): boolean {
    return this.#doubt === "listing";
  }

  /** Records that the next watch must not resume. */
  requireList(): void {
    this.#needsList = true;
  }

  /** Records that a client is ahead of a silent watch. Returns false if that may not cause a list now. */
  doubtWatch(): boolean {
    if (this.#doubt !== "none") return false;
    this.#doubt = "listing";
    return true;
  }

  /** Records that the next response may come from a restored or rebuilt datastore. */
  onDisconnected(): void {
    this.#needsList = true;
    this.#doubt = "none";
  }

  /** Records that the kind has been listed, or may not be. */
  onListed(): void {
    this.#needsList = false;
  }

  /** Takes whether a complete list has changed anything. Returns true if that proves the previous watch stale. */
  judgeWatch(hasChanged: boolean): boolean {
    if (this.#doubt !== "listing") return false;
    this.#doubt = hasChanged ? "none" : "unfounded";
    return hasChanged;
  }
}
