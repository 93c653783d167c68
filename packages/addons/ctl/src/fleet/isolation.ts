/** The part of `status` that shows what policy isolates. The manager counts it, and it never affects the exit code. */
import { abortable, messageOf, pluralize, printable } from "@bulrush/base";
import { isolationSummary, mostOpenFirst } from "@bulrush/fleet";
import { type FleetView, type IsolationView, ROUTES } from "@bulrush/proto/admin";
import type { CommandIo } from "../cli/io.ts";
import { printTable } from "../output/table.ts";
import { type AdminClient, readJson } from "./admin-http.ts";

/** The manager keeps counting after this, so a later call gets the result. */
const TIMEOUT_MS = 8000;

type Isolation = { readonly view: IsolationView } | { readonly view: null; readonly reason: string };

/** Asks a manager for the counts, or returns why they are unknown. Never rejects. */
export async function readIsolation(manager: AdminClient | undefined): Promise<Isolation> {
  if (manager === undefined) return { view: null, reason: "no manager responds" };
  const read = async (): Promise<Isolation> => {
    const response = await manager.open(ROUTES.isolation.url);
    return { view: await readJson<IsolationView>(response) };
  };
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  return abortable(read(), signal).catch((error: unknown) => ({
    view: null,
    reason: signal.aborted ? "the manager has not answered yet, so try again" : messageOf(error),
  }));
}

/** Prints the totals, and the `limit` namespaces with the most open workloads. */
export async function printIsolation(
  isolation: Isolation,
  { agents, pods, problems, usage }: FleetView,
  limit: number,
  io: CommandIo,
): Promise<void> {
  const { out } = io;
  if (isolation.view === null) return out.write(`\nIsolation:    unknown; ${printable(isolation.reason)}\n`);
  const { namespaces } = isolation.view;
  await out.write(`\nIsolation:    ${isolationSummary(namespaces)}\n`);
  if (namespaces.length === 0) return;
  const lacksAgents = agents.connected === 0 || agents.missing > 0 || usage.features.includes("shadow mode");
  if (lacksAgents || pods.unprotected > 0 || problems.some(({ kind }) => kind === "NodesExcluded"))
    await out.write("              This is what policy says. Bulrush may not be enforcing it on every pod.\n");
  const rows = mostOpenFirst(namespaces)
    .slice(0, limit)
    .map((each) => [each.namespace || "-", String(each.workloads), String(each.ingress), String(each.egress)]);
  await out.write("\n");
  await printTable(io, "text", { titles: ["NAMESPACE", "WORKLOADS", "INGRESS ISOLATED", "EGRESS ISOLATED"] }, rows);
  const omitted = namespaces.length - rows.length;
  if (omitted > 0) await out.write(`... and ${pluralize(omitted, "more namespace")}; -o wide lists all\n`);
}
