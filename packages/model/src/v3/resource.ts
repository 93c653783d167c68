import * as v from "valibot";
import {
  type Check,
  enforceable,
  expect,
  expected,
  type Fields,
  type Infer,
  object,
  record,
  required,
  type Schema,
  string,
} from "../schema/builders.ts";
import { annotations, dnsLabel, labelKey, labelValue, orEmpty } from "../schema/formats.ts";

export type StringMap = Readonly<Record<string, string>>;

/**
 * Accepts any value for a metadata field that the datastore manages, so that a bad value cannot invalidate a manifest.
 */
const managed = <T>(): Schema<T> => v.custom<T>(() => true);

const objectMeta = object({
  name: required(string()),
  namespace: string(),
  labels: record(string()),
  annotations: record(string()),
  uid: managed<string>(),
  resourceVersion: managed<string>(),
  generation: managed<number>(),
  generateName: managed<string>(),
  creationTimestamp: managed<string>(),
  deletionTimestamp: managed<string>(),
  ownerReferences: managed<readonly unknown[]>(),
});
export type ResourceMetadata = Infer<typeof objectMeta>;

const typeMeta = { apiVersion: expected(string()), kind: expected(string()) };

export const anyResource = object({
  ...typeMeta,
  metadata: required(objectMeta),
  spec: v.unknown(),
  status: v.unknown(),
});
/** A resource of any kind. */
export type Resource = Infer<typeof anyResource>;

export interface ResourceOf<Spec, Status = unknown> extends Resource {
  readonly spec?: Spec;
  readonly status?: Status;
}

/**
 * Returns the schemas of the fields that all kinds share. Syntax errors in names and labels do not block enforcement.
 */
export function commonFields(name: Check<string>, namespaced: boolean): Fields {
  const noNamespace = expect<string>("no namespace on a cluster-scoped kind", (text) => text === "");
  const metadata = object({
    name: required(string(enforceable(name))),
    namespace: string(enforceable(namespaced ? orEmpty(dnsLabel) : noNamespace)),
    labels: record(string(enforceable(labelValue)), string(enforceable(labelKey))),
    annotations,
  });
  return { ...typeMeta, metadata: required(metadata) };
}
