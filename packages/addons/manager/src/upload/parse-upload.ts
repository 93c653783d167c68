/** Checks an upload. Uploads share a transaction, so no value may pass that the database would refuse. */
import { printable, truncate } from "@bulrush/base";
import { canonicalAddress } from "@bulrush/ip";
import { flowUpload } from "@bulrush/proto/admin";
import type { FlowDecision, FlowUpload, RepeatedFlow, UploadedFlow } from "@bulrush/proto/flows";
import { httpError } from "@bulrush/server-runtime";
import * as v from "valibot";
import { invalidNumberIn } from "../record/storage/flow-row.ts";

/** Largest count in an uploaded flow. A larger count is reduced to it. */
const MAX_COUNT = 2 ** 32;
/** An upload with more gaps is rejected with HTTP 400. */
const MAX_GAPS = 400;
/** An upload with a longer node, stream or namespace name is rejected with HTTP 400. */
const MAX_NAME_LENGTH = 253;
/** Characters of a gap's message or a flow's `domainReason`. Longer text is truncated. */
const MAX_MESSAGE_LENGTH = 400;
/** Policies kept in a decision's `isolatedBy`, because any number can select a pod. The rest are dropped. */
const MAX_ISOLATING_POLICIES = 32;

/** Converts a time from the agent's clock to the manager's. */
type ShiftTime = (agentMs: number) => number;

/** Parses the body of a request. Throws HTTP status 400. */
export function parseUpload(text: string): FlowUpload {
  // Flows are printed to terminals, so control characters are escaped. A reviver is slow, and runs only if needed.
  const mayHaveControlCharacters = /\\[^"]|[^ -~]/.test(text);
  const escape = (key: string, value: unknown): unknown => {
    if (printable(key) !== key) return undefined;
    return typeof value === "string" ? printable(value).toWellFormed() : value;
  };
  let value: unknown;
  try {
    value = mayHaveControlCharacters ? JSON.parse(text, escape) : JSON.parse(text);
  } catch {
    throw httpError(400, "The upload is not JSON");
  }
  const result = v.safeParse(flowUpload, value, { abortEarly: true });
  if (result.success) return result.output;
  const [issue] = result.issues;
  const field = v.getDotPath(issue) ?? "body";
  throw httpError(400, truncate(`${field}: ${issue.message}`, 300));
}

/** Moves the times to the manager's clock, up to `latestMs`, and bounds every value. Throws HTTP status 400. */
export function normalizeUpload(upload: FlowUpload, offsetMs: number, latestMs: number): FlowUpload {
  const { completeMs, storedSinceMs, repeats } = upload;
  const shift: ShiftTime = (ms) => Math.round(Math.max(1, Math.min(ms + offsetMs, latestMs)));
  if (upload.node === "") throw httpError(400, "node: is empty");
  checkName(upload.node, "node");
  checkName(upload.stream, "stream");
  if (upload.gaps.length > MAX_GAPS) throw httpError(400, `gaps: more than ${MAX_GAPS}`);
  const gaps = upload.gaps.map((gap) => {
    checkName(gap.namespace ?? "", "namespace");
    return { ...gap, ...shiftPeriod(gap, shift), message: truncate(gap.message, MAX_MESSAGE_LENGTH) };
  });
  return {
    ...upload,
    ...shiftPeriod(upload, shift),
    completeMs: shift(completeMs),
    ...(storedSinceMs !== undefined && { storedSinceMs: shift(storedSinceMs) }),
    flows: upload.flows.map((flow) => normalizeFlow(flow, shift)),
    repeats: repeats.map((repeat) => normalizeRepeat(repeat, shift)),
    gaps,
  };
}

function shiftPeriod(period: { fromMs: number; toMs: number }, shift: ShiftTime): typeof period {
  return { fromMs: shift(Math.min(period.fromMs, period.toMs)), toMs: shift(period.toMs) };
}

function normalizeRepeat([ticket, count, firstMs, lastMs]: RepeatedFlow, shift: ShiftTime): RepeatedFlow {
  return [ticket, Math.min(count, MAX_COUNT), shift(Math.min(firstMs, lastMs)), shift(lastMs)];
}

function normalizeFlow(flow: UploadedFlow, shift: ShiftTime): UploadedFlow {
  const { service, staged, domainReason } = flow;
  const field = invalidNumberIn(flow);
  if (field !== undefined) throw httpError(400, `flows: ${field} is too large`);
  return {
    ...flow,
    source: normalizeEnd(flow.source),
    destination: normalizeEnd(flow.destination),
    ...(service && { service: { ...service, address: normalizeAddress(service.address) } }),
    ...(domainReason !== undefined && { domainReason: truncate(domainReason, MAX_MESSAGE_LENGTH) }),
    decision: normalizeDecision(flow.decision),
    ...(staged && { staged: normalizeDecision(staged) }),
    count: Math.min(flow.count, MAX_COUNT),
    answered: Math.min(flow.answered, MAX_COUNT),
    firstMs: shift(Math.min(flow.firstMs, flow.lastMs)),
    lastMs: shift(flow.lastMs),
  };
}

function normalizeEnd(end: UploadedFlow["source"]): UploadedFlow["source"] {
  checkName(end.peer?.namespace ?? "", "namespace");
  return { ...end, address: normalizeAddress(end.address) };
}

function normalizeDecision(decision: FlowDecision): FlowDecision {
  const { isolatedBy } = decision;
  return isolatedBy ? { ...decision, isolatedBy: isolatedBy.slice(0, MAX_ISOLATING_POLICIES) } : decision;
}

function normalizeAddress(text: string): string {
  const address = canonicalAddress(text);
  if (address === undefined) throw httpError(400, `flows: ${truncate(text, 40)} is not an IP address`);
  return address;
}

function checkName(name: string, field: string): void {
  if (name.length > MAX_NAME_LENGTH || name.startsWith("/"))
    throw httpError(400, `${field}: ${truncate(name, 40)} is not a valid name`);
}
