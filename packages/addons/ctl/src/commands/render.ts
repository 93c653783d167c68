import { printable } from "@bulrush/base";
import { dataplaneConfig, renderRuleset } from "@bulrush/dataplane";
import { budgetFromEnvironment } from "@bulrush/datastore";
import { formatRuleset } from "@bulrush/nftables";
import type { Command } from "../cli/command.ts";
import { parseAssignments } from "../cli/option-values.ts";
import { usageError } from "../errors.ts";
import { agentConfigFor } from "../input/graph-config.ts";
import { FILE_OPTION, readManifestPaths, requiredPaths } from "../input/manifests.ts";
import { StreamedHost } from "../input/streamed-host.ts";

export const render: Command = {
  usage: ["render -f PATH --hostname HOST [--set NAME=VALUE]..."],
  description: [
    "Print, in nft syntax, the ruleset that a host's agent would program for the manifests. The output comes from the agent's own calculation graph and dataplane code, and can be checked with `nft --check -f`.",
  ],
  options: [
    FILE_OPTION,
    { name: "hostname", value: "HOST", doc: "Name of the Node to render the ruleset for." },
    {
      name: "set",
      value: "NAME=VALUE",
      doc: "Override an agent setting by its FelixConfiguration name, as an environment variable would. Can be repeated.",
    },
  ],
  examples: [
    { description: "Show the ruleset of node-1", command: "bulrushctl debug render -f cluster/ --hostname node-1" },
    {
      description: "Show how a change affects the ruleset",
      command:
        "diff <(bulrushctl debug render -f old/ --hostname node-1) <(bulrushctl debug render -f new/ --hostname node-1)",
    },
  ],
  async run(args, io) {
    const paths = requiredPaths(args);
    const hostname = args.required("hostname");
    const settings = parseAssignments(args.all("set"), "--set", "NAME=VALUE");
    const { updates } = await readManifestPaths(paths, io);
    const { values, errors, warnings } = agentConfigFor(updates, hostname, settings);
    if (errors.length > 0)
      throw usageError(`An agent would not start: ${errors.map(({ message }) => message).join("; ")}`);
    for (const { message } of warnings) await io.err.write(`Warning: ${printable(message)}\n`);
    const host = new StreamedHost(hostname, settings, budgetFromEnvironment(io.env));
    host.onUpdates(updates);
    const messages = host.setInSync().filter((message) => message.msg !== "DatastoreNotReady");
    for (const table of renderRuleset(messages, dataplaneConfig(values))) await io.out.write(formatRuleset(table));
    return 0;
  },
};
