import * as v from "valibot";
import { errorAt, type Issue, warningAt } from "../issue.ts";
import { type Infer, object, record, required, type Schema, string } from "../schema/builders.ts";
import { dnsLabel, nonEmpty, orEmpty, safeName } from "../schema/formats.ts";
import { validate } from "../schema/validate.ts";
import { isLikelyTypo, lookupKind, type KindInfo } from "../v3/kind.ts";
import { MAX_RESOURCE_NESTING, plainDataIssue } from "./plain-data.ts";

const typeMeta = object({ apiVersion: required(string(nonEmpty)), kind: required(string(nonEmpty)) });

/** The kinds of calicoctl before version 3, all with `apiVersion: v1`. */
const LEGACY_KINDS = new Set(["bgpPeer", "hostEndpoint", "ipPool", "node", "policy", "profile", "workloadEndpoint"]);

function unknownKind(apiVersion: string, kind: string): Issue {
  // Callers expand List resources before validation, so a List only gets here if its items are malformed.
  if (kind === "List" || lookupKind(apiVersion, kind.replace(/List$/, "")) !== undefined)
    return errorAt(["items"], "Expected a list");
  if (apiVersion === "v1" && LEGACY_KINDS.has(kind))
    return errorAt(["kind"], `"${kind}" belongs to Calico's v1 API, which is not supported; run "calicoctl convert"`);
  const issueAt = isLikelyTypo(apiVersion, kind) ? errorAt : warningAt;
  return issueAt(["kind"], `Unknown kind "${kind}" of ${apiVersion}`);
}

function validateByKind(value: unknown, check: (info: KindInfo) => readonly Issue[]): readonly Issue[] {
  const issues = validate(typeMeta, value);
  if (issues.length > 0) return issues;
  const { apiVersion, kind } = value as Infer<typeof typeMeta>;
  const info = lookupKind(apiVersion, kind);
  return info === undefined ? [unknownKind(apiVersion, kind)] : check(info);
}

/**
 * Validates a resource as written against the schema of its kind. The CLI and the server both use this function.
 * Another project's kind yields one warning.
 *
 * A constraint between fields is checked only when those fields' object has no type errors. A caller that removes
 * invalid fields must therefore validate the result again.
 *
 * @param maxIssues Beyond this many issues, validation stops and returns only the error `too-many-issues`.
 */
export function validateResource(resource: unknown, maxIssues?: number): readonly Issue[] {
  return validateByKind(resource, ({ schema }) => validate(schema, resource, maxIssues));
}

function envelope(namespace: Schema): Schema {
  const strings = record<string>({ ...string(), expects: "a quoted string" });
  return object({
    metadata: required(object({ name: required(string(safeName)), namespace, labels: strings, annotations: strings })),
  });
}

const NAMESPACED_ENVELOPE = envelope(string(orEmpty(dnsLabel)));
const CLUSTER_ENVELOPE = envelope(v.unknown());

/** Checks only that a document can be stored as a `Resource`: plain data with a known kind and usable metadata. */
export function validateEnvelope(document: unknown): readonly Issue[] {
  return validateByKind(document, ({ namespaced }) => {
    const issue = plainDataIssue(document, MAX_RESOURCE_NESTING);
    return issue ? [issue] : validate(namespaced ? NAMESPACED_ENVELOPE : CLUSTER_ENVELOPE, document);
  });
}
