/** Matches control characters, line and paragraph separators, bidirectional text controls, and the byte order mark. */
const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}\uFEFF]/gu;

/** Escapes control characters as `\uXXXX`, so that untrusted text is safe to print on one terminal or log line. */
export function printable(text: string): string {
  return text.replace(UNPRINTABLE, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** Shortens text to `maxLength` characters plus "...". A shortened result does not keep the original in memory. */
export function truncate(text: string, maxLength: number): string {
  // join() copies its inputs into one flat string, whereas a slice refers to its parent.
  return text.length <= maxLength ? text : [text.slice(0, maxLength), "..."].join("");
}
