/**
 * `T`, for code that must handle every field of `T`. If `Handled` lacks a field at any depth, the type check fails here
 * with `Unhandled<"the.field">`. Ignoring a new condition of a rule would otherwise widen the rule without any error.
 *
 * `Handled` is a union of comma-separated dotted paths, which pass through lists. A final `*` stands for any rest. Use it
 * for a value that is copied whole, is irrelevant here, or goes to a function with an `Exhaustive` parameter of its own.
 *
 * @example
 * function convertBlock({ cidr, except }: Exhaustive<IpBlock, "cidr, except">)
 */
export type Exhaustive<T extends Unhandled<Exclude<Paths<T>, Patterns<Handled>>>, Handled extends string> = T;

type Unhandled<Path extends string> = { readonly [P in Path]: never };

/** The dotted paths of the leaves of `T`. A map or a record is a leaf. */
type Paths<T> = T extends readonly (infer Item)[]
  ? Paths<Item>
  : T extends string | number | boolean | undefined | ReadonlyMap<unknown, unknown>
    ? never
    : { [K in keyof T & string]: string extends K ? never : Below<K, Paths<T[K]>> }[keyof T & string];

type Below<Name extends string, Rest> = [Rest] extends [never] ? Name : `${Name}.${Rest & string}`;

type Patterns<List> = List extends `${infer First}, ${infer Rest}`
  ? Patterns<First> | Patterns<Rest>
  : List extends `${infer Prefix}*`
    ? `${Prefix}${string}`
    : List;
