import { messageOf, printable, systemClock } from "@bulrush/base";
import type { FleetProblem, FleetView } from "@bulrush/proto/admin";
import type { V1Pod } from "@kubernetes/client-node";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo, Output } from "../cli/io.ts";
import { withProgress } from "../cli/progress.ts";
import { AGENT_PODS, type Installation, listPods } from "../cluster/installation.ts";
import { isReady, podName, unreadyReason } from "../cluster/pods.ts";
import { usageError } from "../errors.ts";
import { outputFormat, outputOption, printValue } from "../output/format.ts";
import { printRows } from "../store/print-table.ts";
import { ADMIN_OPTIONS, anyTypha, findTyphas, type Typhas } from "./admin-client.ts";

const FORMATS = ["text", "wide", "json", "yaml"] as const;
/** Keeps the default output on one screen. */
const MAX_SHOWN_PER_KIND = 3;
/** Each missing agent's pod costs one API request. */
const MAX_INSPECTED_AGENTS = 10;
const DAY_MS = 86_400_000;

export const status: Command = {
  usage: ["status [-n NAMESPACE] [-o FORMAT]"],
  description: [
    "Show the Typhas with their connections and limits, missing or lagging agents, unprotected or blocked pods, rejected objects and certificate expiry. Each problem has a remedy. -o wide lists every problem instead of the first few of each kind.",
    "Exits with 1 if any problem is an error, or if no Typha responds. Warnings do not affect the exit code.",
  ],
  options: [...ADMIN_OPTIONS, outputOption(FORMATS, "text")],
  examples: [
    { description: "Check the cluster of the current kubeconfig", command: "bulrushctl status" },
    {
      description: "List the problems of another cluster",
      command: "bulrushctl --context prod status -o json | jq .problems",
    },
  ],
  run: runStatus,
};

/** Typha's view of the fleet, with the problems of its pods added. Has no totals if no Typha responds. */
export type FleetStatus = FleetView | Pick<FleetView, "healthy" | "problems" | "omittedProblems">;

async function runStatus(args: Arguments, io: CommandIo): Promise<number> {
  const format = outputFormat(args, FORMATS, "text");
  if (args.positionals.length > 0) throw usageError(`Unexpected argument "${args.positionals[0]}"`);
  const clock = systemClock({ keepAlive: false });
  const typhas = await withProgress(io.err, clock, () => "Looking for Typha", findTyphas(args, io));
  const fleet = await withProgress(io.err, clock, () => "Waiting for Typha", readStatus(typhas, args, io));
  if (format === "json" || format === "yaml") await printValue(io.out, format, fleet);
  else {
    const health = fleet.healthy ? io.out.style("green", "healthy") : io.out.style("red", "unhealthy");
    const where = typhas.installation === undefined ? "" : ` (namespace ${typhas.installation.namespace})`;
    await io.out.write(`Bulrush is ${health}${where}\n`);
    if ("typhas" in fleet) await printTotals(fleet, io.out);
    await printProblems(fleet, format === "wide" ? Infinity : MAX_SHOWN_PER_KIND, io.out);
  }
  return fleet.healthy ? 0 : 1;
}

/** Reads the fleet's status. An unreachable fleet is reported as unhealthy instead of as an exception. */
export async function readStatus(typhas: Typhas, args: Arguments, io: CommandIo): Promise<FleetStatus> {
  const fleet = await anyTypha(args, io, typhas)
    .get<FleetView>("/api/v1/fleet")
    .catch((error: unknown): FleetStatus => {
      const remedy = "Check that Typha is running and that you may reach it: see docs/reference/rbac.md#bulrushctl";
      const problem = { kind: "FleetUnknown", subject: "Typha", message: messageOf(error), remedy };
      return { healthy: false, problems: [{ severity: "error", ...problem }], omittedProblems: 0 };
    });
  const { installation, pods } = typhas;
  if (installation === undefined) return fleet;
  const missing = fleet.problems.filter(({ kind }) => kind === "AgentMissing").slice(0, MAX_INSPECTED_AGENTS);
  const explained = new Map(
    await Promise.all(missing.map(async (problem) => [problem, await withAgentPod(problem, installation)] as const)),
  );
  const all = [
    ...fleet.problems.map((problem) => explained.get(problem) ?? problem),
    ...pods.flatMap((pod) => typhaPodProblems(pod, installation)),
  ];
  const { error = [], warning = [] } = Object.groupBy(all, ({ severity }) => severity);
  return { ...fleet, healthy: fleet.healthy && error.length === 0, problems: [...error, ...warning] };
}

