import { setTimeout } from "node:timers/promises";
import { messageOf } from "@bulrush/base";
import { formatTimestamp } from "@bulrush/model";
import {
  connectionsOf,
  isOwnNode,
  type FlowGap,
  flowKey,
  type FlowRecord,
  type RecordedFlow,
} from "@bulrush/proto/flows";
import type { Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { reportNotes, reportWarnings } from "../cli/report.ts";
import { selectedNamespace } from "../cluster/connection.ts";
import { usageError } from "../errors.ts";
import { printItems, printValue, withOutputFormat } from "../output/format.ts";
import { isTableFormat, type Layout, printTable, type TableFormat } from "../output/table.ts";
import { writeMessage } from "../output/wrap.ts";
import { FILTER_OPTIONS, flowFilter } from "./flow-filter.ts";
import { denialNotes, flowCells, flowTable, FOLLOW_TABLE } from "./format-flow.ts";
import { ageText, defaultPeriodWarnings, gapTexts, openRecord, RECORD_OPTIONS, reportCoverage } from "./read-record.ts";

const POLL_INTERVAL_MS = 2000;
const FOLLOW_HISTORY_MS = 60_000;

export const flows: Command = withOutputFormat({
  usage: ["flows [-n NAMESPACE | -A] [--since TIME] [--follow] [FILTERS] [-o FORMAT]"],
  description: [
    "List the allowed and denied connections that the nodes recorded, latest last, with the verdict and the deciding rule. -o wide adds the Service, the times, the rate of a denial, and the rules of both ends. The observed period, its coverage and its gaps go to standard error.",
    "COUNT is the number of connections, or for a denial, of sampled packets, in the observed period. That is rounded out to five minutes, or further back to hours and days. With --follow, a row is printed again when it changes.",
    "The VERDICT of a denial says how long it has lasted, or that it is idle after five minutes without an attempt. Once policy allows the connection, it is `deny (now allowed)` until the denials stop, and then `fixed`. If the deciding policy or an end's labels changed just before a denial, a note below the table says so.",
    "With --node or --policy, a row also has the verdict of the connection's other end, unless the flows come from a file. JSON has only the flows that match.",
    "The default namespace does not apply to a file, on a standalone host, or if a filter names a namespace, a node or an address.",
    "-o json prints the record, which the --flows option of this command, diff, suggest and rules can read. With --follow, it prints the totals of each changed flow on one line.",
  ],
  options: [
    { name: "follow", short: "f", doc: "Print new flows until interrupted. --since defaults to 1m." },
    { name: "watch", short: "w", doc: "Same as --follow.", isHidden: true },
    ...FILTER_OPTIONS,
    ...RECORD_OPTIONS,
  ],
  formats: ["text", "wide", "json", "ndjson"],
  examples: [
    {
      description: "List a Deployment's connections of the last hour",
      command: "bulrushctl flows -n shop --workload deploy/web --since 1h",
    },
    { description: "Watch denials in the whole cluster", command: "bulrushctl flows -A --verdict deny --follow" },
    { description: "List what staged policies would deny", command: "bulrushctl flows -A --verdict staged-deny" },
  ],
  canStream: true,
  async run(args, io, format) {
    const isFollowing = args.has("follow") || args.has("watch");
    if (isFollowing && (args.has("flows") || args.has("until")))
      throw usageError("--follow cannot be used with --flows or --until");
    const source = await openRecord(args, io);
    const { query, select } = flowFilter(
      args,
      source.kind === "cluster" ? await selectedNamespace(args, io) : undefined,
    );
    const period = isFollowing && !args.has("since") ? { sinceMs: Date.now() - FOLLOW_HISTORY_MS } : {};
    // A row's verdict depends on both ends of a connection. JSON has each end's flow with its own verdict.
    const selectsOneEnd = query.node !== undefined || query.policy !== undefined;
    const ends = selectsOneEnd && isTableFormat(format) ? { bothEnds: true } : {};
    const read = async (): Promise<FlowRecord> => {
      const answer = await source.read({ ...query, ...period, ...ends });
      return { ...answer, flows: select(answer.flows) };
    };
    const record = await read();
    const isEmpty = record.flows.length === 0;
    const usesDefaultNamespace = query.namespaces !== undefined && !args.has("namespace");
    if (isEmpty) {
      const scope = query.namespaces === undefined ? "" : ` in namespace ${query.namespaces[0]}`;
      const advice = usesDefaultNamespace ? " Use -n NAMESPACE for another namespace, or -A for all." : "";
      await writeMessage(io.err, `${isFollowing ? "Waiting for flows" : "No flows found"}${scope}.${advice}`);
    }
    if (query.node !== undefined)
      await reportNotes(
        ["A flow of replicas on several nodes is listed, with all their counts, under the node that saw it last"],
        io,
      );
    const hasOwnNode = (flow: RecordedFlow): boolean =>
      isOwnNode(flow, flow.source) || isOwnNode(flow, flow.destination);
    if (query.workload?.startsWith("node:") && record.flows.some(hasOwnNode))
      await reportNotes(
        ["A row with (own node) has the counts of all nodes that run the workload, not only of this one"],
        io,
      );
    if (isFollowing) {
      await reportCoverage(record, args, io);
      return follow(record, read, isTableFormat(format) ? format : "ndjson", io);
    }
    if (format === "json")
      await printValue(io.out, format, { ...(query.namespaces && { namespaces: query.namespaces }), ...record });
    else if (format === "ndjson")
      await printItems(io.out, format, [...record.flows, ...record.gaps.map((gap) => ({ gap }))]);
    else if (record.flows.length > 0) {
      const connections = connectionsOf(record.flows).reverse();
      const rows = connections.map((connection) => flowCells(connection, (ms) => ageText(Date.now() - ms)));
      await printTable(io, format, flowTable(connections), rows);
      await io.out.flush();
      if (format === "text") await reportNotes(denialNotes(connections), io);
    }
    await reportCoverage(record, args, io);
    // The observed period shows the record's age. That needs a warning only if the user may expect more flows.
    if ((isEmpty && !usesDefaultNamespace) || record.lostFromMs !== undefined)
      await reportWarnings(defaultPeriodWarnings(record, args), io);
    return 0;
  },
});

/** Prints a record, and then what each later answer adds to the one before. */
async function follow(
  first: FlowRecord,
  read: () => Promise<FlowRecord>,
  format: TableFormat | "ndjson",
  io: CommandIo,
): Promise<never> {
  const version = (flow: RecordedFlow): string => [flowKey(flow), flow.lastMs, flow.answered].join();
  const cause = ({ kind, node, namespace }: FlowGap): string => [kind, node, namespace].join();
  let previous: FlowRecord = { ...first, flows: [] };
  let layout: Layout | undefined;
  for (let record = first; ; record = await readAgain(read, io)) {
    const printed = new Set(previous.flows.map(version));
    const changed = new Set(record.flows.filter((flow) => !printed.has(version(flow))));
    if (format === "ndjson") await printItems(io.out, "ndjson", [...changed].reverse());
    else if (changed.size > 0) {
      const connections = connectionsOf(record.flows).filter((each) => each.flows.some((flow) => changed.has(flow)));
      const rows = connections.reverse().map((connection) => flowCells(connection, formatTimestamp));
      layout = await printTable(io, format, FOLLOW_TABLE, rows, layout);
    }
    await io.out.flush();
    const known = Map.groupBy(previous.gaps, cause);
    const newGaps = record.gaps.filter((gap) => !known.get(cause(gap))?.some(({ toMs }) => toMs >= gap.fromMs));
    await reportWarnings(gapTexts(newGaps), io);
    previous = record;
  }
}

async function readAgain(read: () => Promise<FlowRecord>, io: CommandIo): Promise<FlowRecord> {
  for (let hasFailed = false; ; hasFailed = true) {
    await setTimeout(POLL_INTERVAL_MS);
    try {
      return await read();
    } catch (error) {
      if (!hasFailed) await reportWarnings([`Cannot read the flow record; retrying. ${messageOf(error)}`], io);
    }
  }
}
