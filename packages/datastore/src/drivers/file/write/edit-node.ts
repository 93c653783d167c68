import { isObject, sameValue } from "@bulrush/model";
import { type Document, isMap, isScalar, isSeq, type Node, Scalar, type YAMLMap, type YAMLSeq } from "yaml";

/**
 * Sets the value at `path` in a YAML document, preserving unchanged nodes and their comments. The edited subtree must
 * not contain referenced anchors.
 */
export function setAt(document: Document, path: readonly (string | number)[], value: unknown): void {
  const node = path.length === 0 ? document.contents : document.getIn(path, true);
  const next = mergeNode(document, node, value);
  if (path.length === 0) document.contents = next;
  else document.setIn(path, next);
}

function mergeNode(document: Document, node: unknown, value: unknown): Node {
  if (isMap(node) && isObject(value)) return mergeMap(document, node, value);
  if (isSeq(node) && Array.isArray(value)) return mergeList(document, node, value);
  if (isScalar(node) && (typeof value !== "object" || value === null)) {
    if (node.value === value) return node;
    const scalar = new Scalar(value);
    const { comment, commentBefore, spaceBefore } = node;
    Object.assign(scalar, { comment, commentBefore, spaceBefore });
    return scalar;
  }
  return document.createNode(value);
}

function mergeMap(document: Document, map: YAMLMap, value: Readonly<Record<string, unknown>>): YAMLMap {
  const nameOf = (key: unknown): string => String(isScalar(key) ? key.value : key);
  map.items = map.items.filter(({ key }) => value[nameOf(key)] !== undefined);
  const existing = new Map(map.items.map((pair) => [nameOf(pair.key), pair]));
  for (const [name, field] of Object.entries(value)) {
    if (field === undefined) continue;
    const pair = existing.get(name);
    if (pair === undefined) map.items.push(document.createPair(name, field));
    else pair.value = mergeNode(document, pair.value, field);
  }
  // When an empty YAML map (`{}`) gains fields, switch it to block style for readability.
  if (existing.size === 0) map.flow = Object.keys(value).length === 0;
  return map;
}

/**
 * Updates a YAML sequence. The common prefix and suffix keep their nodes, and the other entries are merged by position.
 */
function mergeList(document: Document, list: YAMLSeq, value: readonly unknown[]): YAMLSeq {
  const nodes = list.items;
  const equalsAt = (index: number, entry: unknown): boolean => {
    const node = nodes[index];
    return isNodeLike(node) && sameValue(node.toJS(document), entry);
  };
  let head = 0;
  while (head < Math.min(nodes.length, value.length) && equalsAt(head, value[head])) head++;
  let tail = 0;
  while (
    tail < Math.min(nodes.length, value.length) - head &&
    equalsAt(nodes.length - 1 - tail, value[value.length - 1 - tail])
  )
    tail++;
  const before = nodes.slice(head, nodes.length - tail);
  const between = value.slice(head, value.length - tail).map((entry, i) => mergeNode(document, before[i], entry));
  if (nodes.length === 0) list.flow = value.length === 0;
  list.items = [...nodes.slice(0, head), ...between, ...nodes.slice(nodes.length - tail)];
  return list;
}

function isNodeLike(node: unknown): node is Node {
  return isMap(node) || isSeq(node) || isScalar(node);
}
