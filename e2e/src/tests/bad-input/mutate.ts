import type { Resource } from "@bulrush/model";

type Path = readonly (string | number)[];

/** Unexpected field values that a typo, a faulty tool or an attacker could put in a manifest. */
const FUZZ_VALUES: readonly unknown[] = [
  null,
  true,
  -1,
  1.5,
  1e300,
  "",
  "x",
  "\u0000",
  "a ==",
  "1.2.3.4/99",
  "::/0",
  "constructor",
  [],
  [null],
  ["x"],
  [[]],
  [7],
  {},
  { a: 1 },
  [{}],
  "x".repeat(5000),
];

export interface Mutation {
  readonly resource: Resource;
  /** Description of the mutation, such as `GlobalNetworkPolicy p: spec.order = "x"`. */
  readonly name: string;
}

/** Yields the path of every nested field and array item, parents before children. */
function* fieldPaths(value: unknown, prefix: Path = []): Generator<Path> {
  if (prefix.length > 0) yield prefix;
  if (typeof value !== "object" || value === null) return;
  for (const [key, item] of Object.entries(value))
    yield* fieldPaths(item, [...prefix, Array.isArray(value) ? Number(key) : key]);
}

function withValueAt(resource: Resource, path: Path, value: unknown): Resource {
  const copy = structuredClone(resource);
  let container = copy as unknown as Record<string | number, unknown>;
  for (const step of path.slice(0, -1)) container = container[step] as Record<string | number, unknown>;
  container[path.at(-1) ?? ""] = value;
  return copy;
}

/** Returns a deduplication key for a field path. Paths that differ only in array indexes share a key. */
function pathShape({ apiVersion, kind }: Resource, path: Path): string {
  return [apiVersion, kind, ...path.map((step) => (typeof step === "number" ? "[]" : step))].join(" ");
}

/**
 * Yields copies of the resources with one field replaced by a value from `FUZZ_VALUES`. Each field is mutated in only
 * one resource per kind.
 * @param field The top-level field to mutate, or "" for all fields.
 * @param sampleRate The fraction of mutations to yield, from 0 to 1.
 */
export function* generateMutations(
  resources: readonly Resource[],
  field: string,
  sampleRate: number,
  random: () => number,
): Generator<Mutation & { readonly original: Resource; readonly path: Path }> {
  const seen = new Set<string>();
  for (const resource of resources) {
    for (const path of fieldPaths(resource)) {
      if (field !== "" && path[0] !== field) continue;
      const shape = pathShape(resource, path);
      if (seen.has(shape)) continue;
      seen.add(shape);
      for (const value of FUZZ_VALUES) {
        if (random() >= sampleRate) continue;
        const name = `${resource.kind} ${resource.metadata.name}: ${path.join(".")} = ${JSON.stringify(value).slice(0, 40)}`;
        yield { original: resource, path, resource: withValueAt(resource, path, value), name };
      }
    }
  }
}
