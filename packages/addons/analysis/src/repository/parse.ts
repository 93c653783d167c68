/** Parses the files of a repository, most of which are not about network policy. */
import { nearestName } from "@bulrush/base";
import { isObject, type JsonObject, KINDS, lookupKind, validateEnvelope } from "@bulrush/model";
import {
  EMPTY_MANIFEST,
  kubectlItemsOf,
  type ManifestObject,
  mayDefineObjects,
  type ParsedManifest,
  parseManifest,
  readManifestObject,
  readSubmitted,
} from "@bulrush/datastore/manifests";
import { objectAt } from "./object-at.ts";
import type { ForeignObject, SkipReason } from "./repository.ts";
import { substitute, UNSET, withPlaceholders } from "./variables.ts";
import { isWorkload, readWorkload, WORKLOAD_KINDS } from "./workloads.ts";

export interface ParseOptions {
  /** The namespace of namespaced objects that have none. */
  readonly namespace: string | undefined;
  /** Whether `namespace` also replaces an object's own. */
  readonly isForced?: boolean;
  /** The values of `${NAME}` variables. */
  readonly variables?: JsonObject;
  /** Whether the text was found in a directory, and may therefore be something other than a manifest. */
  readonly isDiscovered: boolean;
  /** Whether a renderer printed the text. Many charts repeat a label, which Helm accepts. */
  readonly isRendered?: boolean;
}

export interface ParsedFile extends ParsedManifest {
  readonly foreign: readonly ForeignObject[];
  /** Whether part of the text could not be read and may define an object, even if that is not reported as a problem. */
  readonly isUnreadable: boolean;
}

const READ_KINDS = new Set([...KINDS.map(({ kind }) => kind), ...WORKLOAD_KINDS.keys()]);
/** Matches a text, which need not be valid YAML, that appears to define a network policy. */
export const POLICY_TEXT: RegExp =
  /\bkind["']?\s*:\s*["']?(?:\{\{.{0,100}|\w*)NetworkPolicy\b|\bpolicyTypes["']?\s*:|apiVersion["']?\s*:.{0,100}projectcalico/;

/** Like `parseManifest`, but reads workloads as stand-in Pods and skips what belongs to other tools. Never throws. */
export function parseRepositoryFile(text: string, file: string, options: ParseOptions): ParsedFile {
  const foreign: ForeignObject[] = [];
  const mayHaveVariables = text.includes("${") || text.includes(UNSET);
  const read = (written: ManifestObject): ParsedManifest => {
    const value = objectAt(written.value);
    if (typeof value["apiVersion"] !== "string" || typeof value["kind"] !== "string") {
      const isMeantAsManifest = !options.isDiscovered || [written.value].flat().some(resemblesResource);
      return isMeantAsManifest ? readManifestObject(written) : EMPTY_MANIFEST;
    }
    const field = value["kind"] === "Namespace" ? "name" : "namespace";
    const moved = options.isForced && { metadata: { ...objectAt(value, "metadata"), [field]: options.namespace } };
    const object = { ...written, value: { ...value, ...moved } as JsonObject };
    const filled = mayHaveVariables ? withPlaceholders(object.value) : undefined;
    const result = readRepositoryObject({ ...object, value: filled?.value ?? object.value }, options.namespace);
    if (typeof result === "object") {
      const variables = result.resources.flatMap(({ resource }) => filled?.variablesIn(resource) ?? []);
      if (variables.length > 0) foreign.push({ value: object.value, file, reason: "variable", variables });
      return result;
    }
    // The namespace is part of a skipped object, so that moving it is a change.
    const { metadata } = object.value;
    const placed =
      isObject(metadata) && options.namespace ? { metadata: { namespace: options.namespace, ...metadata } } : {};
    foreign.push({ value: { ...object.value, ...placed }, file, ...(result && { reason: result }) });
    return EMPTY_MANIFEST;
  };
  const source = substitute(text, options.variables);
  // A repeated key in another tool's file, or in a chart's output, is not worth a warning.
  const duplicates = !options.isRendered && mayBeRelevant(text) ? "warn" : "accept";
  const { resources, problems } = parseManifest(source, file, read, kubectlItemsOf, duplicates, "error");
  const isMalformed = problems.length > 0 && problems.every(({ path }) => path === undefined);
  if (isMalformed && options.isDiscovered && resources.length === 0 && !mayBeRelevant(text))
    return { ...EMPTY_MANIFEST, foreign, isUnreadable: mayDefineObjects(text) };
  return {
    resources,
    problems,
    foreign,
    isUnreadable: problems.some((it) => it.severity === "error" && !it.enforceable),
  };
}

/** In a broken manifest, a `podSelector` is evidence enough. Elsewhere it is not, because Helm values have them too. */
function resemblesPolicy(text: string): boolean {
  return POLICY_TEXT.test(text) || /\bpodSelector["']?\s*:/.test(text);
}

/** Returns whether a text that cannot be parsed may have been meant as a manifest of a kind that is read. */
function mayBeRelevant(text: string): boolean {
  if (resemblesPolicy(text)) return true;
  const kinds = Array.from(text.matchAll(/\bkind["']?\s*:\s*["']?(\w+)/g), ([, kind]) => kind ?? "");
  if (kinds.length === 0) return /\bapiVersion\b/.test(text);
  return kinds.some((kind) => READ_KINDS.has(kind));
}

/** Reads an object that has a kind. Otherwise returns why it is skipped, or undefined if its kind is the reason. */
function readRepositoryObject(
  object: ManifestObject & { readonly value: JsonObject },
  namespace: string | undefined,
): ParsedManifest | SkipReason | undefined {
  const { value } = object;
  const apiVersion = String(value["apiVersion"]);
  const kind = String(value["kind"]);
  if (isObject(value["sops"])) return "encrypted";
  if (!isWorkload(value) && lookupKind(apiVersion, kind) === undefined) {
    if (validateEnvelope(value).some(({ severity }) => severity === "error")) return readManifestObject(object);
    if (!isMistyped(apiVersion, kind, value)) return undefined;
    const message = `Unknown kind "${kind}" of ${apiVersion}`;
    return { resources: [], problems: [{ severity: "error", message, path: ["kind"], source: object.position }] };
  }
  return (isWorkload(value) ? readWorkload : readSubmitted)(object, namespace);
}

/** Returns whether an unknown type in an API group of Kubernetes itself was meant as a kind that is read. */
function isMistyped(apiVersion: string, kind: string, value: unknown): boolean {
  if (!/^(?:[^./]*|[^/]*\.k8s\.io)(?:\/|$)/.test(apiVersion)) return false;
  if ([...READ_KINDS].some((known) => known.toLowerCase() === kind.toLowerCase())) return true;
  const { template, jobTemplate, containers } = objectAt(value, "spec");
  return (
    Boolean(template ?? jobTemplate ?? containers) && nearestName(kind, ["Pod", ...WORKLOAD_KINDS.keys()]) !== undefined
  );
}

/** Returns whether an object that is not a complete manifest was meant as one of a kind that is read. */
function resemblesResource(value: unknown): boolean {
  if (!isObject(value)) return false;
  const { kind, apiVersion, metadata, spec, items } = value;
  if (typeof kind === "string")
    return (READ_KINDS.has(kind.replace(/List$/, "")) || kind === "List") && (metadata ?? spec ?? items) !== undefined;
  return (
    (apiVersion !== undefined && metadata !== undefined) ||
    (spec !== undefined && resemblesPolicy(JSON.stringify(value)))
  );
}
