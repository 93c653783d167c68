import { DatastoreError } from "./errors.ts";

export type Env = Readonly<Record<string, string | undefined>>;

/** Returns the value of `CALICO_NAME`, or else of `NAME`. An empty variable counts as unset. */
export function readVariable(env: Env, name: string): string | undefined {
  return env[`CALICO_${name}`] || env[name] || undefined;
}

export function isTrue(text: string | undefined): boolean {
  return /^(?:1|true|yes|y|t)$/i.test(text ?? "");
}

export function badConfig(message: string): DatastoreError {
  return new DatastoreError(message, { code: "DATASTORE_BAD_CONFIG" });
}

type Defined<T> = { [K in keyof T]?: Exclude<T[K], undefined> };

/** Returns a copy of the object without its undefined properties. */
export function omitUndefined<T extends object>(fields: T): Defined<T> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Defined<T>;
}
