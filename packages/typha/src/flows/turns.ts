import { setImmediate as yieldToEventLoop } from "node:timers/promises";

const ITEMS_PER_TURN = 50;

/** Resolves when the caller may do about a millisecond of work. */
export type NextTurn = () => Promise<void>;

/** Gives one waiter a turn per iteration of the event loop, so that no number of queries delays policy updates. */
export function createTurns(): NextTurn {
  let last = Promise.resolve();
  return () => (last = last.then(() => yieldToEventLoop()));
}

/** Yields a few of the items per turn. */
export async function* inTurns<T>(items: Iterable<T>, nextTurn: NextTurn): AsyncGenerator<T[]> {
  let slice: T[] = [];
  for (const item of items) {
    if (slice.push(item) < ITEMS_PER_TURN) continue;
    yield slice;
    slice = [];
    await nextTurn();
  }
  if (slice.length > 0) yield slice;
}
