import { messageOf } from "@bulrush/base";
import { type Flow, type FlowText, parseFlow } from "@bulrush/verdict";
import { isObject } from "@bulrush/model";
import { SOCKET_OPTION } from "../agent/agent-client.ts";
import { explainByAgent } from "../agent/explain-by-agent.ts";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { selectedNamespace } from "../cluster/connection.ts";
import { inputError, usageError } from "../errors.ts";
import { ADMIN_OPTIONS } from "../fleet/admin-client.ts";
import { type BlockedPods, readBlockedPods } from "../flow/blocked-pods.ts";
import { type StateExplainer, explainerFor } from "../flow/explain-input.ts";
import { policyReader, type SourcedVerdict, withSources } from "../flow/find-source.ts";
import { withIdleWorkloads } from "../flow/idle-workloads.ts";
import { namespaceOfEnds } from "../flow/kubectl-names.ts";
import { whyUnresolvable } from "../flow/name-resolution.ts";
import { verdictRecord, verdictText } from "../flow/print-verdict.ts";
import { namedNamespaces, unreadEndProblem, withUnread } from "../flow/unread-ends.ts";
import { readLines } from "../input/lines.ts";
import { type EvaluatedState, readClusterState, STATE_OPTIONS } from "../input/cluster-state.ts";
import { outputFormat, outputOption, printItems, printValue } from "../output/format.ts";
import { addressesLocalHost } from "../standalone/find-host.ts";

const FORMATS = ["text", "json", "ndjson", "yaml"] as const;

export const explain: Command = {
  usage: [
    "explain -f PATH | --live  --from POD|IP --to POD|IP --protocol PROTO --port PORT [-o FORMAT]",
    "explain -f PATH | --live  --flows FILE [-o FORMAT]",
    "explain --agent [--socket PATH]  --from POD|IP --to POD|IP --protocol PROTO --port PORT [-o FORMAT]",
  ],
  description: [
    "Evaluate the first packet of a connection with the agents' calculation graph, and show the deciding policy and rule for the source (egress) and the destination (ingress). A connection is allowed if every side that is a known pod or host allows it. For a pod that Kubernetes NetworkPolicies isolate, the output says why each rule does not match and which rule is missing. A rule is named by its position in the manifest: ingress[0] is the first ingress rule.",
    "The output shows the file, line and field that define the deciding rule (see also `rules`), the verdict without that rule, and the verdict with staged policies enforced. Host endpoints on the path are evaluated in kernel order: doNotTrack, preDNAT, then normal policy for the host's own traffic or applyOnForward for forwarded traffic. Failsafe ports take precedence.",
    'Specify a pod as namespace/name, and a workload such as a Deployment as namespace/workload. As in kubectl, -n sets the namespace of NAME, pod/NAME, deploy/NAME and svc/NAME. With --flows, each line of the file (or - for standard input) is a flow, {"from","to","protocol","port"}, and results are printed in the same order. A flow that cannot be evaluated yields {"error"}. A flow to a Service yields its "backends" and a combined verdict: allow, deny or mixed.',
    'If the destination is a name or a Service, and policy denies the source\'s queries to cluster DNS, the output has a warning, or "unresolvable" in JSON.',
    "With --steps or -o json, the output includes every evaluation step, the selector terms that did not match, and the policies that do not apply to the endpoint.",
    "With --agent, the local agent evaluates the flow against the policy that it has received, and notes if that policy may not be in the kernel yet. Compare with --live to find updates that have not reached the node. Only local pods can be named; specify a remote peer by address. An agent that reads from Typha knows only the peers that its rules select, and may not recognize the address of a Service; use --live for those. Protection problems that affect the flow are shown with their remedies. If the node cannot enforce policy on the flow, the verdict is unprotected.",
    'With --live or --agent, the output gives the reason if an agent blocks either pod regardless of policy. In JSON, "blocked" lists those pods and "verdict" remains the verdict of policy. --live asks Typha, as `status` does, and warns if it cannot. With a file or etcd datastore, it asks only if --admin is set.',
    'If you may not read the whole cluster, --live evaluates the policies of your namespaces, and names what it ignores ("unread" in JSON). The verdict for any other end is unknown.',
    "Invalid resources are reported on standard error and are either ignored or replaced by a fail-closed fallback. Whatever the verdict, the exit code is 0, unless a manifest is invalid or a flow cannot be evaluated: it is then 1.",
  ],
  options: [
    ...STATE_OPTIONS,
    {
      name: "agent",
      doc: "Query the local agent instead of manifests or the datastore. This is the default on a standalone host.",
    },
    SOCKET_OPTION,
    {
      name: "from",
      value: "POD|IP",
      doc: "Source: namespace/pod, an address, node:NAME or hostendpoint:NODE/NAME.",
    },
    {
      name: "to",
      value: "POD|IP",
      doc: "Destination: any form accepted by --from, a domain name, or a Service by service:NAMESPACE/NAME, DNS name, address or node port.",
    },
    {
      name: "protocol",
      value: "PROTO",
      doc: "tcp, udp, sctp, icmp, icmpv6, udplite (case-insensitive), or a protocol number. Default: tcp.",
    },
    { name: "port", short: "p", value: "PORT", doc: "Destination port, or the name of a port of the pod or Service." },
    { name: "source-port", value: "PORT", doc: "Source port, for rules that match on it." },
    { name: "icmp-type", value: "TYPE", doc: "ICMP type, for icmp and icmpv6." },
    { name: "icmp-code", value: "CODE", doc: "ICMP code, for icmp and icmpv6." },
    {
      name: "ip-version",
      value: "4|6",
      doc: "IP version to use between dual-stack pods. Default: 4 if both have an IPv4 address.",
    },
    { name: "flows", value: "FILE", doc: "Evaluate the flows in FILE, one JSON object per line." },
    { name: "steps", doc: "Show every evaluation step. Implied by -o json." },
    ...ADMIN_OPTIONS,
    outputOption(FORMATS, "text, ndjson with --flows"),
  ],
  examples: [
    {
      description: "Check a connection to a Service in the live cluster",
      command: "bulrushctl explain --live --from shop/web --to service:shop/db --port 5432",
    },
    {
      description: "Check a connection between two pods in manifests",
      command: "bulrushctl explain -f cluster/ --from shop/web --to shop/db --protocol TCP --port 5432",
    },
    {
      description: "Name the ends and the port as kubectl does",
      command: "bulrushctl explain --live -n shop --from deploy/web --to svc/db --port postgres",
    },
    {
      description: "Show every evaluation step for an external client",
      command: "bulrushctl explain -f cluster/ --from 203.0.113.7 --to shop/web --port 80 --steps",
    },
    {
      description: "Check the policy that this node has received (run as root on the node)",
      command: "bulrushctl explain --agent --from 10.65.1.10 --to shop/db --port 5432",
    },
    {
      description: "Check a list of flows",
      command: `echo '{"from":"shop/web","to":"shop/db","protocol":"TCP","port":5432}' | bulrushctl explain -f cluster/ --flows -`,
    },
  ],
  nodeArguments: ["--agent"],
  canStream: true,
  run: runExplain,
};

