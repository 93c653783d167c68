import { messageOf, pluralize, printable } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import { isOutage, outageEffect } from "@bulrush/fleet";
import type { FleetProblem, FleetView } from "@bulrush/proto/admin";
import { SOCKET_OPTION } from "../agent/agent-client.ts";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo, Output } from "../cli/io.ts";
import { findInstallation, type Installation } from "../cluster/installation.ts";
import { usageError } from "../errors.ts";
import { timeoutMsOf, timeoutOption } from "../cli/option-values.ts";
import { probePolicy, readProbePods } from "../install/probe-policy.ts";
import { checkWebhook, probeWebhook } from "../install/probe-webhook.ts";
import { printValue, withOutputFormat } from "../output/format.ts";
import { formatSummary } from "../output/table.ts";
import { addressesLocalHost, addressesLocalTypha } from "../standalone/find-host.ts";
import { awaitHealthyHost, printHost } from "../standalone/observe-host.ts";
import { ADMIN_OPTIONS } from "./admin-client.ts";
import { clientOrder, printClients, printScope, readScope } from "./clients.ts";
import { printIsolation, readIsolation } from "./isolation.ts";
import { awaitHealthy } from "./observe-fleet.ts";
import { printProblems } from "./print-problems.ts";
import { printReplicas } from "./print-replicas.ts";
import {
  awaitManager,
  isEphemeralStorage,
  isManagerHealthy,
  type ManagerView,
  observeManager,
} from "./observe-manager.ts";

const FORMATS = ["text", "wide", "json", "yaml"] as const;
type Format = (typeof FORMATS)[number];
/** Keeps the default output on one screen. */
const MAX_SHOWN_PER_KIND = 3;
/** Namespaces in the isolation table. Only `-o wide` lists the rest. */
const MAX_SHOWN_NAMESPACES = 10;
/** How long `--wait` and `--probe` wait for a healthy fleet before they fail, unless `--timeout` is set. */
const DEFAULT_TIMEOUT_SECONDS = 120;
/** The probe pods start while the fleet is checked, and their image is the agent's, so they need no pull. */
const MAX_PROBE_MS = 60_000;
/** Allows for the Service's endpoints to follow a Typha that has just become ready. */
const MAX_WEBHOOK_PROBE_MS = 15_000;
const DAY_MS = 86_400_000;

export const status: Command = withOutputFormat({
  usage: [
    "status [-n NAMESPACE] [--clients [--sort-by COLUMN]] [--wait] [--timeout DURATION] [-o FORMAT]",
    "status [-n NAMESPACE] --scope NODE [-o FORMAT]",
  ],
  description: [
    "Show the Typhas with their connections and limits, the manager, missing or lagging agents, pods that are blocked or on which policy cannot be enforced, rejected objects, BGP sessions and certificate expiry, and the cluster's size, versions and features in use. Causes come first, with their effect on traffic and a remedy. -o wide also lists the problems that follow from them, every problem instead of the first few of each kind, and the warning that the manager has no volume.",
    `With a manager, also show how many workloads of each namespace are isolated for ingress and for egress, which means that policy denies by default. The default format lists the ${MAX_SHOWN_NAMESPACES} namespaces with the most open workloads.`,
    "If you may create NetworkPolicies in the release's namespace, also check with a dry run that the API server reaches Typha's webhook.",
    "Exits with 1 if any problem is an error, if no Typha responds, or if no agent is connected. Warnings do not affect the exit code. The starting agent of a node that joined in the last five minutes is a warning, unless you wait. The manager's problems are warnings, unless policy status or the restore of expired changes cannot run.",
    "On a standalone host, show the local agent's endpoints, failsafe ports and problems instead. A kubeconfig takes precedence, unless you set --socket or DATASTORE_TYPE=file. So does a Typha on the same host, unless you set --socket.",
  ],
  options: [
    ...ADMIN_OPTIONS,
    SOCKET_OPTION,
    {
      name: "clients",
      doc: "Also list the clients of all Typhas, with their sequence numbers, the age of the oldest change that each has not applied, the keys in its scope, and the bytes that it was sent since it connected. -o wide adds their programs and when they connected.",
    },
    {
      name: "sort-by",
      value: "COLUMN",
      doc: "Implies --clients. Sort them by node, lag, keys or bytes, in ascending order. Default: node.",
    },
    {
      name: "scope",
      value: "NODE",
      doc: "Show only the rules and settings that bring the most keys into the scope of this node.",
    },
    { name: "wait", doc: "Wait until the fleet is healthy." },
    timeoutOption("Implies --wait. Time to wait", DEFAULT_TIMEOUT_SECONDS),
    {
      name: "probe",
      doc: `Like --wait, but test the installation: require up-to-date agents, treat the problems of single objects as warnings, check that the webhook refuses an invalid policy, and wait up to ${MAX_PROBE_MS / 1000} more seconds to see one connection allowed and one denied. Needs the pods and policies that helm test creates.`,
    },
  ],
  formats: FORMATS,
  examples: [
    { description: "Check the cluster of the current kubeconfig", command: "bulrushctl status" },
    { description: "Find slow agents", command: "bulrushctl status --clients" },
    { description: "Find the nodes with the largest scopes", command: "bulrushctl status --clients --sort-by keys" },
    { description: "Find the rule that makes a node wide", command: "bulrushctl status --scope node-1" },
    {
      description: "List the problems of another cluster",
      command: "bulrushctl --context prod status -o json | jq .problems",
    },
  ],
  run: runStatus,
});

