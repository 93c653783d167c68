import { compareStrings } from "@bulrush/base";
import { CLOSED_REASONS, type Resolution } from "@bulrush/dataplane";
import type { Command } from "../cli/command.ts";
import { printItems, withOutputFormat } from "../output/format.ts";
import { isTableFormat, printTable, type Table } from "../output/table.ts";
import { queryAgent, SOCKET_OPTION } from "./agent-client.ts";

const TABLE: Table = {
  titles: ["POD", "NAME", "ADDRESS", "EXPIRES", "STATUS", "CNAMES", "REASON"],
  wideOnly: ["CNAMES", "REASON"],
  optional: ["EXPIRES"],
};

export const dns: Command = withOutputFormat({
  usage: ["dns [--node NAME | --socket PATH] [-o FORMAT]"],
  description: [
    "List the addresses that this node's pods have resolved, with the seconds until each expires. STATUS is open, or the code of the reason why the address is closed. -o wide adds the CNAME chain and explains the code. The agent inspects only the lookups of pods that a domain name rule selects.",
    "An open address is still subject to the rule's ports and to earlier rules. To check a connection, use `explain --node`.",
  ],
  options: [SOCKET_OPTION, { name: "json", doc: "Same as -o ndjson." }],
  formats: ["text", "wide", "json", "ndjson", "yaml"],
  examples: [{ description: "Find out why an allowed name is denied", command: "bulrushctl debug dns --node node-1" }],
  nodeArguments: [],
  async run(args, io, format) {
    const rows = (await queryAgent<Resolution[]>(args, "/api/v1/dns"))
      .map(({ pod, names: [name = "", ...cnames], address, expiresInMs, closed }) => ({
        pod,
        name,
        cnames,
        address,
        expiresInSeconds: Math.ceil(expiresInMs / 1000),
        ...(closed && { closed, reason: CLOSED_REASONS[closed] }),
      }))
      .sort(
        (a, b) =>
          compareStrings(a.pod, b.pod) || compareStrings(a.name, b.name) || compareStrings(a.address, b.address),
      );
    if (!isTableFormat(format)) await printItems(io.out, format, rows);
    else if (rows.length === 0) await io.err.write("No pod with a domain name rule has resolved a name on this node\n");
    else
      await printTable(
        io,
        format,
        TABLE,
        rows.map(({ address, closed, cnames, expiresInSeconds, name, pod, reason }) => [
          pod,
          name,
          address,
          `${expiresInSeconds}s`,
          closed ?? "open",
          cnames.join(" -> ") || "-",
          reason ?? "-",
        ]),
      );
    return 0;
  },
});
