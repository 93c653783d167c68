/**
 * Compiles the schemas to CEL that finds unknown fields, for the chart's `bulrush-fields-*` admission policies.
 *
 * The expressions use only what Kubernetes 1.30 has. They are written for the API server's limit of 1,000,000 cost units
 * per expression: `filter` costs less than half as much per element as `exists`, and type tests come last, where they
 * run only after a match or an error. In CEL, `error && false` is false, so a value of another type never fails.
 */
import { admittedFields, customResourceDefinitions, type FieldTree } from "../packages/lib/model/src/crd.ts";
import { KINDS } from "../packages/lib/model/src/v3/kind.ts";

/** The longest list of valid fields in a message. The API server discards a message of more than 5 KiB. */
const MAX_HINT_LENGTH = 2000;

function hasFields({ properties, items }: FieldTree): boolean {
  return properties !== undefined || (items !== undefined && hasFields(items));
}

function childrenOf({ properties = {} }: FieldTree): [string, FieldTree][] {
  return Object.entries(properties).filter(([, child]) => hasFields(child));
}

/** Returns CEL for the list of the unknown field names in the object `value`. */
function unknownNames({ properties = {} }: FieldTree, value: string): string {
  return `${value}.filter(k, !(k in ['${Object.keys(properties).join("','")}']))`;
}

/** Returns CEL that is true if `value` has an unknown field at any level. `depth` keeps variable names distinct. */
function hasUnknown(tree: FieldTree, value: string, depth = 0): string {
  if (tree.items) return `${invalidItems(tree.items, value, depth)} != [] && type(${value}) == list`;
  const nested = childrenOf(tree).map(
    ([name, child]) => ` || has(${value}.${name}) && ${hasUnknown(child, `${value}.${name}`, depth)}`,
  );
  return `(${unknownNames(tree, value)} != []${nested.join("")}) && type(${value}) == map`;
}

/** Returns CEL for the items of the list `value` that have an unknown field. */
function invalidItems(tree: FieldTree, value: string, depth: number): string {
  const item = `i${depth}`;
  // The first term only saves time. Without it, cel-go's cost tracker takes quadratic time in the length of the list.
  return `${value}.filter(${item}, !(${item} in ['']) && ${hasUnknown(tree, item, depth + 1)})`;
}

interface Variable {
  readonly name: string;
  readonly expression: string;
}

/**
 * Returns policy variables in dependency order. The last one, `name`, describes the first unknown field in `value` by
 * its relative path, or is '' if there is none. One expression for a whole kind would take seconds to compile.
 */
function describeUnknown(tree: FieldTree, value: string, name: string): Variable[] {
  if (tree.items) {
    const invalid = `variables.${name}_invalid`;
    const message = `'[' + string(${value}.indexOf(${invalid}[0])) + ']' + variables.${name}_item`;
    return [
      { name: `${name}_invalid`, expression: invalidItems(tree.items, value, 0) },
      ...describeUnknown(tree.items, `${invalid}[0]`, `${name}_item`),
      { name, expression: `type(${value}) == list && ${invalid} != [] ? ${message} : ''` },
    ];
  }
  const names = Object.keys(tree.properties ?? {}).join(", ");
  const hint = names.length > MAX_HINT_LENGTH ? "kubectl explain lists the valid fields" : `expected one of ${names}`;
  const own = `${unknownNames(tree, value)}.map(k, '.' + string(k) + ': unknown field; ${hint}')[?0]`;
  const children = childrenOf(tree);
  const nested = children.map(([field]) => {
    const message = `variables.${name}_${field}`;
    return `has(${value}.${field}) && ${message} != '' ? '.${field}' + ${message} : `;
  });
  return [
    ...children.flatMap(([field, child]) => describeUnknown(child, `${value}.${field}`, `${name}_${field}`)),
    { name, expression: `type(${value}) == map ? ${own}.orValue(${nested.join("")}'') : ''` },
  ];
}

/** Returns the parts of each kind's policy, by plural. The variable `root` is a message that starts with a dot. */
export function fieldChecks(): Record<string, { resourceRules: object[]; hasUnknown: string; variables: Variable[] }> {
  const byPlural = Map.groupBy(customResourceDefinitions(), ({ plural }) => plural);
  return Object.fromEntries(
    KINDS.filter(({ crd }) => crd !== undefined).map((info) => {
      const resourceRules = (byPlural.get(info.plural) ?? []).map(({ manifest: { spec } }) => ({
        apiGroups: [spec.group],
        apiVersions: spec.versions.map(({ name }) => name),
        operations: ["CREATE", "UPDATE"],
        resources: [info.plural],
      }));
      const tree = admittedFields(info);
      // dyn() hides the CRD's type, which would not allow iteration over field names.
      const object = "dyn(object)";
      const variables = describeUnknown(tree, object, "root");
      return [info.plural, { resourceRules, hasUnknown: hasUnknown(tree, object), variables }];
    }),
  );
}