const SINGLE_FLOW_OPTIONS = ["from", "to", "protocol", "port", "source-port", "icmp-type", "icmp-code"];

async function runExplain(args: Arguments, io: CommandIo): Promise<number> {
  const flows = args.get("flows");
  if (flows === undefined) return explainSingleFlow(args, io);
  const extra = SINGLE_FLOW_OPTIONS.find((name) => args.has(name));
  if (extra !== undefined) throw usageError(`--${extra} cannot be used with --flows: set it in each input line`);
  if (args.all("file").includes("-") && flows === "-")
    throw usageError("-f - and --flows - cannot both read standard input");
  const format = outputFormat(args, FORMATS, "ndjson");
  if (format === "text") throw usageError("--flows requires -o json, ndjson or yaml");
  const explainer = explainerFor(await readState([], args, io), await namespaceOfEnds(args, io));
  const withSteps = args.has("steps") || format === "json";
  const blocked = await readBlockedPods(explainer, args, io);
  const evaluate = (text: FlowText): Record<string, unknown> => {
    const result = explainFlow(text, explainer, blocked, withSteps);
    return "problem" in result ? { error: result.problem } : recordOf(result, withSteps);
  };
  await printItems(io.out, format, explainFlowFile(flows, args.get("ip-version"), evaluate, io));
  return 0;
}

async function explainSingleFlow(args: Arguments, io: CommandIo): Promise<number> {
  const format = outputFormat(args, FORMATS, "text");
  const text: FlowText = {
    from: args.required("from"),
    to: args.required("to"),
    protocol: args.get("protocol") ?? "tcp",
    port: args.get("port"),
    sourcePort: args.get("source-port"),
    icmpType: args.get("icmp-type"),
    icmpCode: args.get("icmp-code"),
    ipVersion: args.get("ip-version"),
  };
  const withSteps = args.has("steps") || format === "json";
  const hasSource = args.has("file") || args.has("live");
  if (args.has("agent") || (!hasSource && (await addressesLocalHost(args, io)))) {
    const verdict = await explainByAgent(args, text);
    if (format !== "text") await printValue(io.out, format, verdictRecord(verdict, withSteps));
    else await io.out.write(verdictText(text, verdict, io.out, withSteps));
    return 0;
  }
  const cluster = await readState(namedNamespaces(text), args, io);
  const namespace = await namespaceOfEnds(args, io);
  const explainer = explainerFor(cluster, namespace);
  const blocked = await readBlockedPods(explainer, args, io);
  let result = explainFlow(text, explainer, blocked, true);
  if ("problem" in result && args.has("live")) {
    const extended = await withIdleWorkloads(cluster, explainer, text, namespace, io);
    if (extended) result = explainFlow(text, explainerFor(extended, namespace), blocked, true);
  }
  if ("problem" in result) throw inputError(result.problem);
  const { service, paths } = result;
  const read = policyReader(cluster, args, io);
  for (const path of paths) path.verdict = await withSources(path.verdict, read);
  if (format !== "text") {
    await printValue(io.out, format, recordOf(result, withSteps));
    return 0;
  }
  const allowed = paths.filter(({ verdict }) => verdict.verdict === "allow").length;
  if (allowed > 0 && allowed < paths.length) {
    const summary = `Service ${service} has ${paths.length} paths to its backends, and policy allows ${allowed}`;
    await io.out.write(`${io.out.style("yellow", "mixed")}  ${summary}\n\n`);
  }
  await io.out.write(paths.map(({ flow, verdict }) => verdictText(flow, verdict, io.out, withSteps)).join("\n"));
  return 0;
}

