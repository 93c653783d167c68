/** Warns about the recorded connections that a write breaks. See docs/reference/admission.md#broken-connections. */
import type { BrokenConnection } from "@bulrush/analysis/replay";
import { pluralize, pushAll } from "@bulrush/base";
import { formatTimestamp } from "@bulrush/model";
import { type FlowRecord, recordWarnings, whyIncomplete } from "@bulrush/proto/flows";
import { formatFindings } from "@bulrush/server-runtime/admission";
import { DAY_MS } from "../record/storage/buckets.ts";
import { replayWrite, type Write } from "./replay-state.ts";
import type { ReadStored } from "./stored-index.ts";

/** Affected connections that get a warning of their own. The rest are only counted. */
const MAX_LISTED = 5;

/**
 * Returns the broken connections, answered ones first, and the reasons why there may be more.
 *
 * @param record Must already lack what the requester may not read, or else the verdicts of repeated dry runs would
 *   spell out a hidden peer's labels and address.
 */
export async function replayWarnings(
  write: Write,
  record: FlowRecord,
  read: ReadStored,
  nowMs: number,
): Promise<readonly string[]> {
  const { broken, unknown, isPartial } = await replayWrite(write, record.flows, read, nowMs);
  const found = [...broken, ...unknown].sort((a, b) => Math.sign(b.answered) - Math.sign(a.answered));

  const subject = write.isStaged ? "Enforcing the staged policies" : "This change";
  const describe = (connection: BrokenConnection): string => {
    const { from, to, traffic, count, answered, lastMs } = connection;
    const verb = unknown.includes(connection) ? "may break" : "breaks";
    const seen = `${pluralize(count, "time")}${answered > 0 ? "" : ", never answered"}`;
    return `${subject} ${verb} ${from} -> ${to} ${traffic} (${seen}, last seen ${formatTimestamp(lastMs)})`;
  };
  const warnings = found.slice(0, MAX_LISTED).map(describe);
  if (found.length > MAX_LISTED)
    warnings.push(
      `${subject} affects ${pluralize(found.length - MAX_LISTED, "more recorded connection")}; bulrushctl diff --live lists them`,
    );

  const reasons = whyIncomplete(record, write.namespace === undefined ? undefined : [write.namespace]);
  if (isPartial) reasons.push("the change concerns too many namespaces; run bulrushctl diff --live");
  for (const reason of reasons) warnings.push(`The check for broken connections is incomplete, because ${reason}`);
  // A warning about every young record would be on every write of a new install's first day.
  const isRecentLoss = record.lostFromMs !== undefined && nowMs - (record.recordStartMs ?? 0) < DAY_MS;
  if (isRecentLoss) pushAll(warnings, recordWarnings(record));
  return formatFindings(warnings.map((message) => ({ message })));
}
