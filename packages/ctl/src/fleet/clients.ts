import { compareStrings } from "@bulrush/base";
import { SYNCER_TYPES } from "@bulrush/proto";
import type { Arguments, Command, OptionSpec } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { usageError } from "../errors.ts";
import { outputFormat, outputOption, printItems } from "../output/format.ts";
import { printRows } from "../store/print-table.ts";
import { ADMIN_OPTIONS, adminClients } from "./admin-client.ts";
import { type FleetClient, fetchClients } from "./fleet-clients.ts";

const FORMATS = ["text", "json", "ndjson", "yaml"] as const;

export const SYNCER_OPTION: OptionSpec = {
  name: "syncer",
  value: "TYPE",
  doc: `Filter by syncer type: ${SYNCER_TYPES.join(", ")}.`,
};

export const clients: Command = {
  usage: ["clients [--admin URL]... [--syncer TYPE] [-o FORMAT]"],
  description: [
    "List the clients of all Typhas by node, with program, connection time, initial sync type, last sent and applied sequence numbers, and lag. The initial sync is deltas (resumed), buckets (partial snapshot) or snapshot (full). An exclamation mark flags a node name that two connected clients use.",
  ],
  options: [...ADMIN_OPTIONS, SYNCER_OPTION, outputOption(FORMATS, "text")],
  examples: [
    { description: "List the clients in the current cluster", command: "bulrushctl clients" },
    {
      description: "List the clients of two Typhas on this host as JSON",
      command: "bulrushctl clients --admin http://localhost:9097 --admin http://localhost:9197 -o json",
    },
  ],
  run: runClients,
};

async function runClients(args: Arguments, io: CommandIo): Promise<number> {
  const format = outputFormat(args, FORMATS, "text");
  const syncer = syncerOf(args);
  const { clients: connected } = await fetchClients(await adminClients(args, io), syncer, args, io);
  const sorted = connected.toSorted((a, b) => compareStrings(keyOf(a), keyOf(b)));
  if (format !== "text") {
    await printItems(io.out, format, sorted);
    return 0;
  }
  const titles = [
    "NODE",
    "SYNCER",
    "TYPHA",
    "PROGRAM",
    "CONNECTED",
    "INITIAL SYNC",
    "SENT",
    "APPLIED",
    "LAG",
    "SENT BYTES",
  ];
  await printRows(io.out, titles, sorted.map(rowOf));
  return 0;
}

/** Returns the value of --syncer, if set. Throws CTL_USAGE for an unknown syncer type. */
export function syncerOf(args: Arguments): string | undefined {
  const syncer = args.get("syncer");
  if (syncer !== undefined && !SYNCER_TYPES.some((type) => type === syncer))
    throw usageError(`--syncer ${syncer} is not one of ${SYNCER_TYPES.join(", ")}`);
  return syncer;
}

function rowOf(client: FleetClient): readonly string[] {
  return [
    `${client.hostname}${client.duplicate ? "!" : ""}`,
    client.syncer,
    client.typha,
    client.info,
    client.connectedAt,
    client.inSnapshot ? "(snapshot in progress)" : (client.startedWith ?? "-"),
    String(client.sentSequence),
    client.appliedSequence === null ? "-" : String(client.appliedSequence),
    `${client.lagMs} ms`,
    String(client.bytesSent),
  ];
}

function keyOf({ hostname, syncer, typha }: FleetClient): string {
  return `${hostname}\n${syncer}\n${typha}`;
}
