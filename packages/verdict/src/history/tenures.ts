import { setOrDelete } from "@bulrush/base";
import type { Update } from "@bulrush/model";

/** How long and how many ended tenures are kept. A large object counts once for each KiB. */
const RETENTION_MS = 15 * 60_000;
const MAX_ENDED = 8192;
/** Bounds the cost of an update or a lookup, whatever a tenant creates. */
const MAX_PER_CLAIM = 256;

/** The time for which a version of an object may have had a claim: from its creation until `untilMs`. */
export interface Tenure {
  readonly update: Update;
  /** Unix milliseconds, or Infinity while it lasts. */
  readonly untilMs: number;
}

/**
 * The present and recent holders of claims, such as addresses.
 *
 * Invariant: tenures are forgotten in the order in which they ended, so none outlasts the record of its successor.
 */
export class Tenures {
  /** A sole holder is not wrapped, so a pod costs only a map entry: address ownership keeps its update in any case. */
  readonly #holders = new Map<string, Update | Update[]>();
  readonly #ended = new Map<string, readonly Tenure[]>();
  /** The claim of each ended tenure, oldest first. */
  readonly #expiry = new Map<Tenure, { readonly claim: string; readonly weight: number }>();
  #weight = 0;

  holdersOf(claim: string): readonly Update[] {
    const holders = this.#holders.get(claim) ?? [];
    return Array.isArray(holders) ? holders : [holders];
  }

  /** Returns the known tenures of a claim, in the order of their ends. */
  of(claim: string): Tenure[] {
    const present = this.holdersOf(claim).map((update) => ({ update, untilMs: Infinity }));
    return [...(this.#ended.get(claim) ?? []), ...present];
  }

  /** Adds or replaces the holder with the key `path`, or removes it if `update` is undefined. */
  set(claim: string, path: string, update: Update | undefined): void {
    const holders = this.holdersOf(claim).filter((holder) => holder.path !== path);
    if (update !== undefined && holders.length < MAX_PER_CLAIM) holders.push(update);
    setOrDelete(this.#holders, claim, holders.length > 1 ? holders : holders[0]);
  }

  /** Records that `update` had the claims until the Unix time `untilMs`. */
  addEnded(claims: readonly string[], update: Update, untilMs: number): void {
    if (claims.length === 0) return;
    const text = JSON.stringify(update.value, (_, value: unknown) => (value instanceof Map ? [...value] : value));
    const weight = Math.ceil(text.length / 1024 / claims.length);
    for (const claim of claims) {
      const tenure = { update, untilMs };
      this.#ended.set(claim, [...(this.#ended.get(claim) ?? []), tenure].slice(-MAX_PER_CLAIM));
      this.#expiry.set(tenure, { claim, weight });
      this.#weight += weight;
    }
  }

  /** Forgets the ended tenures that are too old or too many. */
  expire(nowMs: number): void {
    for (const [tenure, { claim, weight }] of this.#expiry) {
      if (this.#weight <= MAX_ENDED && nowMs - tenure.untilMs < RETENTION_MS) return;
      this.#expiry.delete(tenure);
      this.#weight -= weight;
      const others = this.#ended.get(claim)?.filter((other) => other !== tenure);
      setOrDelete(this.#ended, claim, others?.length ? others : undefined);
    }
  }
}
