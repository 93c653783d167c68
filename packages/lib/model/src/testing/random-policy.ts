/**
 * The generator of random policies and rules. It walks the schemas, so it generates a new field without being changed,
 * or throws if it knows no values for the field. It meets the constraints between fields by asking the schema what is
 * wrong with a draft, and removing or adding that.
 */
import type { Choices } from "@bulrush/testkit";
import type { FieldPath } from "../issue.ts";
import type { Schema } from "../schema/builders.ts";
import { validate } from "../schema/validate.ts";
import type { PolicyKind } from "../v1/key.ts";
import { type Rule, rule as v1Rule } from "../v1/rule.ts";
import type { JsonObject } from "../v3/json-object.ts";
import { KIND_BY_KEY } from "../v3/kind.ts";
import { DEFAULT_CHANCE, DEFAULT_CHANCES, DEFAULT_VALUES, synonymsOf, type Vocabulary } from "./vocabulary.ts";

/** The parts of a Valibot schema or action that the generator reads. */
interface Shape {
  readonly type: string;
  readonly wrapped?: Shape;
  readonly item?: Shape;
  readonly entries?: Readonly<Record<string, Shape>>;
  readonly options?: readonly unknown[];
  readonly pipe?: readonly Shape[];
  readonly openApi?: { readonly enum?: readonly unknown[]; readonly minimum?: number; readonly maximum?: number };
}

interface Field {
  readonly name: string;
  /** The dotted path from `spec`, or from `v1` for a v1 rule. It passes through lists. */
  readonly path: string;
  readonly isRequired: boolean;
  readonly isList: boolean;
  /** The schema of the value, or of an entry if the value is a list. */
  readonly schema: Schema;
  readonly children: readonly Field[] | undefined;
  /** The values that the schema itself suggests. Empty for text and objects. */
  readonly ownValues: readonly unknown[];
  /** The keys to look up in a vocabulary, most specific first. */
  readonly chanceKeys: readonly string[];
  readonly valueKeys: readonly string[];
}

const MAX_ATTEMPTS = 200;
const MAX_REPAIRS = 10;
/** Conversion merges the peers of a rule that has more than eight. */
const LONG_LIST = 12;

function fieldOf(names: readonly string[], shape: Shape): Field {
  // An optional field can also be nullable.
  const value = shape.wrapped?.wrapped ?? shape.wrapped ?? shape;
  const entry = value.item ?? value;
  const name = names.at(-1) ?? "";
  const keysOf = (spellings: readonly string[]): string[] =>
    names.flatMap((_, i) => spellings.map((last) => [...names.slice(i, -1), last].join(".")));
  const { same, related } = synonymsOf(name);
  return {
    name,
    path: names.join("."),
    isRequired: shape.wrapped === undefined,
    isList: value.item !== undefined,
    schema: entry as unknown as Schema,
    children: entry.entries && Object.entries(entry.entries).map(([key, child]) => fieldOf([...names, key], child)),
    ownValues: ownValues(entry),
    chanceKeys: [...keysOf(same), "*"],
    valueKeys: keysOf([...same, ...related]),
  };
}

function ownValues(shape: Shape): readonly unknown[] {
  if (shape.type === "picklist") return shape.options ?? [];
  if (shape.type === "boolean") return [true, true, true, false];
  const { enum: words, minimum, maximum } = shape.openApi ?? {};
  if (words) return words;
  if (minimum !== undefined && maximum !== undefined)
    return [minimum, minimum + 1, Math.floor((minimum + maximum) / 2), maximum];
  return shape.pipe?.map(ownValues).find(({ length }) => length > 0) ?? [];
}

const roots = new Map<PolicyKind | "v1", Field>();

function rootOf(kind: PolicyKind | "v1"): Field {
  const [name, schema] = kind === "v1" ? [kind, v1Rule] : ["spec", KIND_BY_KEY[kind].spec];
  const root = roots.get(kind) ?? fieldOf([name], schema as Shape);
  roots.set(kind, root);
  return root;
}

/** For each list of values in a vocabulary, those that a field accepts. */
const accepted = new WeakMap<readonly unknown[], Map<Field, readonly unknown[]>>();

class Generator {
  readonly #choices: Choices;
  readonly #vocabulary: Vocabulary;

  constructor(choices: Choices, vocabulary: Vocabulary) {
    this.#choices = choices;
    this.#vocabulary = vocabulary;
  }

  /** Returns an object with the children of `field`. */
  object(field: Field): JsonObject {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const draft: JsonObject = {};
      for (const child of field.children ?? []) {
        const chance = this.#chanceOf(child, draft);
        // Some objects need one of their optional fields, so each attempt sets more of them.
        if (chance > 0 && this.#choices.chance(chance + Math.min(0.4, attempt / 10)))
          draft[child.name] = this.#value(child);
      }
      if (this.#vocabulary.isUnchecked || this.#repair(field, draft)) return draft;
    }
    throw new Error(`Cannot generate a valid ${field.path}. Give its fields values in the vocabulary`);
  }

