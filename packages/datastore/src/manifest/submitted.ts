/**
 * Reads objects as an API server with strict field validation does. The schemas differ from it on purpose, because
 * Typha must accept whatever a server of any version has stored, and must fail closed on an ambiguous file.
 */
import { memoize, spellingHint } from "@bulrush/base";
import { problemOf, resourceIdOf } from "@bulrush/convert";
import { formatCidr, isMasked, maskCidr, parseCidr } from "@bulrush/ip";
import {
  canonicalSpelling,
  errorAt,
  type FieldPath,
  formatPath,
  isObject,
  type Issue,
  type JsonObject,
  KINDS,
  lookupKind,
  validateResource,
  warningAt,
} from "@bulrush/model";
import { admittedFields, type FieldTree } from "@bulrush/model/crd";
import { readStored } from "./crd-codec.ts";
import { type ManifestObject, type ParsedManifest, readManifestObject } from "./parse.ts";

interface FieldType {
  /** Completes the message "Expected ...". */
  readonly expects: string;
  readonly test: (value: unknown) => boolean;
}

const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[-+]\d\d:\d\d)$/;

const TEXT: FieldType = { expects: "a string", test: (value) => typeof value === "string" };
const INTEGER: FieldType = { expects: "a whole number", test: Number.isInteger };
const LIST: FieldType = { expects: "a list", test: Array.isArray };
const TIME: FieldType = { expects: "an RFC 3339 time", test: (value) => RFC_3339.test(String(value)) };
const MAP: FieldType = { expects: "an object", test: isObject };

/** The fields of ObjectMeta in k8s.io/apimachinery. */
const METADATA_FIELDS: ReadonlyMap<string, FieldType> = new Map(
  Object.entries({
    name: TEXT,
    generateName: TEXT,
    namespace: TEXT,
    selfLink: TEXT,
    uid: TEXT,
    resourceVersion: TEXT,
    generation: INTEGER,
    creationTimestamp: TIME,
    deletionTimestamp: TIME,
    deletionGracePeriodSeconds: INTEGER,
    labels: MAP,
    annotations: MAP,
    ownerReferences: LIST,
    finalizers: LIST,
    managedFields: LIST,
  }),
);

