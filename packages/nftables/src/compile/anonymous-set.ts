import { type Boundary, boundaries, type Interval, mergeIntervals } from "../element/interval.ts";
import { invalid } from "../invalid.ts";
import type { Right } from "../statement.ts";
import { hex } from "../wire/bytes.ts";
import type { OperandShape } from "./operand-shape.ts";

/** An unnamed set that the kernel creates and deletes together with its rule. */
export interface AnonymousSet {
  readonly datatype: number;
  readonly bytes: number;
  readonly order: "big" | "host";
  readonly interval: boolean;
  /** The elements, sorted by key. Only interval sets contain end markers. */
  readonly elements: readonly Boundary[];
}

type AnonymousElements = Extract<Right, { kind: "anonymous" }>["elements"];

/**
 * Normalizes the elements of an anonymous set into sorted, non-overlapping intervals. A single value becomes an
 * interval with equal bounds. Throws NFT_INVALID for an empty set or an invalid element.
 */
export function anonymousIntervals(shape: OperandShape, elements: AnonymousElements): Interval[] {
  if (elements.length === 0) throw invalid("anonymous set", "{}");
  return mergeValues(
    elements.map((element) => {
      if (typeof element !== "object") {
        const key = shape.encode(element);
        return { first: key, last: key };
      }
      if (shape.order !== "big" && shape.bytes > 1)
        throw invalid("range on a host-byte-order field, starting at", element.first);
      const interval = { first: shape.encode(element.first), last: shape.encode(element.last) };
      if (Buffer.compare(interval.first, interval.last) > 0) throw invalid("range", `${element.first}-${element.last}`);
      return interval;
    }),
    elements.some((element) => typeof element === "object"),
  );
}

/** Sorts and deduplicates intervals. Adjacent values are merged only if the set already contains a range. */
function mergeValues(intervals: readonly Interval[], hasRanges: boolean): Interval[] {
  if (hasRanges) return mergeIntervals(intervals);
  const sorted = [...intervals].sort((a, b) => Buffer.compare(a.first, b.first));
  return sorted.filter(
    (interval, i) => i === 0 || Buffer.compare(interval.first, sorted[i - 1]?.first ?? interval.first) !== 0,
  );
}

export function isSingle(interval: Interval): boolean {
  return Buffer.compare(interval.first, interval.last) === 0;
}

export function anonymousSet(shape: OperandShape, intervals: readonly Interval[]): AnonymousSet {
  const interval = !intervals.every(isSingle);
  return {
    datatype: shape.datatype,
    bytes: shape.bytes,
    order: shape.order,
    interval,
    elements: interval ? intervals.flatMap(boundaries) : intervals.map(({ first }) => ({ key: first, end: false })),
  };
}

/** Returns the canonical text of an anonymous set, for comparing rules. Sets with equal contents have equal text. */
export function anonymousSetKey(set: Pick<AnonymousSet, "datatype" | "interval" | "elements">): string {
  const elements = [...set.elements].sort((a, b) => Buffer.compare(a.key, b.key) || Number(b.end) - Number(a.end));
  // nft adds an end marker at key zero. An end marker before the first interval has no effect, so ignore it.
  while (elements[0]?.end === true) elements.shift();
  const text = elements.map((element) => `${hex(element.key)}${element.end ? "!" : ""}`).join(",");
  return `{${set.datatype}${set.interval ? " interval" : ""} ${text}}`;
}