  #chanceOf(field: Field, siblings: JsonObject): number {
    if (field.isRequired) return 1;
    for (const table of [this.#vocabulary.chances, DEFAULT_CHANCES])
      for (const key of field.chanceKeys) {
        const chance = table?.[key];
        if (chance !== undefined) return typeof chance === "number" ? chance : chance(siblings);
      }
    return DEFAULT_CHANCE;
  }

  #value(field: Field): unknown {
    for (const table of [this.#vocabulary.values, DEFAULT_VALUES])
      for (const key of field.valueKeys) {
        const source = table?.[key];
        if (typeof source === "function") {
          const value = source(this.#choices);
          if ([value].flat().every((entry) => this.#accepts(field, entry))) return value;
        } else if (source !== undefined) {
          const pool = this.#acceptedOf(field, source);
          if (pool.length > 0) return this.#draw(field, pool);
        }
      }
    if (field.children)
      return field.isList ? Array.from({ length: this.#length() }, () => this.object(field)) : this.object(field);
    if (field.ownValues.length > 0) return this.#draw(field, field.ownValues);
    throw new Error(`No values for ${field.path}. Add some to DEFAULT_VALUES in model/src/testing/vocabulary.ts`);
  }

  #accepts(field: Field, value: unknown): boolean {
    return this.#vocabulary.isUnchecked === true || validate(field.schema, value).length === 0;
  }

  #acceptedOf(field: Field, pool: readonly unknown[]): readonly unknown[] {
    if (this.#vocabulary.isUnchecked) return pool;
    const byField = accepted.get(pool) ?? new Map<Field, readonly unknown[]>();
    const values = byField.get(field) ?? pool.filter((value) => this.#accepts(field, value));
    accepted.set(pool, byField.set(field, values));
    return values;
  }

  #draw(field: Field, pool: readonly unknown[]): unknown {
    // A repair must not change the vocabulary.
    const copy = (value: unknown): unknown => (typeof value === "object" ? structuredClone(value) : value);
    if (!field.isList) return copy(this.#choices.pick(pool));
    const length = this.#length();
    return this.#choices.some(pool, length, length).map(copy);
  }

  #length(): number {
    const { maxLength } = this.#vocabulary;
    if (this.#choices.chance(0.05)) return 0;
    return this.#choices.between(1, maxLength ?? (this.#choices.chance(0.12) ? LONG_LIST : 3));
  }

  /** Changes a draft until its schema reports nothing, not even a warning. Returns false if that fails. */
  #repair(field: Field, draft: JsonObject): boolean {
    for (let i = 0; i < MAX_REPAIRS; i++) {
      const paths = validate(field.schema, draft).map(({ path }) => path);
      if (paths.length === 0) return true;
      // Later list entries go first, so that the indexes of the others stay valid.
      for (const path of paths.toReversed()) {
        if (path.length > 0) this.#toggle(field, draft, path);
        else if (Object.keys(draft).length > 1) delete draft[this.#choices.pick(Object.keys(draft))];
        else return false;
      }
    }
    return false;
  }

  /** Removes the field or list entry at `path`, or sets the field if it is missing. */
  #toggle(field: Field | undefined, value: unknown, [key = "", ...rest]: FieldPath): void {
    if (typeof value !== "object" || value === null) return;
    const child = Array.isArray(value) ? field : field?.children?.find(({ name }) => name === key);
    if (rest.length > 0) this.#toggle(child, Reflect.get(value, key), rest);
    else if (Array.isArray(value)) value.splice(Number(key), 1);
    else if (key in value) Reflect.deleteProperty(value, key);
    else if (child) Reflect.set(value, key, this.#value(child));
  }
}

/** Returns the spec of a policy. Like the other generators, it returns a value for which validation reports nothing. */
export function randomSpec(choices: Choices, kind: PolicyKind, vocabulary: Vocabulary = {}): JsonObject {
  return new Generator(choices, vocabulary).object(rootOf(kind));
}

/** Returns one rule of a policy, as written in a manifest. */
export function randomRule(
  choices: Choices,
  kind: PolicyKind,
  direction: "ingress" | "egress",
  vocabulary: Vocabulary = {},
): JsonObject {
  const rules = rootOf(kind).children?.find(({ name }) => name === direction) as Field;
  return new Generator(choices, vocabulary).object(rules);
}

/** Returns a rule as an agent receives it. */
export function randomV1Rule(choices: Choices, vocabulary: Vocabulary = {}): Rule {
  return new Generator(choices, vocabulary).object(rootOf("v1"));
}

/** Returns the dotted paths of the fields that have no fields of their own, such as `spec.ingress.source.nets`. */
export function leafPaths(kind: PolicyKind | "v1"): string[] {
  const leaves = ({ path, children }: Field): string[] => children?.flatMap(leaves) ?? [path];
  return leaves(rootOf(kind));
}