/** The paths in a Kubernetes NetworkPolicy at which the server decodes null as an empty string or an empty object. */
const NULL_STRING = /(?:^metadata\.(?:labels|annotations)|\.matchLabels|\.values)[.[]/;
const NULL_OBJECT = /^spec\.(?:in|e)gress\[\d+\](?:\.ports\[\d+\])?$/;

const fieldsOf = memoize(KINDS.length, admittedFields);

/** Like `readObject`, with the errors of an API server and its admission policies. They do not prevent analysis. */
export function readSubmitted(object: ManifestObject, namespace: string | undefined): ParsedManifest {
  const written = isObject(object.value) ? object.value : {};
  const issues = fieldIssues(written);
  const isKubernetes = written["apiVersion"] === "networking.k8s.io/v1";
  const value = isKubernetes ? decode(written, [], issues) : written;
  const { resources, problems } = readManifestObject({ ...object, value }, namespace, readStored);
  const resource = resources[0]?.resource;
  if (resource === undefined || issues.length === 0) return { resources, problems };
  const reported = new Set([...problems, ...validateResource(resource)].map(({ path = [] }) => formatPath(path)));
  const added = issues
    .filter(({ path }) => !reported.has(formatPath(path)))
    .map((issue) => problemOf(resourceIdOf(resource), issue, { ...object.position, line: object.lineOf(issue.path) }));
  return { resources, problems: [...problems, ...added] };
}

/** Checks the metadata of a network policy, and the field names of any other kind that has a CRD. */
function fieldIssues(written: JsonObject): Issue[] {
  const info = lookupKind(String(written["apiVersion"]), String(written["kind"]));
  if (info?.kind.endsWith("NetworkPolicy")) {
    const metadata = isObject(written["metadata"]) ? written["metadata"] : {};
    return [...metadataIssues(metadata)];
  }
  const knownFields = info?.crd ? fieldsOf(info) : {};
  const issues = [...unknownFields(written, knownFields, [])];
  if (info?.kind !== "FelixConfiguration") return issues;
  // A newer agent may know a setting (`spec.NAME`) that this program does not, so lint only warns about it.
  return issues.filter(({ path }) => path.length !== 2);
}

function rejected(path: FieldPath, message: string): Issue {
  return { ...errorAt(path, message), enforceable: true };
}

function unknownField(parent: FieldPath, name: string, known: Iterable<string>): Issue {
  return rejected([...parent, name], `Unknown field${spellingHint(name, known)}`);
}

/** Reports unknown fields, including those that the schemas tolerate because a newer Calico may have stored them. */
function* unknownFields(value: unknown, { properties, items }: FieldTree, path: FieldPath): Iterable<Issue> {
  if (items?.properties && Array.isArray(value))
    for (const [index, item] of value.entries()) yield* unknownFields(item, items, [...path, index]);
  if (properties === undefined || !isObject(value)) return;
  for (const [name, child] of Object.entries(value)) {
    if (Object.hasOwn(properties, name)) yield* unknownFields(child, properties[name] ?? {}, [...path, name]);
    else yield unknownField(path, name, Object.keys(properties));
  }
}

function* metadataIssues(metadata: JsonObject): Iterable<Issue> {
  for (const [name, value] of Object.entries(metadata)) {
    const type = METADATA_FIELDS.get(name);
    if (type === undefined) yield unknownField(["metadata"], name, METADATA_FIELDS.keys());
    else if (value !== null && !type.test(value)) yield rejected(["metadata", name], `Expected ${type.expects}`);
  }
}

/** Returns a part of a Kubernetes NetworkPolicy as the server decodes it, and appends its issues. */
function decode(value: unknown, path: FieldPath, issues: Issue[]): unknown {
  // No check concerns an object, and formatting the path of each would dominate the time for a large policy.
  const field = isObject(value) && path.length > 1 ? "" : formatPath(path);
  const reason = rejectionOf(field, value);
  if (reason !== undefined) issues.push(rejected(path, reason));
  if (value === null && (NULL_STRING.test(field) || NULL_OBJECT.test(field))) {
    const expectsObject = NULL_OBJECT.test(field);
    const meaning = expectsObject ? "{}, which matches everything" : '""';
    const message = `The value is missing. An API server reads it as ${meaning}; a file datastore rejects it`;
    issues.push(warningAt(path, message));
    return expectsObject ? {} : "";
  }
  if (Array.isArray(value)) return value.map((item, i) => decode(item, [...path, i], issues));
  if (!isObject(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, child]) => [name, decode(child, [...path, name], issues)]),
  );
}

function rejectionOf(field: string, value: unknown): string | undefined {
  if (field === "status") return "Unknown field; Kubernetes 1.28 removed it";
  if (field === "spec.policyTypes" && Array.isArray(value) && value.length > 2) return "Expected at most 2 entries";
  if (/\.ports\[\d+\]\.protocol$/.test(field) && value === "") return 'Expected one of "TCP", "UDP", "SCTP", found ""';
  if (!/\.ipBlock\.(?:cidr|except\[\d+\])$/.test(field)) return undefined;
  const cidr = parseCidr(canonicalSpelling(String(value)));
  if (cidr === undefined) return undefined;
  const isLegacy = parseCidr(String(value)) === undefined;
  if (!isLegacy && isMasked(cidr)) return undefined;
  const fault = isLegacy ? "has leading zeros or is IPv4-mapped" : "has host bits set";
  return `"${String(value)}" ${fault}, which Kubernetes 1.36 rejects; did you mean ${formatCidr(maskCidr(cidr))}?`;
}
