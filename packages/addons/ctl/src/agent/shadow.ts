import type { DeniedConnection, ShadowReport } from "@bulrush/dataplane";
import { protocolText } from "@bulrush/verdict";
import type { Command } from "../cli/command.ts";
import { printValue, withOutputFormat } from "../output/format.ts";
import { isTableFormat, printTable, type Table } from "../output/table.ts";
import { queryAgent, SOCKET_OPTION } from "./agent-client.ts";

const TABLE: Table = {
  titles: ["FROM", "TO", "PROTOCOL", "PORT", "VIA", "DENIED AT", "BY"],
  optional: ["DENIED AT", "VIA"],
};

export const shadow: Command = withOutputFormat({
  usage: ["shadow [--node NAME | --socket PATH] [-o FORMAT]"],
  description: [
    "Ask an agent in shadow mode (FELIX_SHADOWMODE=true) which of this node's tracked connections it would deny. Prints each one with the endpoint and rule that deny it. A connection to a Service is evaluated at its backend. Only current and recent connections are covered.",
    "Exits with 0 if no connection would be denied, and with 1 if any would be. Exits with 2 on an error, if the agent is not in sync, or if it found no denied connection but could not evaluate all of them.",
  ],
  options: [SOCKET_OPTION],
  formats: ["text", "wide", "json", "yaml"],
  examples: [{ description: "Check a node before it is migrated from Calico", command: "bulrushctl debug shadow" }],
  failureCode: 2,
  nodeArguments: [],
  async run(args, io, format) {
    const report = await queryAgent<ShadowReport>(args, "/api/v1/shadow");
    const { denied, evaluated, omitted, skipped } = report;
    if (isTableFormat(format)) {
      if (denied.length > 0) await printTable(io, format, TABLE, denied.map(rowOf));
      if (omitted > 0) await io.out.write(`... and ${omitted} more\n`);
      await io.out.write(`${denied.length + omitted} of ${evaluated} connections would be denied\n`);
    } else await printValue(io.out, format, report);
    if (skipped > 0) await io.err.write(`${skipped} more connections were not evaluated\n`);
    if (denied.length > 0) return 1;
    return skipped > 0 ? 2 : 0;
  },
});

function rowOf({
  by,
  direction,
  endpoint,
  from,
  fromName,
  port,
  protocol,
  to,
  toName,
  via,
}: DeniedConnection): string[] {
  return [
    fromName ?? from,
    toName ?? to,
    protocolText(protocol),
    String(port ?? "-"),
    via ?? "-",
    [endpoint, direction].filter(Boolean).join(" ") || "-",
    by,
  ];
}
