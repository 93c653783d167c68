/** Warns about the recorded connections that a write breaks. See docs/reference/admission.md#broken-connections. */
import type { BrokenConnection } from "@bulrush/analysis/replay";
import { type Clock, pluralize, printable, truncate, withTimeout } from "@bulrush/base";
import { formatDeadline } from "@bulrush/model";
import { isUnread, localEnd, type RecordedFlow } from "@bulrush/proto/flows";
import type { UserInfo } from "@bulrush/server";
import type { FlowAccess } from "../flows/flow-access.ts";
import { visibleFlows } from "../flows/tenant-view.ts";
import { prepareReplay, writeOf } from "./replay-state.ts";
import type { ReviewQueue } from "./review-queue.ts";
import { type AdmissionRequest, type AdmissionResponse, MAX_WARNING_LENGTH, resourceOf } from "./review.ts";
import type { StoredIndex } from "./stored-index.ts";

/** The ends of the phases, in milliseconds from the request's arrival. The response is due at 500. */
const DEADLINES = { query: 250, access: 320, replay: 440, all: 470 };
const SLICE_MS = 4;
const MAX_LISTED = 5;
/** The number of namespaces for which one request asks the API server. Any others count as forbidden. */
const MAX_REVIEWS = 16;

export interface ReplayContext {
  readonly index: StoredIndex;
  readonly flows: FlowAccess;
  readonly queue: ReviewQueue;
  readonly clock: Clock;
  /** The monotonic time at which the request arrived. */
  readonly startMs: number;
  readonly decision: Pick<AdmissionResponse, "warnings" | "unmatched">;
}

/**
 * Returns the warnings for an admitted request: the broken connections, and then those of the decision that the record
 * does not refute. Rejects if the record cannot be read and replayed in time.
 */
export function replayWarnings(request: AdmissionRequest, context: ReplayContext): Promise<readonly string[]> {
  return within("all", context, (signal) => findWarnings(request, context, signal));
}

async function findWarnings(
  request: AdmissionRequest,
  context: ReplayContext,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { object, oldObject, userInfo: user } = request;
  const { index, flows, clock, decision } = context;
  if (user === undefined) return decision.warnings;
  if (remainingMs("query", context) === 0) throw new Error("No time is left to query the flow record");
  const next = resourceOf(object);
  // A write that changes no verdict, such as a confirmation, still has warnings to refute.
  const unchanged = decision.unmatched && {
    namespace: next?.metadata.namespace,
    isStaged: false,
    before: [],
    after: [],
  };
  const write = writeOf(resourceOf(oldObject), next, index, clock.nowMs()) ?? unchanged;
  if (write === undefined || !(await flows.canRead(user, write.namespace))) return decision.warnings;
  signal.throwIfAborted();
  const { namespace } = write;
  const record = await flows.query(
    { verdict: "allow", ...(namespace !== undefined && { namespaces: [namespace] }) },
    { caller: user.username ?? "", timeoutMs: remainingMs("query", context), signal },
  );
  if (record.nodes === 0) throw new Error("No node answered the query of the flow record");
  const visible = namespace === undefined ? record.flows : await flowsFor(user, namespace, record.flows, context);
  const prepared = await inSlices(prepareReplay(write, visible, index, clock.nowMs()), namespace, context);
  if (!prepared.done) throw new Error("No time is left to replay the flow record");
  const { replay, flows: affected, isPartial, after } = prepared.value;
  const { done } = await inSlices(replay.run(affected), namespace, context);
  const lint = new Set(decision.warnings);
  // A CronJob between its runs has no pods, but a selector for it is no mistake.
  function* dropRefuted(): Generator<void> {
    for (const [text, selector] of decision.unmatched ?? [])
      for (const peer of visible.map(localEnd)) {
        if (peer.labels !== undefined && after.maySelect(selector, peer)) lint.delete(text);
        if (!lint.has(text)) break;
        yield;
      }
  }
  await inSlices(dropRefuted(), namespace, context);
  const { broken, unknown } = replay.result();
  const found = [...broken, ...unknown].sort((a, b) => Math.sign(b.answered) - Math.sign(a.answered));

  const subject = write.isStaged ? "Enforcing the staged policies" : "This change";
  const describe = (connection: BrokenConnection): string => {
    const { from, to, traffic, count, answered, lastMs } = connection;
    const verb = unknown.includes(connection) ? "may break" : "breaks";
    const seen = `${pluralize(count, "time")}${answered > 0 ? "" : ", never answered"}`;
    return `${subject} ${verb} ${from} -> ${to} ${traffic} (${seen}, last seen ${formatDeadline(lastMs)})`;
  };
  const warnings = found.slice(0, MAX_LISTED).map(describe);
  if (found.length > MAX_LISTED)
    warnings.push(
      `${subject} affects ${pluralize(found.length - MAX_LISTED, "more recorded connection")}; bulrushctl diff --live lists them`,
    );

  const gaps = record.gaps.filter((gap) => namespace === undefined || (gap.namespace ?? namespace) === namespace);
  if (!done || isPartial || gaps.some(isUnread))
    warnings.push(
      "The check for broken connections is incomplete: only part of the flow record was read. Run bulrushctl diff --live",
    );
  // Every restart of an agent leaves a gap for 30 days, which must not put a warning on every write.
  else if (gaps.length > 0 && found.length > 0)
    warnings.push("The flow record is incomplete, so more connections may break; bulrushctl flows lists its gaps");
  return [...warnings.map((text) => truncate(printable(text), MAX_WARNING_LENGTH - 3)), ...lint];
}

/**
 * Hides what a reader of `namespace` may not read. This must precede the replay, or else the verdicts of repeated dry
 * runs would spell out a hidden peer's labels and address.
 */
async function flowsFor(
  user: UserInfo,
  namespace: string,
  flows: readonly RecordedFlow[],
  context: ReplayContext,
): Promise<readonly RecordedFlow[]> {
  const canRead = (scope: string | undefined): Promise<boolean> =>
    within("access", context, () => context.flows.canRead(user, scope)).catch(() => false);
  if (await canRead(undefined)) return flows;
  const ends = flows.flatMap(({ source, destination }) => [source, destination]);
  const mentioned = [...new Set(ends.flatMap((end) => end.namespace ?? []))].slice(0, MAX_REVIEWS);
  const isReadable = await Promise.all(mentioned.map(canRead));
  return visibleFlows(flows, new Set([namespace, ...mentioned.filter((_, i) => isReadable[i])]));
}

/** Runs steps in the namespace's turns of the review queue, until they end or the time is up. */
async function inSlices<T>(
  steps: Generator<void, T>,
  namespace: string | undefined,
  context: ReplayContext,
): Promise<IteratorResult<void, T>> {
  const { clock, queue } = context;
  let last: IteratorResult<void, T> = { value: undefined };
  const slice = (): IteratorResult<void, T> => {
    const endMs = clock.monotonicMs() + SLICE_MS;
    let result = steps.next();
    while (!result.done && clock.monotonicMs() < endMs) result = steps.next();
    return result;
  };
  while (!last.done && remainingMs("replay", context) > 0)
    last = await new Promise((resolve) => void queue.add(namespace ?? "", () => resolve(Promise.try(slice))));
  return last;
}

function remainingMs(phase: keyof typeof DEADLINES, { clock, startMs }: ReplayContext): number {
  return Math.max(0, Math.floor(startMs + DEADLINES[phase] - clock.monotonicMs()));
}

function within<T>(
  phase: keyof typeof DEADLINES,
  context: ReplayContext,
  run: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return withTimeout(context.clock, remainingMs(phase, context), run);
}
