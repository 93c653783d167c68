/** V8 copies substrings that are shorter than this. */
const MIN_SLICE_LENGTH = 13;

/**
 * Returns an equal string that shares no memory with a longer one. Decoded strings can be V8 slices of a whole message,
 * which a long-lived key or cache entry would keep in memory.
 */
export function copyString(text: string): string {
  return text.length < MIN_SLICE_LENGTH ? text : [text.slice(0, 1), text.slice(1)].join("");
}
