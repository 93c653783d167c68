import { printable, spellingHint } from "@bulrush/base";
import { computeConnectivity, type Listing, CONNECTIVITY_LIMITS, type ConnectivityOptions } from "@bulrush/analysis";
import { withPossiblePeers } from "@bulrush/analysis/diff";
import type { Explainer } from "@bulrush/verdict";
import { isBlocking, type PodResource, validateResource } from "@bulrush/model";
import { namespaceOption } from "../cli/cluster-options.ts";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { parseChoice, wholeNumber } from "../cli/option-values.ts";
import { inputError, usageError } from "../errors.ts";
import { explainerFor } from "../flow/explain-input.ts";
import { analysisInput, isHostPod, readSelectedState, STATE_OPTIONS } from "../input/cluster-state.ts";
import { summarizeInvalid } from "../input/manifests.ts";
import { printValue, withOutputFormat } from "../output/format.ts";
import { isTableFormat, printTable, type TableFormat } from "../output/table.ts";
import { connectionLabels } from "./labels.ts";
import { connectivityMermaid, MERMAID_LIMITS } from "./mermaid.ts";

const GROUPINGS = ["workload", "namespace", "other-namespaces"] as const;

export const connectivity: Command = withOutputFormat({
  usage: [
    "connectivity -f PATH | --live  [-n NAMESPACE... | -A] [--from PEER] [--to PEER] [--group-by UNIT] [-o FORMAT]",
  ],
  description: [
    "Show who may open connections to whom, and on which ports, with the verdicts of explain. Traffic that is not listed is denied; replies are always allowed.",
    'Pods are grouped by workload. If policy treats the pods of a workload differently, each group is named after its first pod, as in shop/db[db-0]. A CIDR stands for its addresses that belong to no listed pod or host endpoint, including those of pods that the manifests do not have. With -f, a selector that matches no listed pod is shown in words, as in "any pod in a namespace with team=ops". A domain name is listed for the workloads whose rules mention it.',
    "Pod policy does not apply to a pod that uses the host network. With -f, such a pod is listed with the verdicts of its node, which reaches pods on an overlay from its tunnel address. With --live, it is not listed.",
    "PEER is a namespace, namespace/workload, namespace/pod, hostendpoint:NODE/NAME, an address, a CIDR or, for --to, a domain name.",
    "Exits with 1 if there are no workloads. It also exits with 1, after printing the result, if a manifest is invalid or a limit made the result incomplete.",
  ],
  options: [
    ...STATE_OPTIONS.filter(({ name }) => name !== "namespace"),
    namespaceOption(
      "Show only connections with an end in this namespace. Can be repeated. The last is also the namespace of manifests that have none.",
    ),
    { name: "all-namespaces", short: "A", doc: "Show connections in all namespaces. This is the default." },
    { name: "from", value: "PEER", doc: "Show only connections from this peer." },
    { name: "to", value: "PEER", doc: "Show only connections to this peer." },
    {
      name: "group-by",
      value: "UNIT",
      doc: "workload, namespace, or other-namespaces to show workloads only in the namespaces of -n. Default: workload.",
      choices: GROUPINGS,
    },
    {
      name: "max-connections",
      value: "N",
      doc: `Maximum number of connections to list. Default: ${CONNECTIVITY_LIMITS.maxConnections}.`,
    },
    {
      name: "max-steps",
      value: "N",
      doc: `Maximum number of evaluation steps. Default: ${CONNECTIVITY_LIMITS.maxSteps}.`,
    },
  ],
  formats: ["text", "wide", "json", "yaml", "mermaid"],
  examples: [
    { description: "List what a repository allows", command: "bulrushctl connectivity -f manifests/" },
    { description: "List who may reach a database", command: "bulrushctl connectivity --live --to shop/db" },
    { description: "Draw the namespaces", command: "bulrushctl connectivity --live --group-by namespace -o mermaid" },
  ],
  async run(args, io, format) {
    const options = parseOptions(args);
    const cluster = await readSelectedState(args, io);
    const { core } = explainerFor(cluster);
    const hostNetworkPods = cluster.resources
      .filter((it) => isHostPod(it) && !validateResource(it.resource).some(isBlocking))
      .map(({ resource }) => resource as PodResource);
    requireWorkloads(core, hostNetworkPods, options.namespaces ?? []);
    const known = computeConnectivity(core, { ...options, hostNetworkPods });
    const computed = args.has("live") ? known : withPossiblePeers(known, analysisInput(cluster), options);
    const invalid = summarizeInvalid(cluster.problems);
    const incomplete = [
      ...(invalid === undefined ? [] : [`${invalid}: fail-closed fallbacks were evaluated where available`]),
      ...computed.incomplete,
    ];
    const result = { ...computed, incomplete };
    if (isTableFormat(format)) await printConnections(result, format, io);
    else if (format === "mermaid") await printMermaid(result, io);
    else await printValue(io.out, format, result);
    for (const reason of incomplete)
      await io.err.write(`${io.err.style("yellow", "incomplete:")} ${printable(reason)}\n`);
    if (computed.incomplete.length > 0)
      await io.err.write(
        "Narrow the selection with -n, --from, --to or --group-by, or raise --max-steps or --max-connections.\n",
      );
    return incomplete.length === 0 ? 0 : 1;
  },
});

