import { printable } from "@bulrush/base";
import type { Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { usageError } from "../errors.ts";
import { FILE_OPTION } from "../input/manifests.ts";
import { printItems, withOutputFormat } from "../output/format.ts";
import { isTableFormat, printTable, type TableFormat } from "../output/table.ts";
import { writeMessage } from "../output/wrap.ts";
import { DATASTORE_HELP } from "../store/datastore-help.ts";
import { type CheckResult, isNotChecked, runChecks } from "./finding.ts";

export const preflight: Command = withOutputFormat({
  usage: ["preflight [-f PATH] [-o FORMAT]", "preflight --node NAME | --host [-o FORMAT]"],
  description: [
    "Check whether Bulrush fits a cluster, and can replace Calico's Felix and Typha. Each check reports pass, warn or fail, with a remedy. A check that cannot be made is listed below the table, and is a warning in JSON and YAML. The command changes nothing, and exits with 1 if any check fails or cannot read its input.",
    "By default, it checks the cluster: the Kubernetes distribution, Calico installation, CNI plugin, kube-proxy, other policy enforcers, Karpenter, eBPF mode, BGP, unsupported features, the resolvers for domain names, settings and policies. With -f, it checks only the settings and policies in the manifests.",
    "With --host, it checks the node on which it runs instead: kernel features, CNI plugin, kube-proxy, other policy enforcers, eBPF mode, domain name support and the host firewall. This requires root with CAP_NET_ADMIN in the host network namespace, as in an agent pod, but no datastore.",
    DATASTORE_HELP,
  ],
  options: [FILE_OPTION, { name: "host", doc: "Check this node instead of the cluster." }],
  formats: ["text", "wide", "json", "ndjson", "yaml"],
  examples: [
    { description: "Check the cluster of the current kubeconfig", command: "bulrushctl preflight" },
    { description: "Check a node", command: "bulrushctl preflight --node node-1" },
    {
      description: "List the failed checks",
      command: `bulrushctl preflight -o json | jq '.[] | select(.status == "fail")'`,
    },
  ],
  nodeArguments: ["--host"],
  async run(args, io, format) {
    if (args.has("host") && args.has("file")) throw usageError("-f and --host are mutually exclusive");
    const results = args.has("host")
      ? await runChecks(
          (await import("./host-checks.ts")).hostChecks(io.env),
          "Run the command as root with CAP_NET_ADMIN in the host network namespace of a Linux node that has nftables",
        )
      : await runChecks(
          (await import("./cluster-checks.ts")).clusterChecks(args.all("file"), io),
          "Correct the path or the datastore settings, or use credentials that may read the resource",
        );
    if (isTableFormat(format)) await printResults(results, format, io);
    else await printItems(io.out, format, results);
    return results.some(({ status }) => status === "fail") ? 1 : 0;
  },
});

/** Prints a remedy once, below the consecutive findings that share it. The checks that were not made follow the table. */
async function printResults(results: readonly CheckResult[], format: TableFormat, io: CommandIo): Promise<void> {
  const checked = results.filter((result) => !isNotChecked(result));
  const skipped = results.filter(isNotChecked);
  const rows = checked.flatMap(({ check, status, message, remedy }, i) => [
    [check, status, message],
    ...(remedy === "" || remedy === checked[i + 1]?.remedy ? [] : [["", "", `Remedy: ${remedy}`]]),
  ]);
  await printTable(io, format, { titles: ["CHECK", "STATUS", "FINDING"] }, rows);
  for (const [reason, group] of Map.groupBy(skipped, ({ message, remedy }) => `${message}. ${remedy}.`)) {
    const checks = group.map(({ check }) => check).join(", ");
    await writeMessage(io.out, `\n${printable(checks)}\n  ${printable(reason)}`);
  }
  const counts = ["pass", "warn", "fail"].map(
    (name) => `${checked.filter(({ status }) => status === name).length} ${name}`,
  );
  if (skipped.length > 0) counts.push(`${skipped.length} not checked`);
  await io.out.write(`\n${counts.join(", ")}\n`);
}
