import { systemClock } from "@bulrush/base";
import { datastoreConfigFromEnvironment } from "@bulrush/datastore";
import { reconcileTunnelAddresses, type TunnelAddressResult } from "@bulrush/ipam";
import type { Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { usageError } from "../errors.ts";
import { printValue, withOutputFormat } from "../output/format.ts";
import { printRows } from "../store/print-table.ts";
import { DATASTORE_HELP } from "../store/datastore-help.ts";
import { withWriterOf } from "../store/with-writer.ts";

export const tunnelAddresses: Command = withOutputFormat({
  usage: ["tunnel-addresses --node N [--dry-run] [-o FORMAT]"],
  description: [
    "Reconcile the addresses of a node's WireGuard, IPIP and VXLAN devices. Missing addresses are assigned, addresses from ineligible pools are replaced, and unneeded addresses are released. Addresses allocated to other owners are never released. A pool is eligible if it is enabled, its allowedUses is empty or includes Tunnel, its nodeSelector matches, and its mode is Always or CrossSubnet (for WireGuard, if the node has a public key).",
    "Rerun this command after changing pools or the node's labels or keys. On error, newly assigned addresses are released. With USE_POD_CIDR, the command does nothing because addresses come from the node's pod CIDR.",
    DATASTORE_HELP,
  ],
  options: [
    { name: "node", value: "N", doc: "Name of the node." },
    { name: "dry-run", doc: "Print the planned changes without writing them." },
  ],
  formats: ["text", "json", "yaml"],
  examples: [
    { description: "Preview the changes", command: "bulrushctl tunnel-addresses --node worker-1 --dry-run" },
    {
      description: "Assign the addresses and print the result as JSON",
      command: "bulrushctl tunnel-addresses --node worker-1 -o json",
    },
  ],
  async run(args, io, format) {
    const node = args.required("node");
    if (node === "") throw usageError("--node needs a name");
    const dryRun = args.has("dry-run");
    const config = datastoreConfigFromEnvironment(io.env);
    if (config.usePodCIDR === true) {
      await io.err.write("With USE_POD_CIDR tunnel addresses come from the pod CIDRs of nodes: nothing to do\n");
      if (format !== "text") await printValue(io.out, format, { node, dryRun, addresses: [] });
      return 0;
    }
    const clock = systemClock();
    const results = await withWriterOf(config, (writer, signal) =>
      reconcileTunnelAddresses(writer, {
        node,
        signal,
        dryRun,
        now: () => clock.nowMs(),
      }),
    );
    if (format === "text") await printTable(results, dryRun, io);
    else await printValue(io.out, format, { node, dryRun, addresses: results.map((result) => entryOf(result)) });
    return 0;
  },
});

function entryOf({ kind, plan, before, after }: TunnelAddressResult): object {
  return { kind, action: displayAction(plan.action, before), before, after: after ?? null };
}

/** Returns the action to display. Clearing an address that was never set is shown as "none". */
function displayAction(action: TunnelAddressResult["plan"]["action"], before: string): string {
  return action === "clear" && before === "" ? "none" : action;
}

async function printTable(results: readonly TunnelAddressResult[], dryRun: boolean, io: CommandIo): Promise<void> {
  const rows = results.map(({ kind, plan, before, after }) => [
    kind,
    `${displayAction(plan.action, before)}${dryRun ? " (dry run)" : ""}`,
    before,
    after ?? "(to be allocated)",
  ]);
  await printRows(io.out, ["DEVICE", "ACTION", "BEFORE", "AFTER"], rows);
}
