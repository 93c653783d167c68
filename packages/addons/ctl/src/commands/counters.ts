import { closing } from "@bulrush/base";
import { readRuleCounters, type RuleCounter } from "@bulrush/dataplane";
import { openNftConnection } from "@bulrush/nftables";
import { ruleLabel } from "@bulrush/verdict";
import type { Command } from "../cli/command.ts";
import { printItems, withOutputFormat } from "../output/format.ts";
import { isTableFormat, printTable, type Table } from "../output/table.ts";

const TABLE: Table = {
  titles: ["TIER", "POLICY", "DIRECTION", "RULE", "PACKETS", "BYTES"],
  optional: ["TIER", "BYTES"],
};
/** The short IDs of the Kubernetes kinds, such as knp/shop/db and sknp/shop/db. */
const KUBERNETES_POLICY = /^s?k\w+\//;

export const counters: Command = withOutputFormat({
  usage: ["counters [--all] [--node NAME] [-o FORMAT]"],
  description: [
    "Read the packet and byte counters of policy rules, profile rules and default actions from this node's kernel. Counters reset when their chain is rewritten. Requires CAP_NET_ADMIN in the host network namespace, but no agent or datastore.",
    "A rule of a Kubernetes policy converts to several rules, each with a counter. RULE is then the number of the converted rule, such as #3, which `bulrushctl rules` maps to the manifest.",
    "Rules that have matched no packets are hidden unless --all is set.",
  ],
  options: [
    { name: "all", doc: "Include rules that have matched no packets." },
    { name: "json", doc: "Same as -o ndjson." },
  ],
  formats: ["text", "wide", "json", "ndjson", "yaml"],
  examples: [
    { description: "List the rules that have matched packets on this node", command: "bulrushctl debug counters" },
  ],
  nodeArguments: [],
  async run(args, io, format) {
    using nft = closing(openNftConnection());
    const ruleCounters = readRuleCounters(nft);
    const shown = args.has("all") ? ruleCounters : ruleCounters.filter(({ packets }) => packets > 0n);
    if (!isTableFormat(format)) {
      const items = shown.map(({ bytes, packets, ...names }) => ({
        ...names,
        packets: Number(packets),
        bytes: Number(bytes),
      }));
      await printItems(io.out, format, items);
      return 0;
    }
    const rows = shown.map((counter) => [
      counter.tier || "-",
      counter.policy || "-",
      counter.direction,
      ruleText(counter),
      String(counter.packets),
      String(counter.bytes),
    ]);
    await printTable(io, format, TABLE, rows);
    if (ruleCounters.length === 0) await io.err.write("No Bulrush rules found in this node's kernel\n");
    return 0;
  },
});

/** Restates the number in a rule's nftables comment. The kernel does not have the position of a Kubernetes rule. */
function ruleText({ policy, direction, rule }: RuleCounter): string {
  return rule.replace(/^rule (\d+)/, (_, number: string) =>
    KUBERNETES_POLICY.test(policy) ? `#${number}` : ruleLabel(direction, Number(number)),
  );
}
