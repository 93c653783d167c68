import { pluralize } from "@bulrush/base";
import {
  DEFAULT_LIMITS,
  type FleetLimits,
  type ForecastInputs,
  forecastLimit,
  LIMIT_NAMES,
  recommendSizing,
  type Sizing,
} from "@bulrush/fleet";
import type { LimitForecast } from "@bulrush/proto/admin";
import { reportWarnings } from "../cli/report.ts";
import { ADMIN_OPTIONS, anyTypha } from "../fleet/admin-client.ts";
import { namesCluster } from "../cli/cluster-options.ts";
import type { Arguments, Command } from "../cli/command.ts";
import { wholeNumber } from "../cli/option-values.ts";
import { usageError } from "../errors.ts";
import { printValue, withOutputFormat } from "../output/format.ts";
import { readFleetLimits, SET_OPTIONS, setLimits } from "./set-limits.ts";

/** The options that describe a planned cluster, which `limits set` does not accept. */
const PLAN_OPTIONS = ["nodes", "typhas", "syncer-types", "connections"];

export const limits: Command = withOutputFormat({
  usage: [
    "limits [--nodes N | --typhas T] [OPTIONS]",
    "limits --nodes N --typhas T [--syncer-types S] [--lower L] [--upper U] [--connections C]",
    "limits set [--lower L] [--upper U] [--connections-per-node N] [--drop-interval DURATION] [--dry-run] [OPTIONS]",
  ],
  description: [
    "Calculate how many connections a Typha accepts before it sheds clients, using Typha's own code. Warns if the limit would never trigger rebalancing or would drop healthy connections. Recommends replicas and bounds that survive the loss of one Typha.",
    "The limit is syncer types * (1 + floor(1.2 * nodes / (typhas - 1))), clamped to the lower and upper limits. This is a Typha's share of the nodes with one replica down, plus 20% headroom. With TYPHA_CONNECTIONREBALANCEBELOWLIMIT (enabled by default), Typhas also rebalance below the limit, to within 10%.",
    "The inputs come from the running cluster, and command-line options override them. With both --nodes and --typhas, no cluster is read unless an option names one. Rejected clients count as connections, and the exit code is 1 while there are any.",
    "limits set changes the settings of a running cluster without a restart, and waits until every replica reports them. A setting stays until helm upgrade changes the same value, or until limits set --reset.",
  ],
  hasPositionals: true,
  options: [
    { name: "nodes", value: "N", doc: "Number of nodes in the cluster." },
    { name: "typhas", value: "T", doc: "Number of ready Typha replicas." },
    { name: "syncer-types", value: "S", doc: "Number of stream types that a node opens. Default: 1." },
    { name: "lower", value: "L", doc: `Minimum of the limit. Default without a cluster: ${DEFAULT_LIMITS.lower}.` },
    {
      name: "upper",
      value: "U",
      doc: `Maximum of the limit, at which a Typha rejects clients. Default without a cluster: ${DEFAULT_LIMITS.upper}.`,
    },
    {
      name: "connections",
      value: "C",
      doc: "Total number of client connections. Default: one per node and syncer type.",
    },
    ...SET_OPTIONS,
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
    {
      description: "See how many connections new bounds would move",
      command: "bulrushctl limits set --lower 100 --upper 2000 --dry-run",
    },
  ],
  async run(args, io, format) {
    const isSet = args.positionals[0] === "set";
    const extra = args.positionals[isSet ? 1 : 0];
    if (extra !== undefined) throw usageError(`Unexpected argument "${extra}"; the only subcommand of limits is set`);
    const misplaced = (isSet ? PLAN_OPTIONS : SET_OPTIONS.map(({ name }) => name)).find((name) => args.has(name));
    if (misplaced !== undefined)
      throw usageError(`--${misplaced} ${isSet ? "cannot be used with" : "requires"} limits set`);
    if (isSet) return setLimits(args, io, format);

    const isOffline = args.has("nodes") && args.has("typhas") && !args.has("admin") && !namesCluster(args);
    const live = isOffline ? undefined : await readFleetLimits(anyTypha(args, io));
    if (live?.inputs.rebalancing === false)
      await reportWarnings(
        ["Rebalancing is disabled, so only the upper limit applies. Set TYPHA_CONNECTIONREBALANCINGMODE"],
        io,
      );
    const inputs = readInputs(args, live?.inputs);
    const forecast = forecastLimit(inputs);
    const recommendation = recommendSizing(inputs, live?.status.scaling !== undefined);
    const rejected = live?.rejected ?? 0;
    if (format === "text") {
      await io.out.write(formatForecast(inputs, forecast, live));
      for (const { message } of forecast.warnings)
        await io.out.write(`${io.out.style("yellow", "warning:")} ${message}\n`);
      await io.out.write(formatRecommendation(recommendation, inputs.typhas));
    } else {
      const current = live && { rejected, ...live.status.limits };
      await printValue(io.out, format, { ...forecast, inputs, recommendation: recommendation ?? null, current });
    }
    return rejected > 0 ? 1 : 0;
  },
});

