import { CodedError } from "@bulrush/base";

/** Identifies a selector error. Match on the code, because messages can change. Codes are never reused. */
export type SelectorErrorCode =
  /** The selector has a syntax error. */
  | "SELECTOR_SYNTAX"
  /** The selector exceeds the length limit. */
  | "SELECTOR_TOO_LONG"
  /** The selector exceeds the nesting limit. */
  | "SELECTOR_TOO_DEEP"
  /** A programmatically supplied label name or value cannot be represented in selector syntax. */
  | "SELECTOR_UNWRITABLE";

/** Thrown when a selector cannot be parsed or constructed. */
export class SelectorError extends CodedError {
  override readonly name: string = "SelectorError";
  declare readonly code: SelectorErrorCode;
  /** Offset of the first invalid character, in UTF-16 code units. */
  readonly position: number;

  constructor(code: SelectorErrorCode, message: string, position = 0) {
    super(message, { code, op: "Parse selector" });
    this.position = position;
  }
}

/** Characters of the selector that a parse error quotes. Longer text is truncated. */
const MAX_EXCERPT_LENGTH = 24;

/** Quotes the input at `position` for an error message, truncated to {@link MAX_EXCERPT_LENGTH} characters. */
function foundAt(text: string, position: number): string {
  if (position >= text.length) return "the end";
  const word = /^(?:[A-Za-z0-9_./-]+|[\s\S])/u.exec(text.slice(position, position + MAX_EXCERPT_LENGTH + 1))?.[0] ?? "";
  return word.length > MAX_EXCERPT_LENGTH ? `"${word.slice(0, MAX_EXCERPT_LENGTH)}..."` : `"${word}"`;
}

/** Returns a SELECTOR_SYNTAX error for `text` at `position`. */
export function syntaxError(text: string, position: number, expected: string): SelectorError {
  const found = foundAt(text, position);
  const message = `Cannot parse selector at position ${position}: expected ${expected}, found ${found}`;
  return new SelectorError("SELECTOR_SYNTAX", message, position);
}