/** A user who may not read the whole cluster gets the `named` namespaces and the selected one. */
async function readState(named: readonly string[], args: Arguments, io: CommandIo): Promise<EvaluatedState> {
  return readClusterState(args, io, args.has("live") ? [await selectedNamespace(args, io), ...named] : []);
}

/** Yields one result per line of a flows file, in order, holding only the current line in memory. */
async function* explainFlowFile(
  path: string,
  ipVersion: string | undefined,
  evaluate: (text: FlowText) => Record<string, unknown>,
  io: CommandIo,
): AsyncGenerator<Record<string, unknown>> {
  let count = 0;
  let failed = 0;
  for await (const { number, text } of readLines(path, io)) {
    const line = parseFlowLine(text);
    const result =
      typeof line === "string"
        ? { error: `Line ${number}: ${line}` }
        : { ...line, ...evaluate({ ...(ipVersion !== undefined && { ipVersion }), ...line }) };
    count++;
    if ("error" in result) failed++;
    yield result;
  }
  if (count === 0) throw inputError(`Nothing to check: "${path}" contains no flows`);
  if (failed > 0) io.failAtExit(`${failed} of ${count} flows could not be evaluated`);
}

/** The verdict of a flow: one path, or for a Service, one for each way to a backend. */
interface Explained {
  readonly service: string | undefined;
  readonly paths: readonly { readonly flow: FlowText & Flow; verdict: SourcedVerdict }[];
}

function explainFlow(
  text: FlowText,
  explainer: StateExplainer,
  blocked: BlockedPods,
  full: boolean,
): Explained | { readonly problem: string } {
  const problem = unreadEndProblem(text, explainer.unread);
  if (problem !== undefined) return { problem };
  const targets = explainer.targets(text);
  if ("problem" in targets) return targets;
  const paths = [];
  for (const target of targets.flows) {
    const parsed = parseFlow(target, explainer.ends);
    if ("problem" in parsed) return { problem: blocked.annotateError(parsed.problem, target) };
    const flow = { ...parsed.flow, from: target.from, to: target.to };
    const verdict = withUnread(explainer.explain(flow, full), flow, explainer.unread);
    const notes = targets.note === undefined ? {} : { notes: [...(verdict.notes ?? []), targets.note] };
    paths.push({ flow, verdict: blocked.annotate({ ...verdict, ...notes }, flow) });
  }
  // All paths start with the same lookup.
  const [first] = paths;
  const unresolvable = first && whyUnresolvable(first.flow, text.to, targets.service, explainer);
  if (first && unresolvable) first.verdict = { ...first.verdict, unresolvable };
  return { service: targets.service, paths };
}

/** Returns the JSON output. For a Service, `egress` and `ingress` are those of a denied backend, if there is one. */
function recordOf({ service, paths }: Explained, withSteps: boolean): Record<string, unknown> {
  const records = paths.map(({ verdict }) => verdictRecord(verdict, withSteps));
  if (service === undefined) return records[0] ?? {};
  const { verdict, egress, ingress } = records.find((record) => record["verdict"] === "deny") ?? records[0] ?? {};
  const isMixed = records.some((record) => record["verdict"] !== verdict);
  const backends = paths.map(({ flow: { to, port } }, i) => ({ to, port, ...records[i] }));
  const unresolvable = paths[0]?.verdict.unresolvable;
  return {
    service,
    verdict: isMixed ? "mixed" : verdict,
    ...(unresolvable && { unresolvable }),
    egress,
    ingress,
    backends,
  };
}

/** Parses a JSON flow or returns an error message. Unknown fields are dropped because the result echoes the flow. */
function parseFlowLine(text: string): FlowText | string {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    return `not JSON: ${messageOf(error)}`;
  }
  if (!isObject(value)) return "not a JSON object";
  const { from, to, protocol, port, sourcePort, icmpType, icmpCode, ipVersion } = value;
  const line = { from, to, protocol, port, sourcePort, icmpType, icmpCode, ipVersion };
  return Object.fromEntries(Object.entries(line).filter(([, field]) => field !== undefined)) as unknown as FlowText;
}
