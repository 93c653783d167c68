/** Parses the files of a repository, most of which are not about network policy. */
import { nearestName } from "@bulrush/base";
import { isObject, KINDS, lookupKind, validateEnvelope } from "@bulrush/model";
import {
  EMPTY_MANIFEST,
  kubectlItemsOf,
  type ManifestObject,
  type ParsedManifest,
  parseManifest,
  readObject,
} from "@bulrush/datastore/manifests";
import { readPolicy } from "./api-server.ts";
import { objectAt } from "./object-at.ts";
import { isWorkload, readWorkload, WORKLOAD_KINDS } from "./workloads.ts";

export interface ParseOptions {
  /** The namespace of namespaced objects that have none. */
  readonly namespace: string | undefined;
  /** Whether the text was found in a directory, and may therefore be something other than a manifest. */
  readonly isDiscovered: boolean;
  /** Receives the kind of each skipped object, or undefined for a document that is not a Kubernetes object. */
  onSkipped(kind: string | undefined): void;
}

const READ_KINDS = new Set([...KINDS.map(({ kind }) => kind), ...WORKLOAD_KINDS.keys()]);
const POLICY_TEXT =
  /\bkind["']?\s*:\s*["']?\w*NetworkPolicy\b|\b(?:podSelector|policyTypes)["']?\s*:|apiVersion["']?\s*:.*projectcalico/;

/** Returns whether a kind is a network policy, including those of other projects, such as CiliumNetworkPolicy. */
export function isPolicyKind(kind: string): boolean {
  return kind.endsWith("NetworkPolicy");
}

/** Returns whether a text, which need not be valid YAML, appears to define a network policy. */
function mentionsPolicy(text: string): boolean {
  return POLICY_TEXT.test(text);
}

/** Like `parseManifest`, but reads workloads as stand-in Pods and skips what belongs to other tools. Never throws. */
export function parseRepositoryFile(text: string, file: string, options: ParseOptions): ParsedManifest {
  const parsed = parseManifest(text, file, (object) => readRepositoryObject(object, options), kubectlItemsOf);
  const isUnreadable = parsed.problems.length > 0 && parsed.problems.every(({ path }) => path === undefined);
  if (!isUnreadable || !options.isDiscovered || parsed.resources.length > 0 || mayBeRelevant(text)) return parsed;
  options.onSkipped(undefined);
  return EMPTY_MANIFEST;
}

/** Returns whether a text that cannot be parsed may have been meant as a manifest of a kind that is read. */
function mayBeRelevant(text: string): boolean {
  const kinds = Array.from(text.matchAll(/\bkind["']?\s*:\s*["']?(\w+)/g), ([, kind]) => kind ?? "");
  return (
    mentionsPolicy(text) ||
    (kinds.length === 0 ? /\bapiVersion\b/.test(text) : kinds.some((kind) => READ_KINDS.has(kind)))
  );
}

function readRepositoryObject(object: ManifestObject, options: ParseOptions): ParsedManifest {
  const value = objectAt(object.value);
  const { apiVersion, kind } = value;
  if (typeof apiVersion !== "string" || typeof kind !== "string") {
    if (!options.isDiscovered || [object.value].flat().some(resemblesResource)) return readObject(object);
    options.onSkipped(undefined);
    return EMPTY_MANIFEST;
  }
  if (isWorkload(value)) return readWorkload(object, options.namespace);
  if (lookupKind(apiVersion, kind) !== undefined)
    return (isPolicyKind(kind) ? readPolicy : readObject)(object, options.namespace);
  if (validateEnvelope(value).some(({ severity }) => severity === "error")) return readObject(object);
  if (isMistyped(apiVersion, kind, value)) {
    const message = `Unknown kind "${kind}" of ${apiVersion}`;
    return { resources: [], problems: [{ severity: "error", message, path: ["kind"], source: object.position }] };
  }
  options.onSkipped(kind);
  return EMPTY_MANIFEST;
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
    (spec !== undefined && mentionsPolicy(JSON.stringify(value)))
  );
}
