import { syntaxError } from "./errors.ts";
import { MAX_LABEL_LENGTH } from "./node.ts";

/** Token kinds. A complete function call, such as `has(a)` or `all()`, is a single token. */
export const Token = {
  end: 0,
  label: 1,
  has: 2,
  all: 3,
  global: 4,
  leftParen: 5,
  rightParen: 6,
  leftBrace: 7,
  rightBrace: 8,
  comma: 9,
  string: 10,
  equal: 11,
  notEqual: 12,
  not: 13,
  and: 14,
  or: 15,
  contains: 16,
  startsWith: 17,
  endsWith: 18,
  in: 19,
  notIn: 20,
} as const;

export type Token = (typeof Token)[keyof typeof Token];

/** The operators of one or two words. Whitespace between the words is optional. */
const OPERATOR_WORDS = [
  [Token.in, "", "in"],
  [Token.notIn, "not", "in"],
  [Token.contains, "", "contains"],
  [Token.startsWith, "starts", "with"],
  [Token.endsWith, "ends", "with"],
] as const;

/** ASCII lookup table that is 1 for the characters allowed in label names: A-Z a-z 0-9 _ . / - */
const LABEL_CHAR = new Uint8Array(128);
for (const char of "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_./-")
  LABEL_CHAR[char.charCodeAt(0)] = 1;

function isLabelChar(code: number): boolean {
  return code < 128 && LABEL_CHAR[code] === 1;
}

/**
 * Tokenizes a selector without allocating token objects; `token`, `start` and `value` describe the current token.
 * Keywords such as `in` and `contains` are operators directly after a label, and label names elsewhere.
 */
export class Lexer {
  readonly text: string;
  /** Kind of the current token. */
  token: Token = Token.end;
  /** Offset at which the current token starts. */
  start = 0;
  /** The label name of a label or `has` token, or the contents of a string token. Stale for other tokens. */
  value = "";
  /** Offset at which to scan for the next token. */
  #position = 0;

  constructor(text: string) {
    this.text = text;
  }

  /** Moves to the next token and returns its kind. Throws SELECTOR_SYNTAX. */
  next(): Token {
    const afterLabel = this.token === Token.label;
    const { text } = this;
    const start = this.#skipWhitespace(this.#position);
    this.start = start;
    if (start >= text.length) return this.#consume(Token.end, 0);
    switch (text[start]) {
      case "(":
        return this.#consume(Token.leftParen, 1);
      case ")":
        return this.#consume(Token.rightParen, 1);
      case "{":
        return this.#consume(Token.leftBrace, 1);
      case "}":
        return this.#consume(Token.rightBrace, 1);
      case ",":
        return this.#consume(Token.comma, 1);
      case '"':
      case "'":
        return this.#string();
      case "=":
        return this.#pair(Token.equal);
      case "&":
        return this.#pair(Token.and);
      case "|":
        return this.#pair(Token.or);
      case "!":
        if (text[start + 1] === "=") return this.#consume(Token.notEqual, 2);
        return this.#consume(Token.not, 1);
      default:
        return afterLabel ? this.#operatorWord() : this.#labelOrFunction();
    }
  }

  #consume(token: Token, length: number): Token {
    this.#position = this.start + length;
    return (this.token = token);
  }

  /** Consumes an operator that consists of the same character twice. */
  #pair(token: Token): Token {
    const char = this.text.charAt(this.start);
    if (this.text[this.start + 1] !== char) throw syntaxError(this.text, this.start, `"${char}${char}"`);
    return this.#consume(token, 2);
  }

  #skipWhitespace(from: number): number {
    const { text } = this;
    let offset = from;
    while (text[offset] === " " || text[offset] === "\t") offset++;
    return offset;
  }

  #labelEnd(from: number, expected: string): number {
    const { text } = this;
    let offset = from;
    while (isLabelChar(text.charCodeAt(offset))) offset++;
    if (offset === from) throw syntaxError(text, from, expected);
    if (offset - from > MAX_LABEL_LENGTH)
      throw syntaxError(text, from, `a label of at most ${MAX_LABEL_LENGTH} characters`);
    return offset;
  }

  #string(): Token {
    const quote = this.text.charAt(this.start);
    const end = this.text.indexOf(quote, this.start + 1);
    if (end < 0) throw syntaxError(this.text, this.text.length, `${quote} to end the string`);
    this.value = this.text.slice(this.start + 1, end);
    return this.#consume(Token.string, end + 1 - this.start);
  }

  #labelOrFunction(): Token {
    const { text, start } = this;
    const end = this.#labelEnd(start, 'a label, "(", "!", has(), all() or global()');
    const word = text.slice(start, end);
    // Whitespace is not allowed before a function's parenthesis, so `all (` is a syntax error.
    if (text[end] === "(") {
      if (word === "has") return this.#has(end + 1);
      if (word === "all") return this.#close(Token.all, end + 1);
      if (word === "global") return this.#close(Token.global, end + 1);
    }
    this.value = word;
    return this.#consume(Token.label, word.length);
  }

  #has(from: number): Token {
    const begin = this.#skipWhitespace(from);
    const end = this.#labelEnd(begin, 'a label after "has("');
    this.value = this.text.slice(begin, end);
    return this.#close(Token.has, end);
  }

  #close(token: Token, from: number): Token {
    const end = this.#skipWhitespace(from);
    if (this.text[end] !== ")") throw syntaxError(this.text, end, '")"');
    return this.#consume(token, end + 1 - this.start);
  }

  #operatorWord(): Token {
    const { text, start } = this;
    for (const [token, first, last] of OPERATOR_WORDS) {
      if (!text.startsWith(first, start)) continue;
      const lastStart = this.#skipWhitespace(start + first.length);
      const end = lastStart + last.length;
      if (text.startsWith(last, lastStart) && !isLabelChar(text.charCodeAt(end)))
        return this.#consume(token, end - start);
    }
    throw syntaxError(text, start, `an operator after label "${this.value}"`);
  }
}
