import { compareStrings } from "@bulrush/base";
import { type LearnedAddress, readLearnedAddresses } from "@bulrush/dataplane";
import { openNftConnection } from "@bulrush/nftables";
import type { Command } from "../cli/command.ts";
import { printItems, withOutputFormat } from "../output/format.ts";
import { printRows } from "../store/print-table.ts";

export const dns: Command = withOutputFormat({
  usage: ["dns [--node NAME] [-o FORMAT]"],
  description: [
    "List the addresses that this node's pods have resolved for domainNames rules, and the seconds until each one expires. Reads the kernel. Requires CAP_NET_ADMIN in the host network namespace, but no agent or datastore.",
  ],
  options: [{ name: "json", doc: "Same as -o ndjson." }],
  formats: ["text", "json", "ndjson", "yaml"],
  examples: [{ description: "List the addresses learned from DNS on this node", command: "bulrushctl debug dns" }],
  nodeArguments: [],
  async run(_args, io, format) {
    const nft = openNftConnection();
    let learned: LearnedAddress[];
    try {
      learned = readLearnedAddresses(nft, 0);
    } finally {
      nft.close();
    }
    const rows = learned
      .map(({ address, expiresAtMs, name, pod, set }) => ({
        pod,
        name,
        address,
        expiresInSeconds: Math.ceil(expiresAtMs / 1000),
        set,
      }))
      .sort(
        (a, b) =>
          compareStrings(a.pod, b.pod) || compareStrings(a.name, b.name) || compareStrings(a.address, b.address),
      );
    if (format !== "text") await printItems(io.out, format, rows);
    else if (rows.length === 0) await io.err.write("No addresses have been learned from DNS on this node\n");
    else
      await printRows(
        io.out,
        ["POD", "NAME", "ADDRESS", "EXPIRES", "SET"],
        rows.map(({ address, expiresInSeconds, name, pod, set }) => [pod, name, address, `${expiresInSeconds}s`, set]),
      );
    return 0;
  },
});
