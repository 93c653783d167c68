import { assert, type Random, seededRandom } from "@bulrush/base";

let random: Random | undefined;

/**
 * Replaces `Math.random` in tests and harnesses: one sequence per process, seeded on first use from BULRUSH_SEED
 * (default 1). The test runner and the scenario runner print the seed.
 */
export function testRandom(): number {
  random ??= seededRandom(Number(process.env["BULRUSH_SEED"] ?? 1));
  return random();
}

/** Draws values from a random source. The same seed produces the same sequence of choices. */
export class Choices {
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  /** True with this probability. */
  chance(probability: number): boolean {
    return this.#random() < probability;
  }

  /** A whole number from 0 to below `limit`. */
  below(limit: number): number {
    return Math.floor(this.#random() * limit);
  }

  /** A whole number, both ends included. */
  between(first: number, last: number): number {
    return first + this.below(last - first + 1);
  }

  pick<T>(list: readonly T[]): T {
    assert(list.length > 0, "Nothing to pick from");
    return list[this.below(list.length)] as T;
  }

  /** `min` to `max` elements, none twice, in random order; fewer where the list is short. */
  some<T>(list: readonly T[], min: number, max: number): T[] {
    const rest = [...list];
    const out: T[] = [];
    for (let wanted = this.between(min, max); wanted > 0 && rest.length > 0; wanted--)
      out.push(...rest.splice(this.below(rest.length), 1));
    return out;
  }

  /** Up to `max` distinct elements. Every possible length is equally likely. */
  subset<T>(list: readonly T[], max: number = list.length): T[] {
    return this.some(list, 0, Math.min(max, list.length));
  }

  /** The results of up to `max` calls of `make`. */
  many<T>(max: number, make: () => T): T[] {
    return Array.from({ length: this.between(0, max) }, make);
  }

  /** Calls `make` with this probability. */
  maybe<T>(probability: number, make: () => T): T | undefined {
    return this.chance(probability) ? make() : undefined;
  }
}
