import { base64Url, sha224 } from "@bulrush/base";
import { SelectorError } from "./errors.ts";
import { evaluateNode, type LabelReader } from "./evaluate.ts";
import { formatNode } from "./format.ts";
import { mapNode, prefixNode } from "./map-node.ts";
import { Op, type SelectorNode } from "./node.ts";
import { parseNode, type SelectorBounds } from "./parser.ts";
import { type LabelRestrictions, restrictionsOf } from "./restrictions.ts";

/**
 * An immutable parsed selector. Its text, ID and restrictions are computed lazily and cached.
 *
 * The calculation graph treats selectors with equal `text`, and therefore equal `id`, as the same selector.
 */
export class Selector {
  readonly root: SelectorNode;
  #text: string | undefined = undefined;
  #id: string | undefined = undefined;
  #termCount: number | undefined = undefined;
  #restrictions: LabelRestrictions | undefined = undefined;

  constructor(root: SelectorNode) {
    this.root = root;
  }

  /** The canonical text: equal for selectors that differ only in spelling. */
  get text(): string {
    return (this.#text ??= formatNode(this.root));
  }

  /** The ID of this selector's IP set: `s:` followed by a 38-character hash of the canonical text. */
  get id(): string {
    return (this.#id ??= `s:${base64Url(sha224(`s:${this.text}`))}`);
  }

  /** The per-label conditions that every match must satisfy. */
  get restrictions(): LabelRestrictions {
    return (this.#restrictions ??= restrictionsOf(this.root));
  }

  /** The number of label conditions and constants, which bounds the cost of one evaluation. */
  get termCount(): number {
    return (this.#termCount ??= countTerms(this.root));
  }

  /** Returns true if the labels satisfy the selector. Does not allocate. */
  evaluate(labels: LabelReader): boolean {
    return evaluateNode(this.root, labels);
  }

  toString(): string {
    return this.text;
  }
}

/**
 * Parses a selector. Blank text means `all()`.
 *
 * @throws {SelectorError} If the text has a syntax error or exceeds `bounds`.
 */
export function parseSelector(text: string, bounds?: SelectorBounds): Selector {
  return new Selector(parseNode(text, bounds));
}

/** A parsed selector or a parse error. */
export type SelectorResult =
  | { readonly ok: true; readonly selector: Selector }
  | { readonly ok: false; readonly error: SelectorError };

/** Parses a selector like {@link parseSelector}, but returns parse errors instead of throwing them. */
export function tryParseSelector(text: string, bounds?: SelectorBounds): SelectorResult {
  try {
    return { ok: true, selector: parseSelector(text, bounds) };
  } catch (error) {
    if (error instanceof SelectorError) return { ok: false, error };
    throw error;
  }
}

/** Returns the canonical form of a selector, or `text` unchanged if it is invalid. */
export function normalizeSelector(text: string): string {
  const result = tryParseSelector(text);
  return result.ok ? result.selector.text : text;
}

/**
 * Returns the selector with `prefix` added to every label name. Throws SELECTOR_UNWRITABLE if a name becomes invalid.
 */
export function prefixLabels(selector: Selector, prefix: string): Selector {
  return new Selector(prefixNode(selector.root, prefix));
}

/** Returns the selector with `replace` applied to every node in post-order. */
export function mapSelector(selector: Selector, replace: (node: SelectorNode) => SelectorNode): Selector {
  const root = mapNode(selector.root, replace);
  return root === selector.root ? selector : new Selector(root);
}

function countTerms(node: SelectorNode): number {
  if (node.op !== Op.and && node.op !== Op.or && node.op !== Op.not) return 1;
  return node.operands.reduce((sum, operand) => sum + countTerms(operand), 0);
}