async function runStatus(args: Arguments, io: CommandIo, format: Format): Promise<number> {
  const isData = format === "json" || format === "yaml";
  const isInstallation = args.has("probe");
  const timeoutMs = timeoutMsOf(args, args.has("wait") || isInstallation ? DEFAULT_TIMEOUT_SECONDS : 0);
  const order = clientOrder(args);
  const listsClients = args.has("clients") || args.has("sort-by");
  if (!addressesLocalTypha(args) && (await addressesLocalHost(args, io)))
    return runHostStatus(args, io, format, timeoutMs);
  const node = args.all("scope").at(-1);
  if (node !== undefined) {
    const scope = await readScope(node, args, io);
    await (isData ? printValue(io.out, format, scope) : printScope(scope, io));
    return 0;
  }
  const startMs = performance.now();
  const { view, facts, installation, pods } = await awaitHealthy(args, io, timeoutMs, {
    scope: { isInstallation, toleratesJoining: timeoutMs === 0 },
  });
  const failures = isInstallation
    ? await probe(await findInstallation(args, io), view.healthy, timeoutMs, isData ? { ...io, out: io.err } : io)
    : [];
  // The probe has its own check, which fails the test.
  const webhookProblems = installation === undefined || isInstallation ? [] : await checkWebhook(installation, pods);
  const remainingMs = timeoutMs - (performance.now() - startMs);
  const manager = await awaitManager(installation, args, io, view.healthy ? remainingMs : 0);
  const healthy = view.healthy && failures.length === 0 && isManagerHealthy(manager);
  const problems = [...failures, ...view.problems, ...webhookProblems, ...manager.problems];
  const isolation = await readIsolation(manager.client);
  const fleet = { ...view, healthy, managers: manager.replicas, isolation: isolation.view, problems };
  const clients = facts.replicas
    .flatMap(({ name, value }) => value?.clients.map((client) => ({ ...client, typha: name })) ?? [])
    .toSorted(order);
  if (isData) await printValue(io.out, format, listsClients ? { ...fleet, clients } : fleet);
  else {
    const good = isInstallation ? "ready" : "healthy";
    const health = fleet.healthy ? io.out.style("green", good) : io.out.style("red", "unhealthy");
    const where = facts.cluster === undefined ? "" : ` (namespace ${facts.cluster.namespace})`;
    await io.out.write(`Bulrush is ${health}${where}\n`);
    const isDown = isOutage(fleet, facts.cluster?.readyTyphas);
    if (isDown)
      await io.out.write(`${io.out.style("red", `No Typha is ready. ${outageEffect(fleet.agents.connected)}.`)}\n`);
    const listed = listedProblems(problems, format);
    if (listed.length > 0) await io.out.write("\n");
    await printProblems(
      { ...fleet, problems: listed },
      { perKind: problemsPerKind(format), isDown, installation },
      io.out,
    );
    if (fleet.typhas.length > 0) await printTotals(fleet, pods.length, managerSummary(manager, format), io.out);
    if (fleet.typhas.length + pods.length > 0) await io.out.write("\n");
    await printReplicas(fleet, pods, format, io);
    if (fleet.typhas.length > 0 && manager.client !== undefined)
      await printIsolation(isolation, fleet, format === "wide" ? Infinity : MAX_SHOWN_NAMESPACES, io);
    if (listsClients && clients.length > 0) await printClients(clients, format, io);
  }
  return fleet.healthy ? 0 : 1;
}

function listedProblems(problems: readonly FleetProblem[], format: Format): readonly FleetProblem[] {
  return format === "wide" ? problems : problems.filter((problem) => !isEphemeralStorage(problem));
}

/** Only `-o wide` mentions a manager that nothing expects to run. */
function managerSummary({ isAbsent, summary }: ManagerView, format: Format): string | undefined {
  return isAbsent && format !== "wide" ? undefined : summary;
}

function problemsPerKind(format: Format): number {
  return format === "wide" ? Infinity : MAX_SHOWN_PER_KIND;
}

