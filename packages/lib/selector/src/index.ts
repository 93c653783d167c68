export { evaluateNode, type LabelReader } from "./evaluate.ts";
export { explainMismatch } from "./explain.ts";
export {
  compareLabel,
  hasLabel,
  labelInSet,
  MAX_LABEL_LENGTH,
  notNode,
  Op,
  type SelectorNode,
} from "./node.ts";
export { AUTHORED_BOUNDS, type SelectorBounds } from "./parser.ts";
export { tryParseSelectorCached } from "./parse-cache.ts";
export {
  mapSelector,
  normalizeSelector,
  parseSelector,
  prefixLabels,
  Selector,
  tryParseSelector,
} from "./selector.ts";
