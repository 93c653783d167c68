import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { usageError } from "../errors.ts";
import { outputFormat, outputOption, printValue } from "../output/format.ts";
import { printRows } from "../store/print-table.ts";
import { ADMIN_OPTIONS, adminClients } from "./admin-client.ts";
import { SYNCER_OPTION, syncerOf } from "./clients.ts";
import { fetchCaches, type FleetClient, fetchClients } from "./fleet-clients.ts";

const FORMATS = ["text", "json", "yaml"] as const;

export const lag: Command = {
  usage: ["lag [--admin URL]... [--syncer TYPE] [--max-lag MS] [-o FORMAT]"],
  description: [
    "Show the recent propagation latency from the datastore to clients (median, 90th and 99th percentile, maximum) for each Typha and syncer type. Then list the lagging clients, worst first, with the number of unapplied sequences and the age of the oldest update not yet written to the client's socket.",
    "With --max-lag, exit with 1 if any client exceeds the threshold, or if a Typha does not respond.",
  ],
  options: [
    ...ADMIN_OPTIONS,
    SYNCER_OPTION,
    { name: "max-lag", value: "MS", doc: "Exit 1 if a client lags by more than MS milliseconds." },
    outputOption(FORMATS, "text"),
  ],
  examples: [
    { description: "List lagging clients", command: "bulrushctl lag" },
    {
      description: "Fail a probe if any agent lags by more than ten seconds",
      command: "bulrushctl lag --syncer felix --max-lag 10000",
    },
  ],
  run: runLag,
};

async function runLag(args: Arguments, io: CommandIo): Promise<number> {
  const format = outputFormat(args, FORMATS, "text");
  const maxLagMs = parseMaxLag(args);
  const syncer = syncerOf(args);
  const admins = await adminClients(args, io);
  const [{ clients: connected, isComplete }, caches] = await Promise.all([
    fetchClients(admins, syncer, args, io),
    fetchCaches(admins),
  ]);
  const propagation = caches
    .filter(({ cache }) => syncer === undefined || cache.syncer === syncer)
    .map(({ typha, cache }) => ({ typha, syncer: cache.syncer, ...cache.propagation }));
  const behind = connected.filter(isBehind).toSorted((a, b) => b.lagMs - a.lagMs || (b.behind ?? 0) - (a.behind ?? 0));
  if (format !== "text") await printValue(io.out, format, { propagation, clients: connected.length, behind });
  else {
    const ms = (value: number | null): string => (value === null ? "-" : `${value} ms`);
    const rows = propagation.map((row) => [
      row.typha,
      row.syncer,
      ...[row.p50Ms, row.p90Ms, row.p99Ms, row.maxMs].map(ms),
      String(row.samples),
    ]);
    await printRows(io.out, ["TYPHA", "SYNCER", "P50", "P90", "P99", "MAX", "SAMPLES"], rows);
    await io.out.write(`\n${behind.length} of ${connected.length} clients are behind\n`);
    if (behind.length > 0) await printRows(io.out, ["NODE", "SYNCER", "TYPHA", "BEHIND BY", "LAG"], behind.map(rowOf));
  }
  return maxLagMs !== undefined && (!isComplete || connected.some(({ lagMs }) => lagMs > maxLagMs)) ? 1 : 0;
}

function isBehind({ behind, lagMs }: FleetClient): boolean {
  return lagMs > 0 || (behind !== null && behind > 0);
}

function rowOf({ hostname, syncer, typha, behind, lagMs }: FleetClient): readonly string[] {
  return [hostname, syncer, typha, behind === null ? "?" : String(behind), `${lagMs} ms`];
}

function parseMaxLag(args: Arguments): number | undefined {
  const text = args.get("max-lag");
  if (text === undefined) return undefined;
  if (!/^\d{1,9}$/.test(text)) throw usageError(`--max-lag ${text} is not a number of milliseconds`);
  return Number(text);
}
