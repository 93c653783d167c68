/** Decides admission requests. See docs/reference/admission.md#validating-webhook. */
import { lint, readSubmitted } from "@bulrush/analysis/lint";
import { printable, pushAll, truncate, tryParseJson } from "@bulrush/base";
import {
  type Budget,
  BudgetLedger,
  checkRollback,
  convertResources,
  LAST_APPLIED,
  toItem,
  type ManifestResource,
  type Problem,
} from "@bulrush/convert";
import {
  formatIssue,
  type Issue,
  type JsonObject,
  type Resource,
  sameValue,
  type Update,
  validateResource,
} from "@bulrush/model";
import * as v from "valibot";
import { reviewRestore } from "./restore-review.ts";
import type { StoredIndex } from "./stored-index.ts";

const optionalString = v.optional(v.string());
const strings = v.optional(v.custom<Readonly<Record<string, string>>>(() => true));
/** Omits the metadata that the API server manages, which a newer server may extend. */
const submitted = v.looseObject({
  metadata: v.object({
    name: v.string(),
    namespace: optionalString,
    deletionTimestamp: optionalString,
    labels: strings,
    annotations: strings,
  }),
});
type Submitted = v.InferOutput<typeof submitted>;

const userInfo = v.object({
  username: optionalString,
  uid: optionalString,
  groups: v.optional(v.array(v.string())),
  extra: v.optional(v.record(v.string(), v.array(v.string()))),
});

/** The fields that Typha reads of an AdmissionReview in `admission.k8s.io/v1`. A deletion has no `object`. */
const admissionRequest = v.object({
  uid: v.string(),
  userInfo: v.fallback(v.optional(userInfo), undefined),
  object: v.nullish(submitted),
  oldObject: v.nullish(submitted),
});
export type AdmissionRequest = v.InferOutput<typeof admissionRequest>;
export const admissionReview = v.pipe(v.string(), v.parseJson(), v.object({ request: admissionRequest }));

export interface AdmissionResponse {
  readonly uid: string;
  readonly allowed: boolean;
  readonly status?: { readonly code: number; readonly message: string };
  readonly warnings: readonly string[];
  /** Not for the API server: the selector of each warning that a selector matches nothing, by the warning's text. */
  readonly unmatched?: ReadonlyMap<string, string>;
}

type Finding = Problem & { readonly selector?: string | undefined };

export interface ReviewContext {
  readonly nowMs: number;
  readonly budget: Budget | undefined;
  /** The cluster's state. Without it, the object is checked alone. */
  readonly cluster: { readonly index: StoredIndex; readonly ledger: Pick<BudgetLedger, "review"> } | undefined;
}

/** An API server may truncate a warning after 256 characters, and drops the warnings beyond 4,096 in total. */
export const MAX_WARNING_LENGTH = 256;
const MAX_ERROR_LENGTH = 1000;
const MAX_MESSAGES = 10;
/** Maximum size of a spec to lint, because some checks take quadratic time. Those of network sets do not. */
const MAX_LINTED_BYTES = 32 * 1024;

/**
 * Refuses an object that `bulrushctl validate` reports as invalid, and returns its warnings. Kubernetes' own kinds are
 * refused only for what Bulrush cannot enforce.
 */
export function review(request: AdmissionRequest, context: ReviewContext): AdmissionResponse {
  const problems: readonly Finding[] =
    reviewRestore(request, resourceOf, context.nowMs) ?? findProblems(request, context);
  const [errors = [], warnings = []] = ["error", "warning"].map((wanted) =>
    problems.filter(({ severity }) => severity === wanted),
  );
  const lines = format(warnings, MAX_WARNING_LENGTH);
  const unmatched = warnings
    .slice(0, MAX_MESSAGES)
    .flatMap(({ selector }, i) => (selector === undefined ? [] : [[lines[i] ?? "", selector] as const]));
  return {
    uid: request.uid,
    allowed: errors.length === 0,
    ...(errors.length > 0 && { status: { code: 403, message: format(errors, MAX_ERROR_LENGTH).join("\n") } }),
    warnings: lines,
    ...(unmatched.length > 0 && { unmatched: new Map(unmatched) }),
  };
}

