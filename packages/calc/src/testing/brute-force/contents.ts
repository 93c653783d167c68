import type { Key, KeyType, Resource, ResourceKey, ResourceKind, ValueOf } from "@bulrush/model";
import type { CalcGraphConfig } from "../../graph/config.ts";
import type { KV } from "../harness.ts";

/** The datastore contents, keyed by path. The brute-force model uses no update history or indexes. */
export type Contents = ReadonlyMap<string, KV>;

type KeyOf<T extends KeyType> = Extract<Key, { readonly type: T }>;

/** Returns all key-value pairs of one key type. */
export function entriesOf<T extends KeyType>(contents: Contents, type: T): (readonly [KeyOf<T>, ValueOf[T]])[] {
  const out: (readonly [KeyOf<T>, ValueOf[T]])[] = [];
  for (const { key, value } of contents.values())
    if (key.type === type) out.push([key as KeyOf<T>, value as ValueOf[T]]);
  return out;
}

/** Returns all resources of one kind. */
export function resourcesOf(contents: Contents, kind: ResourceKind): (readonly [ResourceKey, Resource])[] {
  return entriesOf(contents, "Resource").filter(([key]) => key.kind === kind);
}

/** The inputs of the brute-force model: datastore contents, hostname ("*" for all hosts) and graph configuration. */
export interface View {
  readonly contents: Contents;
  readonly hostname: string;
  readonly config: CalcGraphConfig;
}

export function isLocal(view: View, hostname: string): boolean {
  return view.hostname === "*" || view.hostname === hostname;
}
