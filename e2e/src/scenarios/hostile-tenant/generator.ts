/**
 * Generates oversized objects from the schemas of the kinds that a tenant can write, so new fields are covered
 * automatically. The API server decides how large each object can be; see `fit.ts`.
 */
import { seededRandom } from "@bulrush/base";
import { CALICO_V3, type KindInfo, KINDS } from "@bulrush/model";
import { toOpenApi } from "@bulrush/model/crd";
import { Choices } from "@bulrush/testkit";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { companionsOf, POD_ANNOTATIONS, scalar } from "./field-values.ts";
import { TENANT, times, unusedAddress, USED_SERVICE } from "./resources.ts";

interface Schema {
  readonly type?: string;
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly maxItems?: number;
  readonly "x-kubernetes-list-type"?: string;
  readonly additionalProperties?: Schema;
}

/**
 * A resource field that the test generator can enlarge. In `path`, `[]` stands for a list item, `{key}` and `{value}`
 * for the parts of a map entry, and `{depth}` for a deeply nested field that is not in the schema.
 */
interface Field {
  readonly kind: KindInfo;
  readonly root: Schema;
  readonly path: string;
  readonly isCollection: boolean;
}

/** Builds a Kubernetes test object in which selected fields are enlarged to a requested size. */
export interface Template {
  readonly description: string;
  /** Largest size to try. Infinite if the object should be as large as the API server accepts. */
  readonly maxSize: number;
  /**
   * Builds the test object. `size` is the enlarged field's item count, string length or nesting depth. If several
   * fields are enlarged, `size` is the product of their sizes.
   */
  build(size: number): KubeObject;
}

const STRING: Schema = { type: "string" };
const STRING_MAP: Schema = { type: "object", additionalProperties: STRING };
/**
 * Maximum nesting depth of generated objects. The API server accepts almost 10,000 levels, but `JSON.stringify`
 * overflows the stack before that.
 */
const MAX_DEPTH = 2000;
/**
 * Maximum number of entries in a generated map or keyed list. The API server takes quadratic time to compute their
 * managedFields, so more entries could make the request time out.
 */
const MAX_KEYED_ENTRIES = 10_000;

export const TENANT_KINDS: readonly KindInfo[] = KINDS.filter(
  ({ namespaced, apiVersion, crd, optional }) =>
    namespaced && (apiVersion === CALICO_V3 ? crd !== undefined : optional !== true),
);

function fieldsOf(kind: KindInfo): Field[] {
  const schema: Schema = toOpenApi(kind.schema);
  const { apiVersion: _, kind: __, status: ___, ...properties } = schema.properties ?? {};
  const known = Object.fromEntries((kind.kind === "Pod" ? POD_ANNOTATIONS : []).map((name) => [name, STRING]));
  const metadata = {
    properties: { name: STRING, labels: STRING_MAP, annotations: { ...STRING_MAP, properties: known } },
  };
  const root = {
    properties: { ...properties, metadata },
    required: ["metadata", "spec", "addressType", "endpoints", "ports"],
  };

  function* walk(node: Schema, path: string): Generator<Field> {
    const field = (suffix: string, isCollection = false): Field => ({ kind, root, path: path + suffix, isCollection });
    if (node.items !== undefined) yield* [field("", true), ...walk(node.items, `${path}[]`)];
    else if (node.additionalProperties !== undefined) yield* [field("", true), field("{key}"), field("{value}")];
    else if (node.type === "object" && kind.crd !== undefined) yield field("{depth}");
    else if (node.properties === undefined && node.enum === undefined && (node.type ?? "string") === "string")
      yield field("");
    for (const [name, child] of Object.entries(node.properties ?? {})) yield* walk(child, `${path}.${name}`);
  }
  return [...walk(root, "")];
}

function maxEntries({ apiVersion }: KindInfo, node: Schema): number {
  const isKeyedList =
    node["x-kubernetes-list-type"] === "set" || (apiVersion === "v1" && node.items?.type === "object");
  return node.maxItems ?? (isKeyedList || node.additionalProperties !== undefined ? MAX_KEYED_ENTRIES : Infinity);
}