function readInputs(args: Arguments, live: ForecastInputs | undefined): ForecastInputs {
  const nodes = wholeNumber(args, "nodes", 0, live?.nodes);
  // The current connections do not apply to a cluster of a different size.
  const current = nodes === live?.nodes && !args.has("syncer-types") ? live.connections : undefined;
  const connections = args.has("connections") ? wholeNumber(args, "connections", 0) : current;
  return {
    typhas: wholeNumber(args, "typhas", 0, live?.typhas),
    nodes,
    syncerTypes: wholeNumber(args, "syncer-types", 1, live?.syncerTypes ?? 1),
    lower: wholeNumber(args, "lower", 1, live?.lower ?? DEFAULT_LIMITS.lower),
    upper: wholeNumber(args, "upper", 1, live?.upper ?? DEFAULT_LIMITS.upper),
    ...(live?.rebalancing === false && { rebalancing: false }),
    ...(connections !== undefined && { connections }),
  };
}

function formatRecommendation(sizing: Sizing | undefined, replicas: number): string {
  if (sizing === undefined) return "\nSurviving the loss of one Typha requires at least two nodes.\n";
  const flags = Object.entries(sizing.helmValues).map(([path, value]) => `--set ${path}=${value}`);
  if (flags.length === 0 && sizing.typhas === replicas)
    return "\nThese replicas and bounds survive the loss of one Typha.\n";
  const { typhas, lower, upper } = sizing;
  const rule = "This survives the loss of one Typha, with at most 200 nodes on each remaining replica.";
  const lines = [`Recommended: ${typhas} replicas, bounds ${lower} to ${upper}.`, rule];
  if (typhas !== replicas && !("typha.replicas" in sizing.helmValues))
    lines.push("Typha adds the replicas itself, if enough nodes can run them.");
  if (flags.length > 0) lines.push(`Helm values: ${flags.join(" ")}`);
  return `\n${lines.join("\n")}\n`;
}

function formatForecast(
  { typhas, nodes, syncerTypes, lower, upper }: ForecastInputs,
  { limit, reason, connections, mean, ratio }: LimitForecast,
  live: FleetLimits | undefined,
): string {
  const { limits } = live?.status ?? {};
  const tuned = LIMIT_NAMES.flatMap((name) => (limits?.tuned.includes(name) ? `${name}=${limits.settings[name]}` : []));
  const rows: readonly (readonly [string, string])[] = [
    ["limit", `${limit} connections per Typha (${reason})`],
    ["total", `${connections} connections on ${typhas} Typhas`],
    ...(live?.rejected ? [["now", `${pluralize(live.rejected, "client")} rejected`] as const] : []),
    ...(mean === null ? [] : [["mean", `${mean.toFixed(1)} per Typha`] as const]),
    ...(ratio === null ? [] : [["slack", `a Typha may have ${ratio.toFixed(2)} times the mean`] as const]),
    ["inputs", `nodes ${nodes}, streams per node ${syncerTypes}, bounds ${lower} to ${upper}`],
    ...(tuned.length > 0
      ? [["tuned", `${tuned.join(", ")} (by limits set, in place of the chart's values)`] as const]
      : []),
  ];
  return rows.map(([name, value]) => `${name.padEnd(8)}${value}\n`).join("");
}
