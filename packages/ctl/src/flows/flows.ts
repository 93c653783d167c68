import { existsSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { messageOf, printable } from "@bulrush/base";
import type { FlowRecord } from "@bulrush/dataplane";
import { type FlowsView, ROUTES } from "@bulrush/proto/admin";
import { DEFAULT_SOCKET, SOCKET_OPTION, streamFromAgent } from "../agent/agent-client.ts";
import { namesCluster } from "../cli/cluster-options.ts";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { selectedNamespace } from "../cluster/connection.ts";
import { inputError, usageError } from "../errors.ts";
import { ADMIN_OPTIONS, type AdminClient, anyTypha } from "../fleet/admin-client.ts";
import { withOutputFormat } from "../output/format.ts";
import { formatJson } from "../output/json.ts";
import { FILTER_OPTIONS, type FilteredFlow, flowFilter, hasOwnScope, isInNamespace } from "./flow-filter.ts";
import { formatClusterFlow, formatLocalFlow } from "./format-flow.ts";

const POLL_INTERVAL_MS = 1000;
/** Number of printed flows that are remembered, so that a failover to another Typha does not repeat them. */
const MAX_REMEMBERED = 20_000;
const FLOW_LOGS_DISABLED =
  "No connected agent has flow logs enabled. Set the Helm value agent.flowLogs=true, or flowLogsLocalReporter: Enabled in the default FelixConfiguration";

export const flows: Command = withOutputFormat({
  usage: [
    "flows [--follow] [-n NAMESPACE | -A] [FILTERS] [-o FORMAT]",
    "flows --socket PATH [--follow] [FILTERS] [-o FORMAT]",
  ],
  description: [
    "List the flows of the last hour that were denied or matched a Log rule on any node, with both workloads and the deciding tier, policy and rule. Requires the Helm value agent.flowLogs=true, which is the agent setting FlowLogsLocalReporter=Enabled.",
    "At most ten packets per second are sampled for each rule, and packets that differ only in their source port are counted as one flow. With --follow, a flow is printed again when its count grows.",
    "If a pod that a domain name rule selects has resolved the destination, its egress denial ends with the name and the reason why the name did not allow the flow.",
    "The default namespace does not apply with --node, or if a filter includes a namespace or an address.",
    "With --socket, or on a host with an agent when no option selects a cluster or node, the command lists the local agent's last 1,000 flows, in which only local endpoints have names.",
  ],
  options: [
    { name: "follow", short: "f", doc: "Stream new flows until interrupted." },
    ...FILTER_OPTIONS,
    SOCKET_OPTION,
    ...ADMIN_OPTIONS,
  ],
  formats: ["text", "json", "ndjson"],
  examples: [
    { description: "Watch denied connections in the whole cluster", command: "bulrushctl flows -A --follow" },
    {
      description: "List what was denied to the pods of a Deployment",
      command: "bulrushctl flows --to shop/web --port 80",
    },
    { description: "Print one JSON object per line", command: "bulrushctl flows -A --follow -o json" },
  ],
  canStream: true,
  async run(args, io, format) {
    if (args.positionals.length > 0)
      throw usageError(`flows takes no arguments: ${args.positionals.join(" ")}. Use --pod`);
    const selectsCluster = namesCluster(args) || args.has("admin") || args.has("node");
    if (args.has("socket") && (args.has("admin") || args.has("node")))
      throw usageError("--socket cannot be used with --admin or --node");
    const isLocal = args.has("socket") || (!selectsCluster && existsSync(DEFAULT_SOCKET));
    const isText = format === "text";
    const matches = flowFilter(args);
    const hasDefault = !isLocal && !hasOwnScope(args);
    const isScoped = !args.has("all-namespaces") && (args.has("namespace") || hasDefault);
    const selection = { isText, matches, namespace: isScoped ? await selectedNamespace(args, io) : undefined };
    await (isLocal ? printLocalFlows(args, io, selection) : printClusterFlows(args, io, selection));
    return 0;
  },
});

interface Selection {
  readonly isText: boolean;
  readonly matches: (flow: FilteredFlow) => boolean;
  readonly namespace: string | undefined;
}

async function printLocalFlows(
  args: Arguments,
  io: CommandIo,
  { isText, matches, namespace }: Selection,
): Promise<void> {
  const path = args.has("follow") ? "/api/v1/flows?follow=1" : "/api/v1/flows";
  for await (const line of streamFromAgent<FlowRecord | { readonly lost: number }>(args, path)) {
    if (!("lost" in line) && !(matches(toFilteredFlow(line)) && isInNamespace(toFilteredFlow(line), namespace)))
      continue;
    const text = "lost" in line ? `(${line.lost} packets were skipped)` : formatLocalFlow(line);
    await io.out.write(`${isText ? text : formatJson(line)}\n`);
    await io.out.flush();
  }
}

function toFilteredFlow(record: FlowRecord): FilteredFlow {
  const [name = null, namespace = null] = record.endpoint.split("/").reverse();
  const end = (address: string, isOwn: boolean) =>
    isOwn ? { address, namespace, name } : { address, namespace: null, name: null };
  return {
    ...record,
    source: end(record.source, record.direction === "egress"),
    destination: end(record.destination, record.direction === "ingress"),
    port: record.destinationPort ?? null,
  };
}

async function printClusterFlows(
  args: Arguments,
  io: CommandIo,
  { isText, matches, namespace }: Selection,
): Promise<void> {
  const follow = args.has("follow");
  const printed = new Map<string, number>();
  let previous: FlowsView | undefined;
  for await (const view of pollFlows(anyTypha(args, io), io)) {
    if (!follow && view.reportingAgents + view.flows.length + view.unreachable.length === 0)
      throw inputError(FLOW_LOGS_DISABLED);
    for (const warning of newWarnings(view, previous)) await notify(io, `warning: ${warning}`);
    const matching = view.flows.filter(matches);
    const selected = matching.filter((flow) => isInNamespace(flow, namespace));
    for (const flow of selected) {
      if (printed.get(flow.id) === flow.packets) continue;
      if (printed.size >= MAX_REMEMBERED) printed.clear();
      printed.set(flow.id, flow.packets);
      await io.out.write(`${isText ? formatClusterFlow(flow) : formatJson(flow)}\n`);
    }
    await io.out.flush();
    if (previous === undefined && selected.length === 0) {
      const scope = namespace === undefined ? "" : ` in namespace ${namespace}`;
      const others = matching.length === 0 ? "" : ` Use -A to list ${matching.length} in other namespaces.`;
      await notify(io, `${follow ? "Waiting for flows" : "No flows found"}${scope}.${others}`);
    }
    if (!follow) return;
    previous = view;
  }
}

/** Yields all flows, and then the changes once per second. Only a failure of the first request ends it. */
async function* pollFlows(admin: AdminClient, io: CommandIo): AsyncGenerator<FlowsView> {
  let view = await admin.get<FlowsView>(ROUTES.flows.url);
  yield view;
  for (let isFailing = false; ; ) {
    await setTimeout(POLL_INTERVAL_MS);
    try {
      view = await admin.get<FlowsView>(`${ROUTES.flows.url}?cursor=${encodeURIComponent(view.cursor)}`);
      isFailing = false;
      yield view;
    } catch (error) {
      if (!isFailing) await notify(io, `warning: Lost contact with Typha; retrying. ${messageOf(error)}`);
      isFailing = true;
    }
  }
}

function newWarnings(view: FlowsView, previous: FlowsView | undefined): string[] {
  const unreachable = view.unreachable.filter((name) => previous?.unreachable.includes(name) !== true);
  // The total jumps when a replica returns or leaves, which is not a new loss.
  const isComparable = previous === undefined || previous.unreachable.join() === view.unreachable.join();
  const lost = isComparable ? view.lostPackets - (previous?.lostPackets ?? 0) : 0;
  return [
    ...(unreachable.length > 0 ? [`Flows may be missing: no response from ${unreachable.join(", ")}`] : []),
    ...(view.reportingAgents + view.unreachable.length === 0 && previous?.reportingAgents !== 0
      ? [FLOW_LOGS_DISABLED]
      : []),
    ...(lost > 0 ? [`${lost} sampled packets were discarded because of limits`] : []),
  ];
}

async function notify(io: CommandIo, message: string): Promise<void> {
  await io.err.write(`${printable(message)}\n`);
  await io.err.flush();
}
