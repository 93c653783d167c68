import { weakCache } from "@bulrush/base";
import QuickLRU from "quick-lru";
import { AUTHORED_BOUNDS, DEFAULT_BOUNDS, type SelectorBounds } from "./parser.ts";
import { type SelectorResult, tryParseSelector } from "./selector.ts";

/**
 * Number of parsed selectors in each of the LRU cache's two generations. Together with MAX_LENGTH, it limits the cached
 * text to about 4 MB.
 */
const GENERATION_SIZE = 2048;
/** A longer selector is parsed each time instead of being cached. */
const MAX_LENGTH = 512;

interface Entry {
  readonly result: SelectorResult;
  /** Whether the selector was parsed under the stricter {@link AUTHORED_BOUNDS}. */
  readonly isAuthored: boolean;
}

const cache = weakCache(() => new QuickLRU<string, Entry>({ maxSize: GENERATION_SIZE }));

/**
 * Parses a selector like {@link tryParseSelector}, with an LRU cache. Validation and translation parse each selector
 * several times, and many policies repeat the same selectors. The returned selectors are immutable and shared.
 */
export function tryParseSelectorCached(text: string, bounds: SelectorBounds = DEFAULT_BOUNDS): SelectorResult {
  if (text.length > MAX_LENGTH || (bounds !== AUTHORED_BOUNDS && bounds !== DEFAULT_BOUNDS))
    return tryParseSelector(text, bounds);
  const isAuthored = bounds === AUTHORED_BOUNDS;
  const cached = cache().get(text);
  if (cached !== undefined && (cached.isAuthored || !isAuthored)) return cached.result;
  const result = tryParseSelector(text, bounds);
  if (result.ok) cache().set(text, { result, isAuthored });
  return result;
}
