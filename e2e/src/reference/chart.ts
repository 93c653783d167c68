/** The reference of the Helm chart's values. */
import assert from "node:assert/strict";
import { isMap, type Node, parseDocument, type Scalar, stringify, type YAMLMap } from "yaml";
import { code, type Page, prose, read, table } from "./page.ts";

type Values = YAMLMap<Scalar<string>, Node>;
type Row = [path: string, description: string];

/** Maps that are described as one value. */
const WHOLE_MAP = /(?:resources|podSecurityContext|nodeSelector|digests)$/i;

/** Returns a map's entries with the comment above each. The parser gives the first comment to the map itself. */
function entriesOf(map: Values) {
  return map.items.map(({ key, value }, index) => ({
    name: key.value,
    value,
    comment: (key.commentBefore ?? (index === 0 ? map.commentBefore : "") ?? "").replaceAll(/\s+/g, " ").trim(),
    children: isMap(value) && value.items.length > 0 ? (value as Values) : undefined,
  }));
}

/** Returns a row for each value. A group's comment has its own row, or describes a first value without a comment. */
function valueRows(map: Values, prefix = "", groupComment = ""): Row[] {
  return entriesOf(map).flatMap(({ name, value, comment, children }, index): Row[] => {
    const text = comment || (index === 0 ? groupComment : "");
    if (children && !WHOLE_MAP.test(name)) {
      const rows = valueRows(children, `${prefix}${name}.`, text);
      return text && entriesOf(children)[0]?.comment ? [[`${prefix}${name}.*`, prose(text)], ...rows] : rows;
    }
    const nested = children ? entriesOf(children).map((child) => child.comment) : [];
    const description = [text, ...nested].filter(Boolean).join(" ").trim();
    assert.ok(description, `Describe ${prefix}${name} with a comment in values.yaml`);
    const yaml = stringify(value?.toJSON(), { collectionStyle: "flow", lineWidth: 0 }).trim();
    return [[prefix + name, `${prose(description)} Default: ${code(yaml)}.`]];
  });
}

export function helmValuesPage(): Page {
  const source = "deploy/helm/bulrush/values.yaml";
  const rows = valueRows(parseDocument(read(source)).contents as Values);
  const groups = Map.groupBy(rows, ([path]) => /^(\w+)\./.exec(path)?.[1] ?? "Top-level values");
  const blocks = [
    "# Helm values",
    "Unknown names, wrong types and contradictory values fail at render time. The [chart's README](../../deploy/helm/bulrush/README.md) describes its hooks, CRDs and certificates.",
    ...[...groups].flatMap(([group, values]) => [
      `## ${group}`,
      table(
        ["Value", "Description"],
        values.map(([path, text]) => [code(path), text]),
      ),
    ]),
  ];
  return { source, blocks };
}
