import { datastoreConfigFromEnvironment } from "@bulrush/datastore";
import { reconcileTunnelAddresses } from "@bulrush/ipam";
import type { Command } from "../cli/command.ts";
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
    const results = await withWriterOf(config, (writer, signal) =>
      reconcileTunnelAddresses(writer, { node, signal, dryRun, now: Date.now }),
    );
    const addresses = results.map(({ kind, plan, before, after = null }) => {
      // Clearing an address that was never set changes nothing.
      const action = plan.action === "clear" && before === "" ? "none" : plan.action;
      return { kind, action, before, after };
    });
    const suffix = dryRun ? " (dry run)" : "";
    const rows = addresses.map((each) => [
      each.kind,
      each.action + suffix,
      each.before,
      each.after ?? "(to be allocated)",
    ]);
    if (format === "text") await printRows(io.out, ["DEVICE", "ACTION", "BEFORE", "AFTER"], rows);
    else await printValue(io.out, format, { node, dryRun, addresses });
    return 0;
  },
});