/** Adds what Kubernetes knows about the pod of a missing agent. */
async function withAgentPod(problem: FleetProblem, installation: Installation): Promise<FleetProblem> {
  const pods = await listPods(installation, AGENT_PODS, problem.subject).catch(() => undefined);
  if (pods === undefined) return problem;
  const [pod] = pods;
  if (pod === undefined) return { ...problem, message: `${problem.message}: the node has no agent pod` };
  const cause = isReady(pod) ? `pod ${podName(pod)} was last reported ready` : unreadyReason(pod);
  return { ...problem, message: `${problem.message}: ${cause}`, remedy: inspectPod(pod, installation) };
}

/** A pending or starting replica is a warning, because the others serve its clients. A restarted one is an error. */
function typhaPodProblems(pod: V1Pod, installation: Installation): FleetProblem[] {
  if (isReady(pod) || pod.metadata?.deletionTimestamp !== undefined) return [];
  const hasCrashed = pod.status?.containerStatuses?.some(({ restartCount }) => restartCount > 0) === true;
  return [
    {
      severity: hasCrashed ? "error" : "warning",
      kind: "TyphaPodNotReady",
      subject: podName(pod),
      message: `Typha ${unreadyReason(pod)}`,
      remedy: inspectPod(pod, installation),
    },
  ];
}

function inspectPod(pod: V1Pod, { namespace }: Installation): string {
  return `Run kubectl -n ${namespace} describe pod ${podName(pod)}, and read its log`;
}

async function printTotals({ typhas, agents, pods, rejectedObjects }: FleetView, out: Output): Promise<void> {
  const expected = agents.expected === null ? "" : ` of ${agents.expected}`;
  const unknown = agents.unknown ? `, ${agents.unknown} unknown` : "";
  const certificates = typhas.flatMap(({ report }) => report?.certificates ?? []);
  const [first] = certificates.toSorted((a, b) => Date.parse(a.notAfter) - Date.parse(b.notAfter));
  const days = Math.floor((Date.parse(first?.notAfter ?? "") - Date.now()) / DAY_MS);
  const expiry = `${first?.notAfter.slice(0, 10)} (${first?.role}, ${days < 0 ? "expired" : `in ${days} days`})`;
  const totals = {
    Typhas: `${typhas.filter(({ report }) => report?.status.ready).length} of ${typhas.length} ready`,
    Agents: `${agents.connected}${expected} connected, ${agents.missing} missing, ${agents.lagging} lagging${unknown}`,
    Pods: `${pods.running} on connected nodes, ${pods.unprotected} unprotected`,
    Objects: `${rejectedObjects} rejected`,
    Certificates: first === undefined ? "none; TLS is disabled" : `earliest expiry ${expiry}`,
  };
  const lines = Object.entries(totals).map(([name, text]) => `${`${name}:`.padEnd(14)}${printable(text)}\n`);
  await out.write(`\n${lines.join("")}\n`);
  const rows = typhas.map(({ name, report }) => {
    if (report === null) return [name, "unreachable", "-", "-", "-", "-"];
    const { state, ready, version } = report.status;
    const { p99Ms } = report.propagation;
    const shownState = state !== "running" ? state : ready ? "ready" : "not ready";
    return [
      name,
      shownState,
      String(report.streams),
      String(report.limit),
      p99Ms === null ? "-" : `${p99Ms} ms`,
      version,
    ];
  });
  await printRows(out, ["TYPHA", "STATE", "CONNECTIONS", "LIMIT", "PROPAGATION P99", "VERSION"], rows);
}

async function printProblems({ problems, omittedProblems }: FleetStatus, perKind: number, out: Output): Promise<void> {
  if (problems.length > 0) await out.write("\n");
  for (const group of Map.groupBy(problems, ({ severity, kind }) => `${severity} ${kind}`).values()) {
    const shown = group.slice(0, perKind);
    for (const [index, { severity, kind, subject, message, remedy }] of shown.entries()) {
      const label = out.style(severity === "error" ? "red" : "yellow", `${severity}:`);
      const text = `${kind}: ${message.includes(subject) ? "" : `${subject}: `}${message}`;
      await out.write(`${label} ${text.split("\n").map(printable).join("\n  ")}\n`);
      if (remedy !== shown[index + 1]?.remedy) await out.write(`  Remedy: ${printable(remedy)}\n`);
    }
    if (group.length > perKind) await out.write(`  ... and ${group.length - perKind} more (-o wide lists them)\n`);
  }
  if (omittedProblems > 0) await out.write(`Typha omitted ${omittedProblems} more problems.\n`);
}
