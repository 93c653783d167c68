export { SelectorError } from "./errors.ts";
export type { LabelReader } from "./evaluate.ts";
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
export { readSelector } from "./read-selector.ts";
export {
  mapSelector,
  normaliseSelector,
  parseSelector,
  prefixLabels,
  Selector,
  tryParseSelector,
} from "./selector.ts";
