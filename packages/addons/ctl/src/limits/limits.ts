import { pluralize, printable } from "@bulrush/base";
import {
  DEFAULT_LIMITS,
  explainBounds,
  explainFailover,
  explainLimit,
  explainMoves,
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
import { printReplicas } from "../fleet/print-replicas.ts";
import { printValue, withOutputFormat } from "../output/format.ts";
import type { Output } from "../cli/io.ts";
import { formatField } from "../output/table.ts";
import { writeMessage } from "../output/wrap.ts";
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
    "Show each replica's load, the connection limit with the numbers that produce it, which rule is moving clients, and whether the fleet survives the loss of a replica. Recommends replicas and bounds if these are too few or too low.",
    "The limit is syncer types * (1 + floor(1.2 * nodes / (typhas - 1))), clamped to the lower and upper bounds. This is a Typha's share of the nodes with one replica down, plus 20% headroom. If there are more connections than that leaves room for, they take the place of the nodes. The even spread usually moves clients before the limit does, unless TYPHA_CONNECTIONREBALANCEBELOWLIMIT is false.",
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
      command: "bulrushctl limits set --upper 2000 --dry-run",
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
      const isPlanned = [...PLAN_OPTIONS, "lower", "upper"].some((name) => args.has(name));
      if (live !== undefined && !isPlanned) {
        await printReplicas(live, [], "text", io);
        await io.out.write("\n");
      }
      await io.out.write(formatForecast(inputs, forecast, live, isPlanned, io.out));
      // The row about failover says the same as this warning.
      for (const { message } of forecast.warnings.filter(({ code }) => code !== "drops-healthy-without-one"))
        await writeMessage(io.out, `${io.out.style("yellow", "warning:")} ${printable(message)}`);
      // Helm values mean nothing to replicas that read typha.cfg.
      const usesChart = live === undefined || live.status.limits.configMapUid !== undefined;
      await io.out.write(formatRecommendation(recommendation, inputs.typhas, usesChart));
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

function formatRecommendation(sizing: Sizing | undefined, replicas: number, usesChart: boolean): string {
  if (sizing === undefined) return "";
  const flags = Object.entries(sizing.helmValues).map(([path, value]) => `--set ${path}=${value}`);
  if (flags.length === 0 && sizing.typhas === replicas) return "";
  const { typhas, lower, upper } = sizing;
  const lines = [`Recommended: ${typhas} replicas, bounds ${lower} to ${upper}.`];
  if (typhas !== replicas && !("typha.replicas" in sizing.helmValues))
    lines.push("Typha adds the replicas itself, if enough nodes can run them.");
  if (flags.length > 0 && usesChart) lines.push(`Helm values: ${flags.join(" ")}`);
  return `\n${lines.join("\n")}\n`;
}

/** `isPlanned` means that options have replaced some of the running fleet's inputs. */
function formatForecast(
  inputs: ForecastInputs,
  { limit, reason, connections }: LimitForecast,
  live: FleetLimits | undefined,
  isPlanned: boolean,
  out: Output,
): string {
  const { typhas } = inputs;
  const { limits } = live?.status ?? {};
  const tuned = LIMIT_NAMES.flatMap((name) => (limits?.tuned.includes(name) ? `${name}=${limits.settings[name]}` : []));
  const rows: readonly (readonly [string, string])[] = [
    ["limit", `${pluralize(limit, "connection")} per Typha (${reason})`],
    ["formula", explainLimit({ ...inputs, connections })],
    ["bounds", explainBounds(inputs, live === undefined || isPlanned ? [] : live.typhas)],
    ["total", `${pluralize(connections, "connection")} on ${pluralize(typhas, "Typha")}`],
    ...(live?.rejected ? [["now", `${pluralize(live.rejected, "client")} rejected`] as const] : []),
    ...(live === undefined || isPlanned ? [] : [["moving", explainMoves(live)] as const]),
    ["failover", explainFailover(inputs).text],
    ...(tuned.length > 0
      ? [["tuned", `${tuned.join(", ")} (by limits set, in place of the chart's values)`] as const]
      : []),
  ];
  return rows.map(([name, value]) => formatField(name, value, 10, out)).join("");
}
