/** Finds the warnings for a write. Runs in a worker thread. See docs/reference/admission.md#advice-webhook. */
import { lint, type StoredObjects } from "@bulrush/analysis/lint";
import { pushAll, tryParseJson } from "@bulrush/base";
import { type Budget, convertResources, COUNTS, LAST_APPLIED } from "@bulrush/convert";
import { fieldsOf, formatKey, type Resource, type Update, type WorkloadEndpoint } from "@bulrush/model";
import { type FlowRecord, localEnd } from "@bulrush/proto/flows";
import type { UserInfo } from "@bulrush/server-runtime";
import {
  type AdmissionRequest,
  formatFindings,
  isError,
  isUnchanged,
  resourceOf,
  validateSubmitted,
} from "@bulrush/server-runtime/admission";
import { selectorsOf, selectorTest, writeOf } from "./replay-state.ts";
import { replayWarnings } from "./replay-warnings.ts";
import type { ReadStored } from "./stored-index.ts";

export interface AdviceCluster {
  readonly read: ReadStored;
  /**
   * Returns the allowed flows of a namespace, or of all for undefined, as the user may see them. Resolves with
   * undefined if the user may not read them.
   *
   * @param selectors If set, a flow may be left out if none of them matches either end.
   */
  readFlows(
    user: UserInfo,
    namespace: string | undefined,
    selectors?: readonly string[],
  ): Promise<FlowRecord | undefined>;
}

export interface AdviceContext {
  readonly nowMs: number;
  /** Without it, the object is linted alone. */
  readonly cluster: AdviceCluster | undefined;
  /** Receives the warnings to give if the thread is terminated before it has finished. */
  readonly onProgress: (warnings: readonly string[]) => void;
}

/** With more distinct endpoints and network sets, the checks that need them are skipped, so that the others finish. */
const MAX_MEMBERS = 10_000;
/** Only Typha knows the budget. */
const NO_BUDGET = Object.fromEntries(COUNTS.map((count) => [count, Infinity])) as Budget;
const NO_RECORD =
  "This change was not checked for broken connections, because the flow record could not be read; see bulrushctl status";

/**
 * Returns the kept rules, the broken connections, and then the lint findings. Validation findings are left to Typha's webhook, and an
 * object that it refuses as invalid gets no advice.
 */
export async function advise(request: AdmissionRequest, context: AdviceContext): Promise<readonly string[]> {
  if (isUnchanged(request)) return keptRules(request);
  const { object, oldObject, userInfo: user } = request;
  const { nowMs, cluster } = context;
  const { entry, updates = [], problems = [] } = object ? validateSubmitted(object, NO_BUDGET) : {};
  if (problems.some(isError)) return [];
  const old = resourceOf(oldObject);
  const namespace = (entry?.resource ?? old)?.metadata.namespace;
  const readRecord = async (selectors?: readonly string[]): Promise<FlowRecord | "failed" | undefined> =>
    user && cluster?.readFlows(user, namespace, selectors).catch(() => "failed" as const);

  const warnings = keptRules(request);
  const write = cluster && (await writeOf(old, entry?.resource, updates, cluster.read, nowMs));
  const replayed = write && (await readRecord(selectorsOf(write)));
  if (replayed === "failed") warnings.push(NO_RECORD);
  else if (replayed) pushAll(warnings, await replayWarnings(write, replayed, cluster.read, nowMs));
  if (entry === undefined) return warnings;
  // Lint finds only likely mistakes, so a user loses little if it is cut short, and is not told.
  context.onProgress(warnings);

  const stored = cluster && (await readLintContext(entry.resource, updates, old, cluster.read));
  let findings = lint([entry], updates, stored);
  // A CronJob between its runs has no pods, but a selector for it is no mistake.
  const hasUnmatched = findings.some(({ selector }) => selector !== undefined);
  const seen = cluster && hasUnmatched && replayed !== "failed" && (await readRecord());
  if (seen && seen !== "failed") {
    const workloads = seen.flows.map(localEnd).filter(({ labels }) => labels !== undefined);
    const maySelect = await selectorTest(workloads, cluster.read);
    findings = findings.filter(({ selector }) => !selector || !workloads.some((peer) => maySelect(selector, peer)));
  }
  return [...warnings, ...formatFindings(findings)];
}

/**
 * Warns about rules that an apply leaves in force although its manifest has none. A tool removes only the fields that
 * it applied before, and that Bulrush does not own.
 */
function keptRules(request: AdmissionRequest): string[] {
  const { object, managedSpec } = request;
  const applied = managedSpec ?? appliedByKubectl(request);
  if (applied === undefined) return [];
  return ["ingress", "egress"].flatMap((field) => {
    const rules = fieldsOf(object?.["spec"])[field];
    if (applied.includes(field) || !Array.isArray(rules) || rules.length === 0) return [];
    return managedSpec
      ? `spec.${field}: server-side apply kept the existing rules of ${object?.metadata.name}, which the manifest omits. Remove them with "kubectl edit"`
      : `spec.${field}: kubectl kept the existing rules, which the manifest omits. To remove them, set "${field}: []"`;
  });
}

/** Returns the fields of the manifest's spec if the write is an update by a client-side apply. */
function appliedByKubectl({ object, oldObject }: AdmissionRequest): string[] | undefined {
  const text = object?.metadata.annotations?.[LAST_APPLIED];
  if (!text || !oldObject || text === oldObject.metadata.annotations?.[LAST_APPLIED]) return undefined;
  return Object.keys(fieldsOf(fieldsOf(tryParseJson(text))["spec"]));
}

/**
 * Returns the objects to lint a resource against. For a namespaced resource, these are the tiers and the objects of its
 * namespace.
 *
 * @param updates The resource in v1 form.
 * @param old The version that the resource replaces.
 */
async function readLintContext(
  resource: Resource,
  updates: readonly Update[],
  old: Resource | undefined,
  read: ReadStored,
): Promise<StoredObjects> {
  const { namespace = "" } = resource.metadata;
  if (resource.kind === "IPPool") {
    const replaced = old && convertResources([old]).updates.find(({ key }) => key.type === "IPPool");
    const pools = await read([["pool"]]);
    return { namespace, values: pools.filter(({ path }) => path !== replaced?.path) };
  }
  const policy = updates.find(({ key }) => key.type === "Policy");
  if (policy === undefined && !["HostEndpoint", "FelixConfiguration"].includes(resource.kind))
    return { namespace, values: await read([["tier"]]) };

  const others = await read([["tier"], ["policy", namespace], ["service", namespace]]);
  // A global policy can select pods of any namespace.
  const isGlobalPolicy = policy !== undefined && namespace === "";
  const found = await read([isGlobalPolicy ? ["member"] : ["member", namespace]], MAX_MEMBERS + 1);
  const members = found.length > MAX_MEMBERS ? [] : found;
  const names = new Set(members.flatMap(({ value }) => (value as Partial<WorkloadEndpoint>).profile_ids ?? []));
  const profiles = await read(names.values().map((name) => formatKey({ type: "ProfileLabels", name })));
  return { namespace, values: [...others.filter(({ path }) => path !== policy?.path), ...members, ...profiles] };
}
