import { printable } from "@bulrush/base";
import type { DriftItem, DriftReport } from "@bulrush/dataplane";
import type { Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { printValue, withOutputFormat } from "../output/format.ts";
import { isTableFormat, printTable, type Table, type TableFormat } from "../output/table.ts";
import { queryAgent, SOCKET_OPTION } from "./agent-client.ts";

const DIFFERENCES: Table = { titles: ["KIND", "NAME", "DRIFT", "DETAIL"], optional: ["DETAIL"] };
const REPAIRS: Table = { titles: ["TIME", "CHANGED BY", ...DIFFERENCES.titles], optional: ["CHANGED BY", "DETAIL"] };

export const drift: Command = withOutputFormat({
  usage: ["drift [--node NAME | --socket PATH] [-o FORMAT]"],
  description: [
    "Compare the nftables rules, routes and neighbors in this node's kernel with the agent's desired state. This command does not repair drift. The agent repairs drift automatically when the kernel reports a change and at its refresh intervals.",
    "Recent repairs are also listed, with the time, the affected objects and, if known, the process that changed nftables.",
  ],
  options: [SOCKET_OPTION],
  formats: ["text", "wide", "json", "yaml"],
  examples: [
    { description: "Check whether another process is changing the agent's rules", command: "bulrushctl debug drift" },
    {
      description: "Print the report of a cluster's node as JSON",
      command: "bulrushctl debug drift --node node-1 -o json",
    },
  ],
  nodeArguments: [],
  async run(args, io, format) {
    const report = await queryAgent<DriftReport>(args, "/api/v1/drift");
    if (isTableFormat(format)) await printReport(report, format, io);
    else await printValue(io.out, format, report);
    return 0;
  },
});

async function printReport(report: DriftReport, format: TableFormat, io: CommandIo): Promise<void> {
  const { out } = io;
  for (const problem of report.problems) await out.write(`Failed to read kernel state: ${printable(problem)}\n`);
  if (!report.ready) await out.write("The agent has not programmed its initial state yet.\n");
  else if (report.differences.length === 0 && report.problems.length === 0)
    await out.write("No drift: the kernel matches the desired state.\n");
  else if (report.differences.length > 0) {
    await out.write(report.pending ? "Differences (updates are pending):\n" : "Differences:\n");
    await printTable(io, format, DIFFERENCES, report.differences.map(rowOf));
    if (report.omitted > 0) await out.write(`... and ${report.omitted} more\n`);
  }
  if (report.repairs.length === 0) {
    await out.write("No recent repairs.\n");
    return;
  }
  await out.write("Recent repairs:\n");
  const rows = report.repairs.flatMap(({ atMs, by, items, omitted }) => {
    const start = [new Date(atMs).toISOString(), by === "" ? "-" : by];
    const rest = omitted === 0 ? [] : [[...start, "", `... and ${omitted} more`, "", ""]];
    return [...items.map((item) => [...start, ...rowOf(item)]), ...rest];
  });
  await printTable(io, format, REPAIRS, rows);
}

function rowOf({ detail, kind, name, state }: DriftItem): readonly string[] {
  return [kind, name, state, detail];
}