/** Builds a minimal object for the schema `root`, with each field listed in `sizes` enlarged to the given size. */
function buildValue({ root, kind }: Field, sizes: ReadonlyMap<string, number>, variant: number): unknown {
  // The object must contain each field to enlarge and all of that field's parent fields.
  const wanted = new Set(
    [...sizes.keys()].flatMap((path) => [...path.matchAll(/[.[{]|$/g)].map(({ index }) => path.slice(0, index))),
  );
  const counters = new Map<string, number>();

  function build(node: Schema, path: string): unknown {
    const index = counters.get(path) ?? 0;
    counters.set(path, index + 1);
    const size = Math.min(sizes.get(path) ?? 1, maxEntries(kind, node));
    const { items, properties = {}, required = [] } = node;
    if (items !== undefined) return times(size, () => build(items, `${path}[]`));
    if (node.enum !== undefined) return node.enum[path.endsWith(".action") ? (index + variant) % node.enum.length : 0];
    if (node.type === "integer") return 1 + (index % 65_535);
    if (node.type !== "object" && node.properties === undefined) return scalar(path, index, size, variant);

    const present = Object.keys(properties).filter((name) => wanted.has(`${path}.${name}`));
    const names = new Set([...present, ...required, ...companionsOf(kind.kind, path, present, variant)]);
    const entries = Object.entries(properties).filter(([name]) => names.has(name));
    const value = Object.fromEntries(entries.map(([name, child]) => [name, build(child, `${path}.${name}`)]));
    if (node.additionalProperties !== undefined)
      for (let i = 0; i < size; i++) value[build(STRING, `${path}{key}`) as string] = build(STRING, `${path}{value}`);
    for (let i = 0; i < Math.min(sizes.get(`${path}{depth}`) ?? 0, MAX_DEPTH); i++)
      value["unknown"] = variant % 2 === 0 ? [value["unknown"] ?? 0] : { a: value["unknown"] };
    // Set the sibling fields without which the API server would reject the generated object.
    if (present.includes("http") || wanted.has(`${path}.destination.domains`)) value["action"] = "Allow";
    if (present.includes("clusterIPs")) value["clusterIP"] = "None";
    if (path.endsWith("ontainers[]")) value["image"] = "none";
    if (present.includes("icmp") || present.includes("notICMP")) value["protocol"] = "ICMP";
    return value;
  }
  return build(root, "");
}

function template(fields: readonly [Field, ...Field[]], maxSize: number, id: number, variant: number): Template {
  const { apiVersion, kind } = fields[0].kind;
  return {
    description: `${apiVersion} ${kind} ${fields.map(({ path }) => path).join(" x ")}`,
    maxSize: fields[0].path.endsWith("{depth}") ? Math.min(maxSize, MAX_DEPTH) : maxSize,
    build(size) {
      const sizes = new Map(fields.map(({ path }) => [path, Math.ceil(size ** (1 / fields.length))]));
      const value = buildValue(fields[0], sizes, variant) as KubeObject;
      const name = `generated-${id}`.padEnd(sizes.get(".metadata.name") ?? 0, "x");
      const labels = { ...(value.metadata["labels"] as object), "kubernetes.io/service-name": USED_SERVICE };
      // Omit status.podIP when testing a pod's IP annotations, because the status would override them.
      const isRunning = kind === "Pod" && !fields.some(({ path }) => /pod-?ip/i.test(path));
      return {
        ...value,
        apiVersion,
        kind,
        metadata: { ...value.metadata, name, namespace: TENANT, labels },
        ...(isRunning && { status: { podIP: unusedAddress(id) } }),
      };
    },
  };
}

/**
 * Returns a key shared by equivalent policy fields, so that only one of them needs testing. Ingress and egress, source
 * and destination, and staged and enforced policies count as equivalent.
 */
function symmetryKey({ kind, path }: Field): string {
  return (
    kind.kind.replace("Staged", "") +
    path.replace("egress", "ingress").replace("destination", "source").replace(".to", ".from")
  );
}

/** The rule fields that the API server rejects in one direction or on one side. */
const NEVER_VALID = /(?:ingress..\.destination|egress..\.source)\.(?:services|domains)|source\.domains|egress..\.http/;

/**
 * Yields an endless sequence of templates for oversized objects. Every second template enlarges one field to the API
 * server's limit, until all fields are covered. The rest enlarge up to three fields to a random size, because an object
 * that stays within the namespace's budget exercises more code.
 */
export function* generateTemplates(seed: number): Generator<Template> {
  const choices = new Choices(seededRandom(seed));
  const fields = TENANT_KINDS.flatMap(fieldsOf);
  const groups = [...Map.groupBy(fields, symmetryKey).values()];
  const uncovered = choices.some(groups, groups.length, groups.length);
  const multipliers = fields.filter(({ isCollection, path }) => isCollection || /(?:elector|IPs|Prefixes)$/.test(path));
  for (let id = 0; ; id++) {
    const variant = choices.below(60);
    const group = id % 2 === 0 ? uncovered.pop() : undefined;
    if (group !== undefined) {
      const usable = group.filter(({ path }) => !NEVER_VALID.test(path));
      yield template([choices.pick(usable)], Infinity, id, variant);
      continue;
    }
    const first = choices.pick(multipliers);
    const section = first.path.split("[")[0] ?? "";
    const related = multipliers.filter(
      (other) =>
        other !== first && other.kind === first.kind && (!section.endsWith("gress") || other.path.startsWith(section)),
    );
    const others = choices.subset(related, 2);
    yield template([first, ...others], Math.round(2 ** (choices.between(80, 140) / 10)), id, variant);
  }
}
