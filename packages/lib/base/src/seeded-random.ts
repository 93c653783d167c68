/** Returns a random number in [0, 1), like `Math.random`. */
export type Random = () => number;

/**
 * Creates a deterministic random number generator (mulberry32) for jitter and tests. It is not cryptographically
 * secure. Only the low 32 bits of `seed` are used.
 */
export function seededRandom(seed: number): Random {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}
