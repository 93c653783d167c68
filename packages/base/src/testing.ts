/** Test support: `@bulrush/base/testing`. */
import { type Random, seededRandom } from "./seeded-random.ts";

let random: Random | undefined;

/**
 * Replaces `Math.random` in tests and harnesses: one sequence per process, seeded on first use from BULRUSH_SEED
 * (default 1). The test runner and the scenario runner print the seed.
 */
export function testRandom(): number {
  random ??= seededRandom(Number(process.env["BULRUSH_SEED"] ?? 1));
  return random();
}