async function runHostStatus(args: Arguments, io: CommandIo, format: Format, timeoutMs: number): Promise<number> {
  const unsupported = ["clients", "sort-by", "scope", "probe"].find((name) => args.has(name));
  if (unsupported !== undefined) throw usageError(`--${unsupported} requires Typha, and this is a standalone host`);
  const view = await awaitHealthyHost(args, io, timeoutMs);
  const manager = await observeManager(undefined, args, io);
  const { healthy, host } = view;
  const problems = [...view.problems, ...manager.problems];
  if (format === "json" || format === "yaml")
    await printValue(io.out, format, { ...view, managers: manager.replicas, problems });
  else {
    const health = healthy ? io.out.style("green", "healthy") : io.out.style("red", "unhealthy");
    await io.out.write(`Bulrush is ${health} (standalone host${host ? ` ${printable(host.hostname)}` : ""})\n`);
    const listed = listedProblems(problems, format);
    if (listed.length > 0) await io.out.write("\n");
    await printProblems({ problems: listed, omittedProblems: 0 }, { perKind: problemsPerKind(format) }, io.out);
    if (host !== null) await printHost(host, managerSummary(manager, format), io.out);
  }
  return healthy ? 0 : 1;
}

/**
 * Observes enforcement in a healthy fleet. Otherwise reads only the probe pods, whose CNI errors can explain the
 * fault.
 *
 * @problem ProbeFailed A check of `helm test` failed. See docs/how-to/troubleshooting.md.
 */
async function probe(
  installation: Installation,
  isHealthy: boolean,
  timeoutMs: number,
  io: CommandIo,
): Promise<FleetProblem[]> {
  const waitMs = Math.min(timeoutMs, MAX_PROBE_MS);
  const messages = isHealthy
    ? [
        ...(await probeWebhook(installation, io, Math.min(waitMs, MAX_WEBHOOK_PROBE_MS))),
        ...(await probePolicy(installation, io, waitMs)),
      ]
    : await readProbePods(installation).then(
        ({ pending }) => pending,
        (error: unknown) => [messageOf(error)],
      );
  const remedy = `See ${docsLink("how-to/troubleshooting.md#helm-test-fails")}`;
  return messages.map((message) => ({ severity: "error", kind: "ProbeFailed", subject: "probe", message, remedy }));
}

async function printTotals(
  {
    typhas,
    managers,
    agents,
    pods,
    rejectedObjects,
    bgp,
    usage,
  }: FleetView & { readonly managers: ManagerView["replicas"] },
  typhaPods: number,
  manager: string | undefined,
  out: Output,
): Promise<void> {
  const { expected, connected, missing, lagging, unknown, unexpected = 0 } = agents;
  const counts = [
    expected ? `${connected - unexpected} of ${expected} connected` : `${connected} connected`,
    `${missing} missing, ${lagging} lagging`,
    ...(unknown ? [`${unknown} unknown`] : []),
    ...(expected && unexpected ? [`${unexpected} on other hosts`] : []),
  ];
  const certificates = [
    ...typhas.flatMap(({ report }) => report?.certificates ?? []),
    ...managers.flatMap(({ certificate }) => (certificate ? { ...certificate, role: "manager" } : [])),
  ];
  const [first] = certificates.toSorted((a, b) => Date.parse(a.notAfter) - Date.parse(b.notAfter));
  const days = Math.floor((Date.parse(first?.notAfter ?? "") - Date.now()) / DAY_MS);
  const expiry = `${first?.notAfter.slice(0, 10)} (${first?.role}, ${days < 0 ? "expired" : `in ${days} days`})`;
  const totals = {
    Typhas: `${typhas.filter(({ report }) => report?.status.ready).length} of ${Math.max(typhas.length, typhaPods)} ready`,
    ...(manager !== undefined && { Manager: manager }),
    Agents: counts.join(", "),
    Pods: `${pods.running} on connected nodes, ${pods.unprotected} on which policy cannot be enforced`,
    ...(bgp && {
      BGP: `${bgp.established} of ${pluralize(bgp.sessions, "session")} established, ${pluralize(bgp.nodes, "node")} reporting, ${bgp.missing} missing`,
    }),
    Objects: `${rejectedObjects} rejected`,
    Certificates: first === undefined ? "none; TLS is disabled" : `earliest expiry ${expiry}`,
    ...usageTotals(usage),
  };
  await out.write(`\n${formatSummary(totals, out)}`);
}

function usageTotals({ size, versions, features }: FleetView["usage"]): Record<string, string> {
  const counts = size && [
    pluralize(size.nodes, "node"),
    pluralize(size.pods, "pod"),
    pluralize(size.services, "Service"),
    `${size.policies} ${size.policies === 1 ? "policy" : "policies"}`,
  ];
  return {
    Cluster: counts?.join(", ") ?? "unknown",
    Versions: versions.map(({ program, version, count }) => `${program} ${version} (${count})`).join(", ") || "unknown",
    Features: size === null ? "unknown" : features.join(", ") || "none",
  };
}
