import { messageOf, pluralize, printable } from "@bulrush/base";
import { excludedProblem } from "@bulrush/fleet";
import { type Flow, type FlowText, podsOfFlow } from "@bulrush/verdict";
import { problemText, type NodeProblem } from "@bulrush/proto";
import type { FleetClientsView } from "@bulrush/proto/admin";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { reportWarnings } from "../cli/report.ts";
import { isForbidden } from "../cluster/access.ts";
import { anyTypha } from "../fleet/admin-client.ts";
import { findDatastore } from "../standalone/find-host.ts";
import type { StateExplainer } from "./explain-input.ts";
import type { SourcedVerdict } from "./find-source.ts";

const NO_CLIENTS: Omit<FleetClientsView, "unreachable"> = { clients: [] };

/** Adds what the fleet reports about blocked pods and nodes without enforcement to the results of `explain`. */
export interface BlockedPods {
  /** Adds the notices of a flow's pods and nodes as problems, and a note if a node did not list all of its notices. */
  annotate(verdict: SourcedVerdict, flow: Flow): SourcedVerdict;
  /** Appends the notices of the pods that a flow names to the reason why the flow cannot be evaluated. */
  annotateError(problem: string, text: FlowText): string;
}

/** Asks Typha for the blocked pods if --live is set. Prints a warning instead of failing if Typha does not respond. */
export async function readBlockedPods(
  { updates, core, unread }: StateExplainer,
  args: Arguments,
  io: CommandIo,
): Promise<BlockedPods> {
  // A tenant may not ask Typha, and each of its verdicts already says that it is partial.
  const { clients, excludedNodes = [] } = unread?.outside === undefined ? await readClients(args, io) : NO_CLIENTS;
  const reports = clients.flatMap(({ hostname, nodeReport }) =>
    nodeReport?.notices ? [{ hostname, ...nodeReport.notices }] : [],
  );
  if (reports.length + excludedNodes.length === 0)
    return { annotate: (verdict) => verdict, annotateError: (problem) => problem };
  const byNode = new Map(reports.map((report) => [report.hostname, report]));
  const nodeOf = new Map(
    updates.flatMap(({ key }) => (key.type === "WorkloadEndpoint" ? [[key.workload, key.hostname]] : [])),
  );
  const noticesOf = (pod: string): NodeProblem[] =>
    reports
      // An invalid Pod has no endpoint, so its node is unknown.
      .filter(({ hostname }) => hostname === (nodeOf.get(pod) ?? hostname))
      .flatMap(({ listed }) => listed.filter(({ kind, subject }) => kind === "BlockedPod" && subject === pod));
  /** Returns why a node enforces nothing, if that is so. */
  const lapsesOf = (node: string): NodeProblem[] => {
    const notices = byNode.get(node)?.listed.filter(({ kind }) => kind === "EnforcementPaused") ?? [];
    const paused = notices.map((notice) => ({ ...notice, message: `Node ${node}: ${notice.message}` }));
    return excludedNodes.includes(node) && !byNode.has(node) ? [excludedProblem([node])] : paused;
  };
  const unlistedNote = (pod: string): string[] => {
    const { hostname = "", omitted = 0 } = byNode.get(nodeOf.get(pod) ?? "") ?? {};
    if (omitted === 0 || noticesOf(pod).length > 0) return [];
    const unlisted = pluralize(omitted, "blocked pod");
    return [
      printable(
        `${pod} may be blocked: its node did not list ${unlisted}. Run bulrushctl debug endpoints --node ${hostname}`,
      ),
    ];
  };
  return {
    annotate(verdict, flow) {
      const pods = [...new Set(podsOfFlow(core.state, flow))];
      const hosts = verdict.hosts?.flatMap(({ endpoint }) => endpoint.split("/", 1)) ?? [];
      const nodes = new Set([...pods.flatMap((pod) => nodeOf.get(pod) ?? []), ...hosts]);
      const problems = [...pods.flatMap(noticesOf), ...[...nodes].flatMap(lapsesOf)];
      const notes = [...(verdict.notes ?? []), ...pods.flatMap(unlistedNote)];
      return { ...verdict, ...(problems.length > 0 && { problems }), ...(notes.length > 0 && { notes }) };
    },
    annotateError(problem, { from, to }) {
      const reasons = [from, to].map(String).flatMap(noticesOf).map(problemText);
      return reasons.length === 0 ? problem : `${problem}. ${reasons.join(" ")}`;
    },
  };
}

async function readClients(args: Arguments, io: CommandIo): Promise<Omit<FleetClientsView, "unreachable">> {
  if (!args.has("live")) return NO_CLIENTS;
  // Agents often read the other datastores without Typha.
  if (!args.has("admin") && (await findDatastore(io)).type !== "kubernetes") return NO_CLIENTS;
  const warn = (cause: string): Promise<void> => reportWarnings([`Cannot check for blocked pods: ${cause}`], io);
  try {
    const { unreachable, ...view } = await anyTypha(args, io).get<FleetClientsView>("/api/v1/fleet/clients");
    if (unreachable.length > 0) await warn(`no response from ${unreachable.join(", ")}`);
    return view;
  } catch (error) {
    await warn(isForbidden(error) ? "you may not use the admin API" : (messageOf(error).split("\n")[0] ?? ""));
    return NO_CLIENTS;
  }
}
