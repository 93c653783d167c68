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

/** A field that the datastore maintains. A stale or odd value in a manifest must not invalidate the resource. */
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

/** The fields that every kind has. Misspelled names and labels are enforceable, so they never hide an object. */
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
