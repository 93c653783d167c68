import { closing } from "@bulrush/base";
import { readRuleCounters } from "@bulrush/dataplane";
import { openNftConnection } from "@bulrush/nftables";
import type { Command } from "../cli/command.ts";
import { printItems, withOutputFormat } from "../output/format.ts";
import { printRows } from "../store/print-table.ts";

export const counters: Command = withOutputFormat({
  usage: ["counters [--all] [--node NAME] [-o FORMAT]"],
  description: [
    "Read the packet and byte counters of policy rules, profile rules and default actions from this node's kernel. Counters reset when their chain is rewritten. Requires CAP_NET_ADMIN in the host network namespace, but no agent or datastore.",
    "Rules that have matched no packets are hidden unless --all is set.",
  ],
  options: [
    { name: "all", doc: "Include rules that have matched no packets." },
    { name: "json", doc: "Same as -o ndjson." },
  ],
  formats: ["text", "json", "ndjson", "yaml"],
  examples: [
    { description: "List the rules that have matched packets on this node", command: "bulrushctl debug counters" },
  ],
  nodeArguments: [],
  async run(args, io, format) {
    using nft = closing(openNftConnection());
    const ruleCounters = readRuleCounters(nft);
    const shown = args.has("all") ? ruleCounters : ruleCounters.filter(({ packets }) => packets > 0n);
    if (format !== "text") {
      const items = shown.map(({ bytes, packets, ...names }) => ({
        ...names,
        packets: Number(packets),
        bytes: Number(bytes),
      }));
      await printItems(io.out, format, items);
      return 0;
    }
    const titles = ["TIER", "POLICY", "DIRECTION", "RULE", "PACKETS", "BYTES"];
    const rows = shown.map(({ bytes, direction, packets, policy, rule, tier }) => [
      tier === "" ? "-" : tier,
      policy === "" ? "-" : policy,
      direction,
      rule,
      String(packets),
      String(bytes),
    ]);
    await printRows(io.out, titles, rows);
    if (ruleCounters.length === 0) await io.err.write("No Bulrush rules found in this node's kernel\n");
    return 0;
  },
});
