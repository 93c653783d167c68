/** The clients of `status --clients`: their order, their table, and the causes of one node's scope. */
import { compareStrings, messageOf, printable } from "@bulrush/base";
import { clientLagMs } from "@bulrush/fleet";
import { type FleetClientsView, ROUTES, type ScopeView } from "@bulrush/proto/admin";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { parseChoice } from "../cli/option-values.ts";
import { inputError } from "../errors.ts";
import { printTable, type Table, type TableFormat } from "../output/table.ts";
import { anyTypha } from "./admin-client.ts";
import { readBody, readJson } from "./admin-http.ts";

type Client = FleetClientsView["clients"][number];

const CLIENTS: Table = {
  titles: ["NODE", "SYNCER", "TYPHA", "PROGRAM", "CONNECTED", "SENT", "APPLIED", "LAG", "KEYS", "BYTES"],
  wideOnly: ["PROGRAM", "CONNECTED"],
  optional: ["SYNCER", "SENT", "APPLIED"],
};
const CAUSES: Table = { titles: ["KEYS", "OBJECT", "REASON"] };
/** What --sort-by accepts: the title of a column, or the field as kubectl would name it. */
const SORT_KEYS = {
  node: () => 0,
  lag: clientLagMs,
  keys: ({ scopeKeys }) => scopeKeys ?? -1,
  bytes: ({ sentBytes }) => sentBytes,
} satisfies Record<string, (client: Client) => number>;
type Column = keyof typeof SORT_KEYS;
const COLUMN_OF_FIELD = new Map([
  ["hostname", "node"],
  ["scopekeys", "keys"],
  ["sentbytes", "bytes"],
]);
const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];

/** Returns the order of --sort-by, which is ascending as in kubectl. Throws CTL_USAGE for an unknown column. */
export function clientOrder(args: Arguments): (a: Client, b: Client) => number {
  const text = args.all("sort-by").at(-1) ?? "node";
  const name = text.replace(/^\{?\.?|\}$/g, "").toLowerCase();
  const column = parseChoice("sort-by", COLUMN_OF_FIELD.get(name) ?? name, Object.keys(SORT_KEYS) as Column[]);
  const keyOf: (client: Client) => number = SORT_KEYS[column];
  return (a, b) => keyOf(a) - keyOf(b) || compareStrings(a.hostname, b.hostname) || compareStrings(a.syncer, b.syncer);
}

export async function printClients(clients: readonly Client[], format: TableFormat, io: CommandIo): Promise<void> {
  const rows = clients.map((client) => [
    client.hostname,
    client.syncer,
    client.typha,
    client.info,
    client.connectedAt,
    client.inSnapshot ? "snapshot" : String(client.sentSequence),
    String(client.appliedSequence ?? "-"),
    `${clientLagMs(client)} ms`,
    String(client.scopeKeys ?? "-"),
    formatBytes(client.sentBytes),
  ]);
  await io.out.write("\n");
  await printTable(io, format, CLIENTS, rows);
}

function formatBytes(bytes: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), BYTE_UNITS.length - 1);
  return `${(bytes / 1024 ** power).toFixed(power === 0 ? 0 : 1)} ${BYTE_UNITS[power]}`;
}

/** Asks any Typha why a node has the keys in its scope. Rejects if the node is not connected. */
export async function readScope(node: string, args: Arguments, io: CommandIo): Promise<ScopeView> {
  const response = await anyTypha(args, io).open(`${ROUTES.fleetScope.url}?node=${encodeURIComponent(node)}`);
  try {
    if (response.statusCode !== 404) return await readJson<ScopeView>(response);
    const { error } = JSON.parse(await readBody(response)) as { error: string };
    throw new Error(error);
  } catch (error) {
    throw inputError(`Cannot explain the scope: ${messageOf(error)}`, error);
  }
}

export async function printScope({ node, typha, scopeKeys, causes }: ScopeView, io: CommandIo): Promise<void> {
  const size = scopeKeys === undefined ? "" : ` has ${scopeKeys} keys`;
  await io.out.write(
    `The scope of ${printable(node)} on ${printable(typha)}${size}. Its largest causes can overlap.\n\n`,
  );
  const rows = causes.map(({ keys, object, reason }) => [String(keys), object, reason]);
  await printTable(io, "wide", CAUSES, rows);
}