function findProblems({ object, oldObject }: AdmissionRequest, context: ReviewContext): readonly Finding[] {
  if (!object) return [];
  // Such a write changes only finalizers, owners or the status.
  if (oldObject && sameValue({ ...object, status: 0 }, { ...oldObject, status: 0 })) return [];
  const { name, namespace, deletionTimestamp } = object.metadata;
  const { nowMs, budget, cluster } = context;
  const written = validate(object, budget);
  const { entry } = written;
  if (entry === undefined) return written.problems;
  const old = resourceOf(oldObject);
  const rollback = checkRollback(old, entry.resource, nowMs);
  // A controller that removes its finalizer may also add empty fields to the spec.
  const isExempt = oldObject && (deletionTimestamp || sameValue(contentOf(object), contentOf(oldObject)));
  if (written.problems.some(isError) && isExempt && validate(oldObject, budget).problems.some(isError))
    return [...rollback, ...written.problems.map(asWarning)];
  const problems = [...written.problems, ...rollback, ...droppedFields(object, oldObject)];
  const item = namespace && !problems.some(isError) ? toItem(entry.resource) : undefined;
  // Typha knows an object by its stored name, which may differ from the name in Calico's metadata annotation.
  if (item) pushAll(problems, (cluster?.ledger ?? new BudgetLedger(budget)).review({ ...item, name }));
  const isTooLarge =
    !entry.resource.kind.endsWith("NetworkSet") && JSON.stringify(object["spec"] ?? {}).length > MAX_LINTED_BYTES;
  if (problems.some(isError) || isTooLarge) return problems;
  const findings = lint([entry], written.updates, cluster?.index.around(entry.resource, written.updates, old));
  return [...problems, ...findings.map(asWarning)];
}

/** Returns an object of a request with its defaults, as a datastore would read it. */
export function resourceOf(object: AdmissionRequest["object"]): Resource | undefined {
  return object ? read(object).resources[0]?.resource : undefined;
}

function read(value: Submitted): ReturnType<typeof readSubmitted> {
  return readSubmitted({ value, position: { file: "", document: 0, line: 0 }, lineOf: () => 0 }, undefined);
}

function validate(
  object: Submitted,
  budget: Budget | undefined,
): { entry: ManifestResource | undefined; updates: readonly Update[]; problems: readonly Problem[] } {
  const { resources, problems } = read(object);
  const converted = convertResources(resources, { budget });
  // The API server has validated its own kinds, by rules that depend on its version and on the stored object.
  const isKubernetes = String(object["apiVersion"]).includes("networking.k8s.io/");
  const isLeftToServer = ({ enforceable }: Problem): boolean => isKubernetes && enforceable === true;
  const findings = converted.problems.map((each) => (isLeftToServer(each) ? asWarning(each) : each));
  const all = [...problems.filter((each) => !isLeftToServer(each)), ...findings];
  return { entry: resources[0], updates: converted.updates, problems: all };
}

function contentOf({ metadata: _metadata, status: _status, ...content }: Submitted): JsonObject {
  return content;
}

/**
 * Returns the fields that the API server dropped from a Kubernetes NetworkPolicy before admission, as it does with
 * `kubectl apply --validate=false`. They remain in kubectl's annotation.
 */
function droppedFields(object: Submitted, oldObject: Submitted | null | undefined): readonly Issue[] {
  const text = object.metadata.annotations?.[LAST_APPLIED];
  const isNew = text !== undefined && text !== oldObject?.metadata.annotations?.[LAST_APPLIED];
  if (object["apiVersion"] !== "networking.k8s.io/v1" || !isNew) return [];
  const applied = tryParseJson(text);
  if (applied === undefined) return [];
  return validateResource(applied, 100)
    .filter(({ message }) => /^(?:Unknown field|This field does not belong)/.test(message))
    .map((issue) => ({ ...issue, message: `${issue.message} (in the annotation ${LAST_APPLIED})` }));
}

function isError({ severity }: Problem): boolean {
  return severity === "error";
}

function asWarning({ path = [], message, selector }: Pick<Finding, "path" | "message" | "selector">): Finding {
  return { severity: "warning", path, message, selector };
}

function format(problems: readonly Problem[], maxLength: number): string[] {
  const lines = problems
    .slice(0, MAX_MESSAGES)
    .map(({ path = [], ...problem }) => truncate(printable(formatIssue({ ...problem, path })), maxLength - 3));
  const omitted = problems.length - lines.length;
  return omitted > 0 ? [...lines, `${omitted} more; run bulrushctl validate to list them`] : lines;
}
