import type { StagedConnections } from "@bulrush/dataplane";
import { protocolText } from "@bulrush/verdict";
import type { Command } from "../cli/command.ts";
import { printValue, withOutputFormat } from "../output/format.ts";
import { printRows } from "../store/print-table.ts";
import { queryAgent, SOCKET_OPTION } from "./agent-client.ts";

export const staged: Command = withOutputFormat({
  usage: ["staged [--node NAME | --socket PATH] [-o FORMAT]"],
  description: [
    "Evaluate the tracked connections of this node's pods and host endpoints with and without the staged policies enforced. Prints each connection whose verdict would change, with the deciding rule. Connections that differ only in source port count once. A connection to a Service is evaluated at its backend.",
    "Only current and recent connections are covered. A policy that a staged policy would delete, or would stop applying to a pod, is evaluated as it is today. Use `diff --enforce-staged` to cover those cases and all possible connections.",
  ],
  options: [SOCKET_OPTION],
  formats: ["text", "json", "yaml"],
  examples: [
    { description: "List the connections that the staged policies would deny", command: "bulrushctl debug staged" },
  ],
  nodeArguments: [],
  async run(args, io, format) {
    const report = await queryAgent<StagedConnections>(args, "/api/v1/staged");
    if (format !== "text") {
      await printValue(io.out, format, report);
      return 0;
    }
    const { changes, evaluated, skipped } = report;
    if (changes.length > 0)
      await printRows(
        io.out,
        ["FROM", "TO", "PROTOCOL", "PORT", "NOW", "STAGED", "BY"],
        changes.map(({ by, from, fromPod, now, port, protocol, staged: stagedVerdict, to, toPod }) => [
          fromPod ?? from,
          toPod ?? to,
          protocolText(protocol),
          port === undefined ? "-" : String(port),
          now,
          stagedVerdict,
          by,
        ]),
      );
    await io.out.write(`${changes.length} of ${evaluated} connections would change\n`);
    if (skipped > 0) await io.err.write(`${skipped} more connections were not evaluated\n`);
    return 0;
  },
});