function parseOptions(args: Arguments): ConnectivityOptions {
  if (args.has("namespace") && args.has("all-namespaces")) throw usageError("-n and -A are mutually exclusive");
  const from = args.get("from");
  const to = args.get("to");
  const unit = args.get("group-by") ?? "workload";
  if (args.all("from").length > 1 || args.all("to").length > 1) throw usageError("--from and --to cannot be repeated");
  const groupBy = parseChoice("group-by", unit, GROUPINGS);
  if (groupBy === "other-namespaces" && !args.has("namespace"))
    throw usageError("--group-by other-namespaces needs -n");
  return {
    groupBy,
    ...(args.has("namespace") && { namespaces: args.all("namespace") }),
    ...(from !== undefined && { from }),
    ...(to !== undefined && { to }),
    maxSteps: wholeNumber(args, "max-steps", 1, CONNECTIVITY_LIMITS.maxSteps),
    maxConnections: wholeNumber(args, "max-connections", 1, CONNECTIVITY_LIMITS.maxConnections),
  };
}

/**
 * Throws CTL_INPUT if the cluster or one of `namespaces` has no workloads, because an empty list reads as "all denied".
 */
function requireWorkloads(
  { state }: Explainer,
  hostNetworkPods: readonly PodResource[],
  namespaces: readonly string[],
): void {
  const populated = new Set([...state.workloadEndpoints.values()].map(({ id }) => id.workload.split("/")[0] ?? ""));
  for (const { metadata } of hostNetworkPods) populated.add(metadata.namespace ?? "default");
  if (populated.size === 0) throw inputError("Nothing to check: found no pod or workload");
  const empty = namespaces.find((namespace) => !populated.has(namespace));
  if (empty !== undefined) throw inputError(`Namespace "${empty}" has no workloads${spellingHint(empty, populated)}`);
}

async function printConnections(result: Listing, format: TableFormat, io: CommandIo): Promise<void> {
  const labels = connectionLabels(result);
  const rows = result.connections.map(({ from, to }, i) => [from, to, labels[i] ?? ""]);
  if (rows.length > 0) await printTable(io, format, { titles: ["FROM", "TO", "TRAFFIC"] }, rows);
  else if (result.incomplete.length === 0) await io.err.write("No connections are allowed.\n");
}

async function printMermaid(result: Listing, { out, err }: CommandIo): Promise<void> {
  const text = connectivityMermaid(result);
  await out.write(text);
  const { edges, characters } = MERMAID_LIMITS;
  if (result.connections.length > edges || text.length > characters)
    await err.write(
      `${err.style("yellow", "warning:")} By default, Mermaid renders at most ${edges} edges and ${characters} characters. Narrow the selection with -n or --group-by.\n`,
    );
}
