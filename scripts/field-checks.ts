/**
 * Compiles the schemas to CEL that finds unknown fields, for the chart's `bulrush-fields-*` admission policies.
 *
 * The expressions use only what Kubernetes 1.30 has. They are written for the API server's limit of 1,000,000 cost units
 * per expression: `filter` costs less than half as much per element as `exists`, and type tests come last, where they
 * run only after a match or an error. In CEL, `error && false` is false, so a value of another type never fails.
 */
import { admittedFields, customResourceDefinitions, type FieldTree } from "../packages/model/src/crd.ts";
import { KINDS } from "../packages/model/src/v3/kind.ts";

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
function invalidItems(item: FieldTree, value: string, depth: number): string {
  return `${value}.filter(i${depth}, ${hasUnknown(item, `i${depth}`, depth + 1)})`;
}

/**
 * Returns CEL for an optional message about the first unknown field in `value`.
 * @param path The path of `value`, to be placed between single quotes.
 */
function describeUnknown(tree: FieldTree, value: string, path: string, depth = 0): string {
  if (tree.items) {
    const item = `i${depth}`;
    const message = describeUnknown(tree.items, item, `${path}[' + string(${value}.indexOf(${item})) + ']`, depth + 1);
    return `(type(${value}) == list ? ${invalidItems(tree.items, value, depth)} : [])[?0].optFlatMap(${item}, ${message})`;
  }
  const prefix = path === "" ? "" : `${path}.`;
  const names = Object.keys(tree.properties ?? {}).join(", ");
  const hint = names.length > MAX_HINT_LENGTH ? "kubectl explain lists the valid fields" : `expected one of ${names}`;
  const own = `${unknownNames(tree, value)}[?0].optMap(k, '${prefix}' + string(k) + ': unknown field; ${hint}')`;
  const nested = childrenOf(tree).map(
    ([name, child]) =>
      `.or(has(${value}.${name}) ? ${describeUnknown(child, `${value}.${name}`, prefix + name, depth)} : optional.none())`,
  );
  return `(type(${value}) == map ? ${own}${nested.join("")} : optional.none())`;
}

/** Returns the checks of each kind that has a CRD, by plural. `hasUnknown` and `message` are CEL expressions. */
export function fieldChecks(): Record<string, { resourceRules: object[]; hasUnknown: string; message: string }> {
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
      const message = `${describeUnknown(tree, "dyn(object)", "")}.orValue('')`;
      return [info.plural, { resourceRules, hasUnknown: hasUnknown(tree, "dyn(object)"), message }];
    }),
  );
}
