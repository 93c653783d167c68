import { pushAll } from "@bulrush/base";
import { parseIPv4 } from "@bulrush/ip";
import { invalid } from "../invalid.ts";
import type { KernelElement } from "../object/element-codec.ts";
import type { MapShape, SetShape } from "../operation.ts";
import type { Verdict } from "../statement.ts";
import { boundaries, formatInterval, joinBoundaries, parseInterval } from "./interval.ts";
import { decodeKey, encodeKey, keyShape, type KeyShape } from "./key-shape.ts";

/** The text form of a catch-all element, which matches every other key. Only other programs create these elements. */
const CATCHALL_TEXT = "*";

/**
 * Returns the key layout of a set. Throws NFT_INVALID for an interval set with a concatenated key, because the kernel
 * takes seconds to update such sets.
 */
export function setKeyShape(set: SetShape): KeyShape {
  if (set.interval && set.key.length > 1)
    throw invalid("set: intervals are not supported with a concatenated key in", set.name);
  return keyShape(set.key);
}

/** Converts set elements from text to kernel form. Throws NFT_INVALID for the first invalid element. */
export function encodeSetElements(set: SetShape, texts: readonly string[]): KernelElement[] {
  const shape = setKeyShape(set);
  const elements: KernelElement[] = [];
  for (const text of texts) {
    if (text === CATCHALL_TEXT) elements.push({ key: new Uint8Array(0), end: false, catchall: true });
    else if (set.interval) pushAll(elements, boundaries(parseInterval(shape, text)));
    else elements.push({ key: encodeKey(shape, text), end: false });
  }
  return elements;
}

/**
 * Parses the elements of a non-interval IPv4 set into 32-bit integers. Returns `undefined` for other set types or if
 * any element is not an IPv4 address.
 */
export function ipv4Words(set: SetShape, texts: readonly string[]): Uint32Array | undefined {
  if (set.interval || set.key.length !== 1 || set.key[0] !== "ipv4_addr") return undefined;
  const words = new Uint32Array(texts.length);
  for (let i = 0; i < texts.length; i++) {
    const word = parseIPv4(texts[i] ?? "");
    if (word === undefined) return undefined;
    words[i] = word;
  }
  return words;
}

/** Converts set elements read from the kernel to canonical text. */
export function decodeSetElements(shape: KeyShape, interval: boolean, elements: readonly KernelElement[]): Set<string> {
  const texts = new Set<string>();
  if (interval) {
    const plain = elements.filter((element) => element.catchall !== true);
    for (const range of joinBoundaries(plain)) texts.add(formatInterval(shape, range));
    if (plain.length < elements.length) texts.add(CATCHALL_TEXT);
    return texts;
  }
  for (const element of elements) texts.add(element.catchall === true ? CATCHALL_TEXT : decodeKey(shape, element.key));
  return texts;
}

export function encodeMapElements(
  map: MapShape,
  elements: readonly (readonly [key: string, verdict: Verdict | undefined])[],
): KernelElement[] {
  const shape = keyShape([map.key]);
  return elements.map(([text, verdict]) => ({
    ...(text === CATCHALL_TEXT
      ? { key: new Uint8Array(0), end: false, catchall: true }
      : { key: encodeKey(shape, text), end: false }),
    ...(verdict === undefined ? {} : { verdict }),
  }));
}

/**
 * Decodes verdict map elements. An unsupported verdict decodes as `continue`, so that the next reconciliation replaces
 * it.
 */
export function decodeMapElements(shape: KeyShape, elements: readonly KernelElement[]): Map<string, Verdict> {
  const verdicts = new Map<string, Verdict>();
  for (const element of elements)
    verdicts.set(
      element.catchall === true ? CATCHALL_TEXT : decodeKey(shape, element.key),
      element.verdict ?? { kind: "continue" },
    );
  return verdicts;
}
