/** The entry point `@bulrush/server-runtime/admission`: how the worker threads of both webhooks read a review. */
import { printable, truncate, tryParseJson } from "@bulrush/base";
import {
  type Budget,
  type ConvertedItem,
  convertResources,
  type ManifestResource,
  type Problem,
} from "@bulrush/convert";
import { readSubmitted } from "@bulrush/datastore/manifests";
import { formatIssue, type Resource, sameValue, type Update } from "@bulrush/model";
import * as v from "valibot";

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
export type Submitted = v.InferOutput<typeof submitted>;

const userInfo = v.object({
  username: optionalString,
  uid: optionalString,
  groups: v.optional(v.array(v.string())),
  extra: v.optional(v.record(v.string(), v.array(v.string()))),
});

/** The fields that are read of an AdmissionReview in `admission.k8s.io/v1`. A deletion has no `object`. */
const admissionRequest = v.object({
  uid: v.string(),
  userInfo: v.fallback(v.optional(userInfo), undefined),
  object: v.nullish(submitted),
  oldObject: v.nullish(submitted),
});
export type AdmissionRequest = v.InferOutput<typeof admissionRequest> & {
  /** Set if another tool than Bulrush writes the spec with server-side apply: the fields of the spec that such tools manage. */
  readonly managedSpec?: readonly string[];
};
const admissionReview = v.object({ request: admissionRequest });

const owner = v.object({
  manager: v.string(),
  operation: v.string(),
  fieldsV1: v.object({ "f:spec": v.optional(v.record(v.string(), v.unknown())) }),
});
const ownershipReview = v.object({
  request: v.object({
    options: v.object({ fieldManager: v.string() }),
    object: v.object({ metadata: v.object({ managedFields: v.array(owner) }) }),
  }),
});

/** An API server may truncate a warning after 256 characters, and drops the warnings beyond 4,096 in total. */
const MAX_WARNING_LENGTH = 256;
/** Findings listed as the errors, or as the warnings, of one admission response. The rest are left out. */
const MAX_MESSAGES = 10;

/** Returns the request of an AdmissionReview in JSON, or undefined if the body is not one. */
export function parseReview(body: Uint8Array): AdmissionRequest | undefined {
  const review = tryParseJson(new TextDecoder().decode(body));
  const parsed = v.safeParse(admissionReview, review, { abortEarly: true });
  if (!parsed.success) return undefined;
  const managedSpec = managedSpecOf(review);
  return { ...parsed.output.request, ...(managedSpec && { managedSpec }) };
}

function managedSpecOf(review: unknown): string[] | undefined {
  if (!v.is(ownershipReview, review)) return undefined;
  const { options, object } = review.request;
  const tools = object.metadata.managedFields.filter(
    ({ manager, fieldsV1 }) => !/^bulrush(?:-restore)?$/.test(manager) && fieldsV1["f:spec"],
  );
  const isApply = tools.some(({ manager, operation }) => manager === options.fieldManager && operation === "Apply");
  if (!isApply) return undefined;
  return tools.flatMap(({ fieldsV1 }) => Object.keys(fieldsV1["f:spec"] ?? {})).map((key) => key.replace(/^f:/, ""));
}

/** Returns whether a write changes only finalizers, owners or the status. */
export function isUnchanged({ object, oldObject }: AdmissionRequest): boolean {
  return Boolean(object && oldObject) && sameValue({ ...object, status: 0 }, { ...oldObject, status: 0 });
}

/** Returns an object of a request with its defaults, as a datastore would read it. */
export function resourceOf(object: AdmissionRequest["object"]): Resource | undefined {
  return object ? read(object).resources[0]?.resource : undefined;
}

function read(value: Submitted): ReturnType<typeof readSubmitted> {
  return readSubmitted({ value, position: { file: "", document: 0, line: 0 }, lineOf: () => 0 }, undefined);
}

export interface Validation {
  /** Undefined if the object cannot be read at all. */
  readonly entry: ManifestResource | undefined;
  readonly item: ConvertedItem | undefined;
  /** The object in v1 form, and the built-in resources. */
  readonly updates: readonly Update[];
  readonly problems: readonly Problem[];
}

/**
 * Checks an object as `bulrushctl validate` does. Kubernetes' own kinds have errors only for what Bulrush cannot
 * enforce.
 */
export function validateSubmitted(object: Submitted, budget?: Budget): Validation {
  const { resources, problems } = read(object);
  const converted = convertResources(resources, { budget });
  // The API server has validated its own kinds, by rules that depend on its version and on the stored object.
  const isKubernetes = String(object["apiVersion"]).includes("networking.k8s.io/");
  const isLeftToServer = ({ enforceable }: Problem): boolean => isKubernetes && enforceable === true;
  const findings = converted.problems.map((each) => (isLeftToServer(each) ? asWarning(each) : each));
  return {
    entry: resources[0],
    item: converted.items.find(({ source }) => source !== undefined)?.item,
    updates: converted.updates,
    problems: [...problems.filter((each) => !isLeftToServer(each)), ...findings],
  };
}

export function isError({ severity }: Problem): boolean {
  return severity === "error";
}

export function asWarning({ path = [], message }: Pick<Problem, "path" | "message">): Problem {
  return { severity: "warning", path, message };
}

/** Formats the first findings, one to a line, and counts the others. */
export function formatFindings(
  findings: readonly Pick<Problem, "path" | "message">[],
  maxLength = MAX_WARNING_LENGTH,
): string[] {
  const lines = findings.slice(0, MAX_MESSAGES).map(({ path = [], message }) => {
    const line = formatIssue({ severity: "warning", path, message });
    return truncate(printable(line), maxLength - 3);
  });
  const omitted = findings.length - lines.length;
  return omitted > 0 ? [...lines, `${omitted} more; run bulrushctl validate to list them`] : lines;
}
