import { nearestName } from "@bulrush/base";
import * as v from "valibot";
import {
  type Check,
  enforceable,
  expect,
  expected,
  type Fields,
  type Infer,
  inspect,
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

const POLICY_FIELDS = `spec tier order priority subject selector podSelector namespaceSelector serviceAccountSelector
  types policyTypes ingress egress doNotTrack preDNAT applyOnForward`.split(/\s+/);

/**
 * Rejects a policy field that is indented under `metadata`, and a misspelled namespace. Other unknown fields are
 * allowed, because a newer API server may add some.
 */
const noMisplacedFields = inspect<object>((metadata, report) => {
  for (const field of Object.keys(metadata)) {
    if (POLICY_FIELDS.includes(field))
      report("This field does not belong under metadata; check its indentation", field);
    else if (field !== "namespace" && nearestName(field, ["namespace"]))
      report('Unknown field; did you mean "namespace"?', field);
  }
});

/**
 * Returns the schemas of the fields that all kinds share. Syntax errors in names and labels do not block enforcement.
 */
export function commonFields(name: Check<string>, namespaced: boolean, isPolicy: boolean): Fields {
  const noNamespace = expect<string>("no namespace on a cluster-scoped kind", (text) => text === "");
  const metadata = object(
    {
      name: required(string(enforceable(name))),
      namespace: string(enforceable(namespaced ? orEmpty(dnsLabel) : noNamespace)),
      labels: record(string(enforceable(labelValue)), string(enforceable(labelKey))),
      annotations,
    },
    ...(isPolicy ? [noMisplacedFields] : []),
  );
  return { ...typeMeta, metadata: required(metadata) };
}
