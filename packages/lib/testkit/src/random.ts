import { assert, type Random, seededRandom } from "@bulrush/base";

/** Seed of every random test, from BULRUSH_SEED (default 1). The test runner and the scenario runner print it. */
export const SEED: number = Number(process.env["BULRUSH_SEED"] ?? 1);

/** True under `npm run test:long`, in which random tests run many more iterations. */
export const IS_LONG: boolean = process.env["BULRUSH_LONG_TESTS"] === "1";

let random: Random | undefined;

/**
 * Replaces `Math.random` in tests and harnesses: one sequence per test file or process, seeded on first use from
 * BULRUSH_SEED (default 1). The test runner and the scenario runner print the seed.
 */
export function testRandom(): number {
  random ??= seededRandom(Number(process.env["BULRUSH_SEED"] ?? 1));
  return random();
}

/** Starts the sequence of {@link testRandom} again. The test runner calls it before each file. */
export function restartTestRandom(): void {
  random = undefined;
}

/** Draws values from a random source. The same seed produces the same sequence of choices. */
export class Choices {
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Returns true with the given probability. */
  chance(probability: number): boolean {
    return this.#random() < probability;
  }

  /** Returns a random integer in [0, limit). */
  below(limit: number): number {
    return Math.floor(this.#random() * limit);
  }

  /** Returns a random integer in [first, last]. */
  between(first: number, last: number): number {
    return first + this.below(last - first + 1);
  }

  pick<T>(list: readonly T[]): T {
    assert(list.length > 0, "Cannot pick from an empty list");
    return list[this.below(list.length)] as T;
  }

  /** Samples between `min` and `max` elements without replacement. Returns fewer if the list is too short. */
  some<T>(list: readonly T[], min: number, max: number): T[] {
    const candidates = [...list];
    const sample: T[] = [];
    for (let remaining = this.between(min, max); remaining > 0 && candidates.length > 0; remaining--)
      sample.push(...candidates.splice(this.below(candidates.length), 1));
    return sample;
  }

  /** Samples up to `max` elements without replacement. Every possible length is equally likely. */
  subset<T>(list: readonly T[], max: number = list.length): T[] {
    return this.some(list, 0, Math.min(max, list.length));
  }

  /** Returns an array of random length, from 0 to `max`, filled by calling `make`. */
  many<T>(max: number, make: () => T): T[] {
    return Array.from({ length: this.between(0, max) }, make);
  }

  /** Returns the result of `make` with the given probability, otherwise undefined. */
  maybe<T>(probability: number, make: () => T): T | undefined {
    return this.chance(probability) ? make() : undefined;
  }
}
