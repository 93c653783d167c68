import { unreachable } from "@bulrush/base";
import { Op, type SelectorNode } from "./node.ts";

/**
 * A condition on one label that is necessary, but not always sufficient, for a selector to match. Indexes use
 * restrictions to find candidates.
 */
export interface LabelRestriction {
  readonly mustBePresent: boolean;
  readonly mustBeAbsent: boolean;
  /**
   * The values that the selector allows for the label, sorted. `undefined` allows any value; an empty array means that
   * the selector never matches.
   */
  readonly mustHaveOneOfValues: readonly string[] | undefined;
}

/** Restrictions keyed by label name. Labels without an entry are unrestricted. */
export type LabelRestrictions = ReadonlyMap<string, LabelRestriction>;

const PRESENT: LabelRestriction = { mustBePresent: true, mustBeAbsent: false, mustHaveOneOfValues: undefined };
const ABSENT: LabelRestriction = { mustBePresent: false, mustBeAbsent: true, mustHaveOneOfValues: undefined };

function oneOf(values: readonly string[]): LabelRestriction {
  return { mustBePresent: true, mustBeAbsent: false, mustHaveOneOfValues: values };
}

function intersect(a: LabelRestriction, b: LabelRestriction): LabelRestriction {
  let values = a.mustHaveOneOfValues ?? b.mustHaveOneOfValues;
  if (a.mustHaveOneOfValues !== undefined && b.mustHaveOneOfValues !== undefined) {
    const allowed = new Set(b.mustHaveOneOfValues);
    values = a.mustHaveOneOfValues.filter((value) => allowed.has(value));
  }
  return {
    mustBePresent: a.mustBePresent || b.mustBePresent,
    mustBeAbsent: a.mustBeAbsent || b.mustBeAbsent,
    mustHaveOneOfValues: values,
  };
}

/** Merges one label's restrictions from the operands of an `||`. Returns `undefined` if the label is unrestricted. */
function anyOf(alternatives: readonly LabelRestriction[]): LabelRestriction | undefined {
  const mustBePresent = alternatives.every((restriction) => restriction.mustBePresent);
  const mustBeAbsent = alternatives.every((restriction) => restriction.mustBeAbsent);
  const values = alternatives.some((restriction) => restriction.mustHaveOneOfValues === undefined)
    ? undefined
    : [...new Set(alternatives.flatMap((restriction) => restriction.mustHaveOneOfValues ?? []))].sort();
  if (!mustBePresent && !mustBeAbsent && values === undefined) return undefined;
  return { mustBePresent, mustBeAbsent, mustHaveOneOfValues: values };
}

/** Adds the label restrictions that a selector node implies to `out`, intersecting them with those already there. */
function collectRestrictions(node: SelectorNode, out: Map<string, LabelRestriction>): void {
  switch (node.op) {
    case Op.and:
      for (const operand of node.operands) collectRestrictions(operand, out);
      return;
    case Op.or:
      for (const [label, restriction] of unionRestrictions(node.operands)) addRestriction(label, restriction, out);
      return;
    case Op.has:
    case Op.contains:
    case Op.startsWith:
    case Op.endsWith:
      return addRestriction(node.label, PRESENT, out);
    case Op.equal:
      return addRestriction(node.label, oneOf([node.value]), out);
    case Op.in:
      return addRestriction(node.label, oneOf([...node.values]), out);
    case Op.not:
      if (node.operands[0].op === Op.has) addRestriction(node.operands[0].label, ABSENT, out);
      return;
    case Op.all:
    case Op.global:
    case Op.notEqual:
    case Op.notIn:
      // These terms cannot be indexed.
      return;
    default:
      return unreachable(node);
  }
}

function addRestriction(label: string, restriction: LabelRestriction, out: Map<string, LabelRestriction>): void {
  const existing = out.get(label);
  out.set(label, existing === undefined ? restriction : intersect(existing, restriction));
}

/**
 * Returns the per-label conditions that every match of an `||` group must meet. Uses a single pass, because merging the
 * operands pairwise would take quadratic time.
 */
function unionRestrictions(operands: readonly SelectorNode[]): LabelRestrictions {
  const byLabel = new Map<string, LabelRestriction[]>();
  for (const [index, operand] of operands.entries()) {
    for (const [label, restriction] of restrictionsOf(operand)) {
      const list = byLabel.get(label);
      if (list !== undefined) list.push(restriction);
      else if (index === 0) byLabel.set(label, [restriction]);
    }
  }
  const out = new Map<string, LabelRestriction>();
  for (const [label, list] of byLabel) {
    const restriction = list.length === operands.length ? anyOf(list) : undefined;
    if (restriction !== undefined) out.set(label, restriction);
  }
  return out;
}

/**
 * Returns, for each label, the conditions that every match of a selector must meet. Omits labels without conditions.
 */
export function restrictionsOf(node: SelectorNode): LabelRestrictions {
  if (node.op === Op.or) return unionRestrictions(node.operands);
  const out = new Map<string, LabelRestriction>();
  collectRestrictions(node, out);
  return out;
}
