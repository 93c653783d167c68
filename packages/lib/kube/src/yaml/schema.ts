import {
  Document,
  type DocumentOptions,
  isCollection,
  isMap,
  isNode,
  isScalar,
  type ParseOptions,
  type ScalarTag,
  type SchemaOptions,
  stringify,
} from "yaml";
import { mapTag, seqTag, stringTag } from "yaml/util";

type ScalarValue = string | number | boolean | null;

const SPELLINGS: readonly (readonly [ScalarValue, readonly string[]])[] = [
  [true, ["y", "Y", "yes", "Yes", "YES", "true", "True", "TRUE", "on", "On", "ON"]],
  [false, ["n", "N", "no", "No", "NO", "false", "False", "FALSE", "off", "Off", "OFF"]],
  [null, ["", "~", "null", "Null", "NULL"]],
  [Number.NaN, [".nan", ".NaN", ".NAN"]],
  [Number.POSITIVE_INFINITY, [".inf", ".Inf", ".INF", "+.inf", "+.Inf", "+.INF"]],
  [Number.NEGATIVE_INFINITY, ["-.inf", "-.Inf", "-.INF"]],
];
const KEYWORDS = new Map(SPELLINGS.flatMap(([value, words]) => words.map((word) => [word, value] as const)));

const RADIX_INTEGER = /^([-+]?)(0x[\da-f]+|0o?[0-7]+|0b[01]+)$/i;
const DECIMAL = /^[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:e[-+]?\d+)?$/i;

/**
 * Resolves an unquoted scalar as kubectl does (`resolve.go` in go.yaml.in/yaml/v2). This is YAML 1.1, except that
 * timestamps and base-60 numbers stay strings, and `0o17` and `1e3` are numbers.
 */
export function resolvePlainScalar(text: string): ScalarValue {
  const keyword = KEYWORDS.get(text);
  if (keyword !== undefined) return keyword;
  if (!/^[-+.\d]/.test(text)) return text;
  // In a number that starts with a dot, Go's YAML parser allows an underscore only between two digits.
  const digits = text.replaceAll(text.startsWith(".") ? /(?<=\d)_(?=\d)/g : /_/g, "");
  const [, sign, integer] = RADIX_INTEGER.exec(digits) ?? [];
  if (integer !== undefined) {
    const magnitude = Number(integer.replace(/^0(?=\d)/, "0o"));
    if (magnitude < 2 ** 64) return sign === "-" ? 0 - magnitude : magnitude;
  }
  return DECIMAL.test(digits) && Number.isFinite(Number(digits)) ? Number(digits) + 0 : text;
}

const nonStringTag: ScalarTag = {
  tag: "!plain",
  default: true,
  // A real RegExp is unnecessary, because the `yaml` library only calls `test`: to read a scalar, and to decide whether
  // a string needs quotes.
  test: { test: (text) => resolvePlainScalar(text) !== text } as RegExp,
  resolve: resolvePlainScalar,
  identify: (value) => value === null || typeof value === "boolean" || typeof value === "number",
  stringify: ({ value }) => JSON.stringify(value),
};

/** Characters that JSON leaves unescaped, but that kubectl rejects or reads as line breaks. */
const NEEDS_ESCAPE = /[\u007f-\u009f\u2028\u2029\ufeff\ufffe\uffff\p{Bidi_Control}]/gu;

const portableStringTag: ScalarTag = {
  ...stringTag,
  stringify(node, ...context) {
    const text = String(node.value);
    const quoted = JSON.stringify(text);
    const escaped = quoted.replace(NEEDS_ESCAPE, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`);
    // Quote strings that contain a tab, a newline or "?", because YAML parsers disagree on their unquoted form.
    const isAmbiguous = /[\t\n?]/.test(text);
    return isAmbiguous || escaped !== quoted ? escaped : (stringTag.stringify?.(node, ...context) ?? escaped);
  },
};

/** Options with which the `yaml` library reads and writes scalars in kubectl's dialect. */
export const YAML_OPTIONS: DocumentOptions & ParseOptions & SchemaOptions = {
  schema: "kubectl",
  customTags: [mapTag, seqTag, portableStringTag, nonStringTag],
  // Also quote strings that other YAML 1.1 parsers would read as a date or a base-60 number.
  compat: "yaml-1.1",
  merge: false,
  resolveKnownTags: false,
  // Skip the library's duplicate key check, because `documentValue` does it in linear time.
  uniqueKeys: false,
  // Keep excerpts of the YAML text out of error messages, because the text may contain a secret.
  prettyErrors: false,
  logLevel: "error",
};

/** Formats JSON data as one YAML document, ending in a newline, that kubectl and Bulrush read back unchanged. */
export function formatYaml(value: unknown): string {
  return stringify(value, { ...YAML_OPTIONS, aliasDuplicateObjects: false, lineWidth: 0 });
}

/** The comments of a map or list: lines above it, and a text beside a map's first field. None may have a line break. */
export type YamlBlock = { readonly before?: readonly string[]; readonly beside?: string };

/** Like {@link formatYaml}, but writes on one line each map or list that is not in `blocks`. */
export function formatCompactYaml(value: unknown, blocks: ReadonlyMap<unknown, YamlBlock>): string {
  const document = new Document(value, { ...YAML_OPTIONS, aliasDuplicateObjects: false });
  const style = (node: unknown, data: unknown): void => {
    // In flow style, kubectl's parser rejects an unquoted "::/0".
    if (isScalar(node) && String(node.value).includes(":")) node.type = "QUOTE_DOUBLE";
    if (!isCollection(node)) return;
    const { before = [], beside } = blocks.get(data) ?? {};
    node.flow = !blocks.has(data);
    node.commentBefore = before.map((line) => ` ${line}`).join("\n");
    if (beside && isMap(node) && isNode(node.items[0]?.value)) node.items[0].value.comment = ` ${beside}`;
    for (const [key, child] of Object.entries(data as object)) style(node.get(key, true), child);
  };
  style(document.contents, value);
  return document.toString({ flowCollectionPadding: false, lineWidth: 0 });
}
