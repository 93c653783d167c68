import { messageOf, printable } from "@bulrush/base";
import { toItem } from "@bulrush/convert";
import {
  applyDefaults,
  CALICO_V3,
  type DatastoreKind,
  errorAt,
  formatIssue,
  isObject,
  type Issue,
  type JsonObject,
  MAX_RESOURCE_NESTING,
  plainDataIssue,
  type Resource,
  validateEnvelope,
} from "@bulrush/model";
import type { Item } from "../../api/driver.ts";
import { hasOriginalName, METADATA_ANNOTATION, originalName } from "../../api/original-name.ts";
import { withStoredTypes } from "../../api/stored-types.ts";
import { withoutNulls } from "../../api/without-nulls.ts";
import { parseMetadataAnnotation } from "../../manifest/crd-codec.ts";
import { salvagePolicy } from "../../manifest/salvage.ts";
import type { EtcdKeyValue } from "./client/messages.ts";
import { isIpamKind, readIpamSpec } from "./ipam-spec.ts";
import { parseResourceKey, type NamespacedName } from "./key-layout.ts";

/**
 * Converts an etcd entry to an item, with defaults applied. Returns undefined if the key is invalid for the kind. A
 * malformed value produces an item with issues and no value. Never throws.
 */
export function readItem(kind: DatastoreKind, entry: EtcdKeyValue): Item | undefined {
  const path = entry.key.toString("utf8");
  const id = parseResourceKey(kind, path);
  if (id === undefined) return undefined;
  const parsed = readValue(kind, path, id, entry);
  const item = parsed.value && toItem(applyDefaults(parsed.value));
  const issues = [...parsed.issues, ...(item?.issues ?? [])];
  return {
    kind,
    ...id,
    revision: String(entry.mod_revision),
    value: item?.value,
    subject: { kind, ...id },
    ...(issues.length > 0 && { issues }),
  };
}

/** Parses an etcd entry into a resource without applying defaults. Returns undefined if the entry is malformed. */
export function readEtcdEntry(kind: DatastoreKind, entry: EtcdKeyValue): Resource | undefined {
  const path = entry.key.toString("utf8");
  const id = parseResourceKey(kind, path);
  return id && readValue(kind, path, id, entry).value;
}

/** Returns a one-line explanation of why `readStored` rejected an entry. */
export function describeMalformed(kind: DatastoreKind, entry: EtcdKeyValue): string {
  const path = entry.key.toString("utf8");
  const id = parseResourceKey(kind, path);
  const issue = id && readValue(kind, path, id, entry).issues[0];
  return printable(`${path}: ${issue === undefined ? `not a valid ${kind} key` : formatIssue(issue)}`);
}

interface ParsedValue {
  /** Absent if the value is malformed. */
  readonly value?: Resource;
  readonly issues: readonly Issue[];
}

function readValue(kind: DatastoreKind, path: string, id: NamespacedName, entry: EtcdKeyValue): ParsedValue {
  const text = entry.value.toString("utf8");
  let object: unknown;
  try {
    // Old Calico versions stored block affinities with an empty value.
    object = text === "" && kind === "BlockAffinity" ? {} : (JSON.parse(text) as unknown);
  } catch (error) {
    return { issues: [errorAt([], `Invalid JSON: ${messageOf(error)}`)] };
  }
  if (!isObject(object)) return { issues: [errorAt([], "Expected an object")] };
  const revision = String(entry.mod_revision);
  return isIpamKind(kind)
    ? readIpam(readIpamSpec(kind, path, id.name, object), kind, id.name, revision)
    : readResource(object, kind, id, revision);
}

function readIpam(spec: JsonObject, kind: string, name: string, resourceVersion: string): ParsedValue {
  const issue = plainDataIssue(spec, MAX_RESOURCE_NESTING);
  if (issue !== undefined) return { issues: [errorAt(["spec", ...issue.path], issue.message)] };
  return { value: { apiVersion: CALICO_V3, kind, metadata: { name, resourceVersion }, spec }, issues: [] };
}

function readResource(object: JsonObject, kind: string, id: NamespacedName, revision: string): ParsedValue {
  if (object["apiVersion"] !== CALICO_V3)
    return { issues: [errorAt(["apiVersion"], `Expected "${CALICO_V3}", found ${formatValue(object["apiVersion"])}`)] };
  if (object["kind"] !== kind)
    return { issues: [errorAt(["kind"], `Expected "${kind}", found ${formatValue(object["kind"])}`)] };
  // The name and namespace in the key override the metadata in the value.
  const named = { ...withoutNulls(object), metadata: metadataOf(object, id, revision) };
  const issues = validateEnvelope(named);
  const sanitized = issues.length === 0 ? named : salvagePolicy(named);
  if (sanitized === undefined) return { issues };
  const warnings = issues.map((issue) => ({ ...issue, severity: "warning" as const }));
  return { value: withStoredTypes(withOriginalName(sanitized as unknown as Resource)), issues: warnings };
}

function metadataOf(object: JsonObject, { namespace, name }: NamespacedName, resourceVersion: string): JsonObject {
  const { namespace: _, managedFields: __, ...metadata } = isObject(object["metadata"]) ? object["metadata"] : {};
  return { ...withoutNulls(metadata), name, ...(namespace !== "" && { namespace }), resourceVersion };
}

/** Restores a policy's original name and removes the metadata annotation that records it. */
function withOriginalName(resource: Resource): Resource {
  if (!hasOriginalName(resource.kind)) return resource;
  const { annotations, ...metadata } = resource.metadata;
  const { [METADATA_ANNOTATION]: annotation, ...others } = annotations ?? {};
  const name = originalName(resource, parseMetadataAnnotation(annotation)["name"]);
  const hasOthers = Object.keys(others).length > 0;
  return { ...resource, metadata: { ...metadata, name, ...(hasOthers && { annotations: others }) } };
}

function formatValue(value: unknown): string {
  return (JSON.stringify(value) ?? "nothing").slice(0, 60);
}
