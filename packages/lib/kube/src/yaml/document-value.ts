import { isObject } from "@bulrush/model";
import {
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  type Scalar,
  type YAMLMap,
  YAMLParseError,
} from "yaml";
import { resolvePlainScalar } from "./schema.ts";

/** Limit on YAML alias expansion, as a multiple of the document's length. Beyond it, parsing fails. */
const MAX_EXPANSION_FACTOR = 100;
/** Characters that aliases may expand a file to, or twice its length if that is more. Beyond it, parsing fails. */
const MAX_EXPANDED_SIZE = 16 * 1024 * 1024;

/**
 * Converts a document parsed with `YAML_OPTIONS` to the data that kubectl would send. Unlike `Document.toJS`, a merge
 * key overrides the keys before it. An alias shares its anchor's value.
 *
 * @param fileLength The length of the whole file, whose documents share the expansion limit in proportion to their
 *   length.
 * @param onRepeatedKey If set, a repeated key is no error, and its last value wins.
 * @throws YAMLParseError for a syntax error, an invalid or duplicate key, or an unknown or excessive alias.
 */
export function documentValue(
  document: Document,
  fileLength: number,
  onRepeatedKey?: (name: string, offset: number) => void,
): unknown {
  const [syntaxError] = document.errors;
  if (syntaxError !== undefined) throw syntaxError;
  const [start = 0, end = 0] = document.range ?? [];
  const share = Math.max(2, MAX_EXPANDED_SIZE / fileLength);
  const maxSize = Math.min(MAX_EXPANSION_FACTOR, share) * (end - start);
  const anchors = new Map<string, { readonly value: unknown; readonly size: number }>();
  let size = 0;

  function nodeValue(node: unknown): unknown {
    if (!isNode(node)) return null;
    if (isAlias(node)) {
      const anchor = anchors.get(node.source) ?? fail(node, "Unknown or recursive alias");
      size += anchor.size;
      return size > maxSize ? fail(node, "Excessive alias count") : anchor.value;
    }
    const sizeBefore = size;
    const value = isMap(node) ? mapValue(node) : isSeq(node) ? node.items.map(nodeValue) : scalarValue(node);
    size += 1 + (typeof value === "string" ? value.length : 0);
    if (node.anchor !== undefined) anchors.set(node.anchor, { value, size: size - sizeBefore });
    return value;
  }

  function mapValue(map: YAMLMap): unknown {
    const names = new Set<string>();
    const entries = map.items.flatMap(({ key, value }): [string, unknown][] => {
      if (isScalar(key) && key.type === "PLAIN" && key.value === "<<") {
        const sources = [nodeValue(value)].flat().reverse();
        return sources.flatMap((source) =>
          isObject(source) ? Object.entries(source) : fail(key, "Can only merge maps"),
        );
      }
      const name = keyName(nodeValue(key)) ?? fail(key, "Map keys must be strings, numbers or booleans");
      if (names.has(name)) {
        if (onRepeatedKey === undefined) fail(key, "Map keys must be unique");
        onRepeatedKey(name, (isNode(key) && key.range?.[0]) || start);
      }
      names.add(name);
      return [[name, nodeValue(value)]];
    });
    return Object.fromEntries(entries);
  }

  return nodeValue(document.contents);
}

function scalarValue(node: Scalar): unknown {
  const tag = node.tag?.replace("tag:yaml.org,2002:", "");
  if (tag === "binary") return Buffer.from(String(node.value), "base64").toString();
  if (tag !== "int" && tag !== "float" && tag !== "bool" && tag !== "null") return node.value;
  const value = resolvePlainScalar(String(node.value));
  return typeof value === "string" ? fail(node, `Invalid !!${tag} value`) : value;
}

function keyName(key: unknown): string | undefined {
  return typeof key === "string" || typeof key === "number" || typeof key === "boolean" ? String(key) : undefined;
}

function fail(node: unknown, message: string): never {
  const [start = 0, end = 0] = (isNode(node) ? node.range : undefined) ?? [];
  throw new YAMLParseError([start, end], "UNEXPECTED_TOKEN", message);
}
