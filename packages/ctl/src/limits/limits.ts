import {
  type ForecastInputs,
  forecastLimit,
  type LimitForecast,
  recommendSizing,
  type Sizing,
} from "@bulrush/proto/admin";
import { ADMIN_OPTIONS, anyTypha } from "../fleet/admin-client.ts";
import { namesCluster } from "../cli/cluster-options.ts";
import type { Arguments, Command } from "../cli/command.ts";
import { usageError } from "../errors.ts";
import { printValue, withOutputFormat } from "../output/format.ts";
import { type LiveInputs, readLiveInputs } from "./read-live.ts";

export const limits: Command = withOutputFormat({
  usage: [
    "limits [--nodes N | --typhas T] [OPTIONS]",
    "limits --nodes N --typhas T [--syncer-types S] [--lower L] [--upper U] [--connections C]",
  ],
  description: [
    "Calculate how many connections a Typha accepts before it sheds clients, using Typha's own code. Warns if the limit would never trigger rebalancing or would drop healthy connections. Recommends replicas and bounds that survive the loss of one Typha.",
    "The limit is syncer types * (1 + floor(1.2 * nodes / (typhas - 1))), clamped to the lower and upper limits. This is a Typha's share of the nodes with one replica down, plus 20% headroom. With TYPHA_CONNECTIONREBALANCEBELOWLIMIT (enabled by default), Typhas also rebalance below the limit, to within 10%.",
    "The inputs come from the running cluster, and command-line options override them. With both --nodes and --typhas, no cluster is read unless an option names one.",
  ],
  options: [
    { name: "nodes", value: "N", doc: "Number of nodes in the cluster." },
    { name: "typhas", value: "T", doc: "Number of ready Typha replicas." },
    { name: "syncer-types", value: "S", doc: "Number of stream types that a node opens. Default: 1." },
    { name: "lower", value: "L", doc: "TYPHA_MAXCONNECTIONSLOWERLIMIT. Default: 400." },
    { name: "upper", value: "U", doc: "TYPHA_MAXCONNECTIONSUPPERLIMIT. Default: 10000." },
    {
      name: "connections",
      value: "C",
      doc: "Total number of client connections. Default: one per node and syncer type.",
    },
    ...ADMIN_OPTIONS,
  ],
  formats: ["text", "json", "yaml"],
  examples: [
    { description: "Check the limit of the running cluster", command: "bulrushctl limits" },
    {
      description: "Calculate the limit for 1,000 nodes and seven Typhas",
      command: "bulrushctl limits --nodes 1000 --typhas 7",
    },
    {
      description: "Preview scaling a running cluster to nine Typhas",
      command: "bulrushctl limits --typhas 9",
    },
    {
      description: "Calculate the limit for agents that also allocate tunnel addresses",
      command: "bulrushctl limits --nodes 1000 --typhas 7 --syncer-types 2",
    },
  ],
  async run(args, io, format) {
    if (args.positionals.length > 0) throw usageError(`limits takes no arguments: ${args.positionals.join(" ")}`);
    const isOffline = args.has("nodes") && args.has("typhas") && !args.has("admin") && !namesCluster(args);
    const live = isOffline ? undefined : await readLiveInputs(anyTypha(args, io));
    if (live !== undefined && live.lower === undefined)
      await io.err.write(
        "warning: Rebalancing is disabled, so only the upper limit applies. Set TYPHA_CONNECTIONREBALANCINGMODE=kubernetes\n",
      );
    const inputs = readInputs(args, live);
    const forecast = forecastLimit(inputs);
    const recommendation = recommendSizing(inputs);
    if (format !== "text") {
      await printValue(io.out, format, { ...forecast, inputs, recommendation: recommendation ?? null });
      return 0;
    }
    await io.out.write(formatForecast(inputs, forecast));
    for (const { message } of forecast.warnings)
      await io.out.write(`${io.out.style("yellow", "warning:")} ${message}\n`);
    await io.out.write(formatRecommendation(recommendation));
    return 0;
  },
});

function readInputs(args: Arguments, live: LiveInputs | undefined): ForecastInputs {
  const nodes = parseCount(args, "nodes", 0, live?.nodes);
  // The current connections do not apply to a cluster of a different size.
  const current = nodes === live?.nodes && !args.has("syncer-types") ? live.connections : undefined;
  const connections = args.has("connections") ? parseCount(args, "connections", 0) : current;
  return {
    typhas: parseCount(args, "typhas", 0, live?.typhas),
    nodes,
    syncerTypes: parseCount(args, "syncer-types", 1, live?.syncerTypes ?? 1),
    lower: parseCount(args, "lower", 1, live?.lower ?? 400),
    upper: parseCount(args, "upper", 1, live?.upper ?? 10_000),
    ...(connections !== undefined && { connections }),
  };
}

function formatRecommendation(sizing: Sizing | undefined): string {
  if (sizing === undefined) return "\nSurviving the loss of one Typha requires at least two nodes.\n";
  const flags = Object.entries(sizing.helmValues).map(([path, value]) => `--set ${path}=${value}`);
  if (flags.length === 0) return "\nThese replicas and bounds survive the loss of one Typha.\n";
  const { typhas, lower, upper } = sizing;
  const rule = "This survives the loss of one Typha, with at most 200 nodes on each remaining replica.";
  return `\nRecommended: ${typhas} replicas, bounds ${lower} to ${upper}.\n${rule}\nHelm values: ${flags.join(" ")}\n`;
}

function parseCount(args: Arguments, name: string, min: number, defaultValue?: number): number {
  const text = defaultValue === undefined ? args.required(name) : args.get(name);
  if (text === undefined) return defaultValue ?? 0;
  const count = /^\d{1,9}$/.test(text) ? Number(text) : Number.NaN;
  if (!(count >= min)) throw usageError(`--${name} ${text} is not a whole number of at least ${min}`);
  return count;
}

function formatForecast(
  { typhas, nodes, syncerTypes, lower, upper }: ForecastInputs,
  { limit, reason, connections, mean, ratio }: LimitForecast,
): string {
  const rows: readonly (readonly [string, string])[] = [
    ["limit", `${limit} connections per Typha (${reason})`],
    ["total", `${connections} connections on ${typhas} Typhas`],
    ...(mean === null ? [] : [["mean", `${mean.toFixed(1)} per Typha`] as const]),
    ...(ratio === null ? [] : [["slack", `a Typha may have ${ratio.toFixed(2)} times the mean`] as const]),
    ["inputs", `nodes ${nodes}, streams per node ${syncerTypes}, bounds ${lower} to ${upper}`],
  ];
  return rows.map(([name, value]) => `${name.padEnd(8)}${value}\n`).join("");
}
