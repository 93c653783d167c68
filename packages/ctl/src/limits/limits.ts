import { type ForecastInputs, forecastLimit, type LimitBasis, type LimitForecast } from "@bulrush/proto/admin";
import { ADMIN_OPTIONS, adminClients } from "../fleet/admin-client.ts";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { usageError } from "../errors.ts";
import { outputFormat, outputOption, printValue } from "../output/format.ts";
import { type LiveInputs, readLiveInputs } from "./read-live.ts";

const FORMATS = ["text", "json", "yaml"] as const;

export const limits: Command = {
  usage: [
    "limits --nodes N --typhas T [--syncer-types S] [--lower L] [--upper U] [--connections C]",
    "limits --admin URL... [--nodes N] [--typhas T] [OPTIONS]",
  ],
  description: [
    "Calculate how many connections a Typha accepts before it sheds clients, using Typha's own code. Warns if the limit would never trigger rebalancing or would drop healthy connections.",
    "The limit is syncer types * (1 + floor(1.2 * nodes / (typhas - 1))), clamped to the lower and upper limits. This is a Typha's share of the nodes with one replica down, plus 20% headroom. With TYPHA_CONNECTIONREBALANCEBELOWLIMIT (enabled by default), Typhas also rebalance below the limit, to within 10%.",
    "With --admin, the inputs come from a running Typha. Command-line options override them.",
  ],
  options: [
    { name: "nodes", value: "N", doc: "Number of nodes in the cluster." },
    { name: "typhas", value: "T", doc: "Number of ready Typha replicas." },
    { name: "syncer-types", value: "S", doc: "Number of syncer types that Typha serves. Default: 4." },
    { name: "lower", value: "L", doc: "TYPHA_MAXCONNECTIONSLOWERLIMIT. Default: 400." },
    { name: "upper", value: "U", doc: "TYPHA_MAXCONNECTIONSUPPERLIMIT. Default: 10000." },
    {
      name: "connections",
      value: "C",
      doc: "Total number of client connections. Default: one per node and syncer type.",
    },
    {
      name: "basis",
      value: "BASIS",
      doc: "TYPHA_CONNECTIONLIMITBASIS: formula or observed, which uses --connections. Default: formula.",
    },
    ...ADMIN_OPTIONS,
    outputOption(FORMATS, "text"),
  ],
  examples: [
    {
      description: "Calculate the limit for 1,000 nodes and seven Typhas",
      command: "bulrushctl limits --nodes 1000 --typhas 7",
    },
    {
      description: "Preview scaling a running cluster to nine Typhas",
      command: "bulrushctl limits --admin http://localhost:9097 --typhas 9",
    },
    {
      description: "Calculate the limit without BGP, with two connections per node instead of four",
      command: "bulrushctl limits --nodes 1000 --typhas 7 --connections 2000 --basis observed",
    },
  ],
  run: runLimits,
};

async function runLimits(args: Arguments, io: CommandIo): Promise<number> {
  const format = outputFormat(args, FORMATS, "text");
  if (args.positionals.length > 0) throw usageError(`limits takes no arguments: ${args.positionals.join(" ")}`);
  const live = args.has("admin") ? await readLiveInputs(await adminClients(args, io)) : undefined;
  const inputs = readInputs(args, live);
  const forecast = forecastLimit(inputs);
  if (format !== "text") {
    await printValue(io.out, format, forecast);
    return 0;
  }
  await io.out.write(formatForecast(inputs, forecast));
  for (const { message } of forecast.warnings) await io.out.write(`${io.out.style("yellow", "warning:")} ${message}\n`);
  return 0;
}

function readInputs(args: Arguments, live: LiveInputs | undefined): ForecastInputs {
  const hasConnections = live?.connections !== undefined || args.get("connections") !== undefined;
  const connections = hasConnections ? parseCount(args, "connections", 0, live?.connections) : undefined;
  return {
    typhas: parseCount(args, "typhas", 0, live?.typhas),
    nodes: parseCount(args, "nodes", 0, live?.nodes),
    basis: basisOf(args, connections, live),
    lower: parseCount(args, "lower", 1, live?.lower ?? 400),
    upper: parseCount(args, "upper", 1, live?.upper ?? 10_000),
    ...(connections !== undefined && { connections }),
  };
}

function basisOf(args: Arguments, connections: number | undefined, live: LiveInputs | undefined): LimitBasis {
  const text = args.get("basis") ?? live?.basis ?? "formula";
  const syncerTypes = parseCount(args, "syncer-types", 1, live?.syncerTypes ?? 4);
  if (text === "formula") return { type: "formula", syncerTypes };
  if (text !== "observed") throw usageError(`--basis ${text} is neither formula nor observed`);
  if (connections === undefined) throw usageError("--basis observed needs --connections");
  return { type: "observed", connections };
}

function parseCount(args: Arguments, name: string, min: number, defaultValue?: number): number {
  const text = defaultValue === undefined ? args.required(name) : args.get(name);
  if (text === undefined) return defaultValue ?? 0;
  const count = /^\d{1,9}$/.test(text) ? Number(text) : Number.NaN;
  if (!(count >= min)) throw usageError(`--${name} ${text} is not a whole number of at least ${min}`);
  return count;
}

function formatForecast(
  { typhas }: ForecastInputs,
  { limit, reason, connections, mean, ratio }: LimitForecast,
): string {
  const rows: readonly (readonly [string, string])[] = [
    ["limit", `${limit} connections per Typha (${reason})`],
    ["total", `${connections} connections on ${typhas} Typhas`],
    ...(mean === null ? [] : [["mean", `${mean.toFixed(1)} per Typha`] as const]),
    ...(ratio === null ? [] : [["slack", `a Typha may have ${ratio.toFixed(2)} times the mean`] as const]),
  ];
  return rows.map(([name, value]) => `${name.padEnd(8)}${value}\n`).join("");
}
