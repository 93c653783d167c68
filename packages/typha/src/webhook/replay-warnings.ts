/** Warns about the recorded connections that a write breaks. See docs/reference/admission.md#broken-connections. */
import type { BrokenConnection } from "@bulrush/analysis/replay";
import { abortable, type Clock, pluralize, printable, truncate, withTimeout } from "@bulrush/base";
import { formatDeadline } from "@bulrush/model";
import { type FlowPeer, localEnd } from "@bulrush/proto/flows";
import type { FlowAccess } from "../flows/flow-access.ts";
import { prepareReplay, writeOf } from "./replay-state.ts";
import type { ReviewQueue } from "./review-queue.ts";
import { type AdmissionRequest, type AdmissionResponse, MAX_WARNING_LENGTH, resourceOf } from "./review.ts";
import type { StoredIndex } from "./stored-index.ts";

/** The ends of the phases, in milliseconds from the request's arrival. The response is due at 500. */
const DEADLINES = { query: 250, replay: 400, names: 440, all: 470 };
const SLICE_MS = 4;
const MAX_LISTED = 5;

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
  const write = writeOf(resourceOf(oldObject), resourceOf(object), index, clock.nowMs());
  if (write === undefined || !(await flows.canRead(user, write.namespace))) return decision.warnings;
  signal.throwIfAborted();
  const { namespace } = write;
  const record = await flows.query(
    { verdict: "allow", ...(namespace !== undefined && { namespaces: [namespace] }) },
    { caller: user.username ?? "", timeoutMs: remainingMs("query", context), signal },
  );
  if (record.nodes === 0) return decision.warnings;
  const prepared = await inSlices(prepareReplay(write, record.flows, index, clock.nowMs()), namespace, context);
  if (!prepared.done) throw new Error("No time is left to replay the flow record");
  const { replay, flows: affected, isPartial, after } = prepared.value;
  const { done } = await inSlices(replay.run(affected), namespace, context);
  const lint = new Set(decision.warnings);
  // A CronJob between its runs has no pods, but a selector for it is no mistake.
  function* dropRefuted(): Generator<void> {
    for (const [text, selector] of decision.unmatched ?? [])
      for (const peer of record.flows.map(localEnd)) {
        const isReadable = namespace === undefined || peer.namespace === namespace;
        if (isReadable && peer.labels !== undefined && after.maySelect(selector, peer)) lint.delete(text);
        if (!lint.has(text)) break;
        yield;
      }
  }
  await inSlices(dropRefuted(), namespace, context);
  const { broken, unknown } = replay.result();
  const found = [...broken, ...unknown].sort((a, b) => Math.sign(b.answered) - Math.sign(a.answered));

  const nameOf = async (peer: FlowPeer, name: string): Promise<string> => {
    // Whoever may read all flows may read those of each namespace.
    if (namespace === undefined || (peer.namespace ?? namespace) === namespace) return name;
    const isReadable = await within("names", context, () => flows.canRead(user, peer.namespace)).catch(() => false);
    return isReadable ? name : "a workload in another namespace";
  };
  const subject = write.isStaged ? "Enforcing the staged policies" : "This change";
  const describe = async (connection: BrokenConnection): Promise<string> => {
    const { from, to, flow, traffic, count, answered, lastMs } = connection;
    const ends = await Promise.all([nameOf(flow.source, from), nameOf(flow.destination, to)]);
    const verb = unknown.includes(connection) ? "may break" : "breaks";
    const seen = `${pluralize(count, "time")}${answered > 0 ? "" : ", never answered"}`;
    return `${subject} ${verb} ${ends.join(" -> ")} ${traffic} (${seen}, last seen ${formatDeadline(lastMs)})`;
  };
  const warnings = await Promise.all(found.slice(0, MAX_LISTED).map(describe));
  if (found.length > MAX_LISTED)
    warnings.push(
      `${subject} affects ${pluralize(found.length - MAX_LISTED, "more recorded connection")}; bulrushctl diff --live lists them`,
    );

  const gaps = record.gaps.filter((gap) => namespace === undefined || (gap.namespace ?? namespace) === namespace);
  if (!done || isPartial || gaps.some(({ kind }) => kind === "no-answer" || kind === "truncated"))
    warnings.push(
      "The check for broken connections is incomplete: only part of the flow record was read. Run bulrushctl diff --live",
    );
  // Every restart of an agent leaves a gap for 30 days, which must not put a warning on every write.
  else if (gaps.length > 0 && found.length > 0)
    warnings.push("The flow record is incomplete, so more connections may break; bulrushctl flows lists its gaps");
  return [...warnings.map((text) => truncate(printable(text), MAX_WARNING_LENGTH - 3)), ...lint];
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
  return withTimeout(context.clock, remainingMs(phase, context), (signal) => abortable(run(signal), signal));
}
