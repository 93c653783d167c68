import { type Comparison, compareStates } from "@bulrush/analysis/diff";
import { listStoredPolicies } from "@bulrush/datastore";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { wholeNumber } from "../cli/option-values.ts";
import { reportWarnings } from "../cli/report.ts";
import { comparisonMarkdown, replayMarkdown } from "../diff/markdown.ts";
import { comparisonText } from "../diff/print.ts";
import { enforceStaged } from "../diff/enforce-staged.ts";
import { readStates } from "../diff/read-states.ts";
import { replayExitCode, replayRecord, replayText } from "../diff/replay.ts";
import { applyChange } from "../diff/state-change.ts";
import { RECORD_OPTIONS } from "../flows/read-record.ts";
import { NAMESPACE_OPTION, NO_FILE } from "../input/manifests.ts";
import { type ClusterState, analysisInput } from "../input/cluster-state.ts";
import { EXCLUDE_OPTION } from "../input/repository.ts";
import { printValue, withOutputFormat } from "../output/format.ts";
import { withWriter } from "../store/with-writer.ts";

const FORMATS = ["text", "json", "yaml", "markdown"] as const;
const DEFAULT_MAX_FLOWS = 10_000_000;

export const diff: Command = withOutputFormat({
  usage: [
    "diff --against PATH | --live  [-f PATH]... [--delete PATH]... [-o FORMAT]",
    "diff --against PATH | --live  --prune -f PATH [-o FORMAT]",
    "diff --against PATH | --live  --enforce-staged [-f PATH]... [-o FORMAT]",
  ],
  description: [
    "Compare connection verdicts before and after a change, using the agents' calculation graph. The baseline is the --against manifests or, with --live, the configured datastore. The proposed state is the baseline with -f applied and --delete removed. With --prune, the proposed state contains only the -f manifests.",
    "Pods, host endpoints, addresses, protocols and ports are grouped into classes that no rule can distinguish. A result such as `shop/web (and 3 like it)` covers the whole class. For an added or removed workload, its allowed connections are the change. Services are compared through their backends. The output reports any limit that made the comparison incomplete.",
    "The input need not be the whole cluster. Every pod, host endpoint, network set and node that a selector could match is compared too, and is named in words, as in `any pod in a namespace with team=ops`. Cluster DNS is assumed, and a change that breaks it is called out. Policies that are not in the input are not considered.",
    "A workload such as a Deployment stands for its pods. If the baseline has running pods of a workload in -f, they take the labels, ports and service account of its pod template.",
    "With --enforce-staged, the proposed state enforces all staged policies, including those from -f. Each staged policy replaces the policy of the same name, or deletes it if stagedAction is Delete.",
    "With --live or --flows, the output also lists the recorded connections that the change breaks, with their counts and last-seen times. A connection is listed as unknown if its verdict depends on something that the record does not show. If --live cannot read the record, the output says so.",
    "Exit codes follow diff(1): 0 if no connection changes, 1 if any does, and 2 on error. The exit code is also 2 if no change was found but the comparison was incomplete, for example because an invalid manifest or a HelmRelease changed or the coverage of a namespace that the change affects is below --min-coverage, and if there is nothing to compare.",
  ],
  options: [
    { name: "against", value: "PATH", doc: "Manifests of the baseline." },
    { name: "live", doc: "Use the configured datastore as the baseline." },
    { name: "file", short: "f", value: "PATH", doc: "Manifests to apply." },
    { name: "delete", value: "PATH", doc: "Manifests of the resources to delete." },
    NAMESPACE_OPTION,
    EXCLUDE_OPTION,
    { name: "prune", doc: "Treat every resource that is not in -f as deleted." },
    { name: "enforce-staged", doc: "Enforce staged policies in the proposed state." },
    { name: "max-flows", value: "N", doc: `Maximum number of flows to evaluate. Default: ${DEFAULT_MAX_FLOWS}.` },
    {
      name: "recorded-only",
      doc: "Check only recorded connections. Exit with 1 if one breaks, and with 2 if that is unknown.",
    },
    ...RECORD_OPTIONS,
  ],
  formats: FORMATS,
  examples: [
    { description: "Preview a rollout", command: "bulrushctl diff --live -f new-policies.yaml" },
    { description: "Preview the deletion of a policy", command: "bulrushctl diff --live --delete old-policy.yaml" },
    { description: "Preview enforcing the staged policies", command: "bulrushctl diff --live --enforce-staged" },
    {
      description: "Check a change against saved traffic",
      command: "bulrushctl diff --against main/cluster --prune -f cluster --flows flows.json",
    },
    { description: "Compare two branches in CI", command: "bulrushctl diff --against main/cluster --prune -f cluster" },
    {
      description: "Write a pull-request comment",
      command: "bulrushctl diff --against main/cluster --prune -f cluster -o markdown > comment.md",
    },
  ],
  failureCode: 2,
  run: runDiff,
});

async function runDiff(args: Arguments, io: CommandIo, format: (typeof FORMATS)[number]): Promise<number> {
  const maxFlows = wholeNumber(args, "max-flows", 1, DEFAULT_MAX_FLOWS);
  const { before, after: applied, incomplete: omitted, unevaluated } = await readStates(args, io);
  const after = args.has("enforce-staged") ? await withStagedEnforced(applied, args, io) : applied;
  const replay = await replayRecord(before, after, args, io);
  const unread = [...omitted, ...(replay && "incomplete" in replay ? replay.incomplete : [])];
  if (replay && args.has("recorded-only")) {
    if (format === "text") await io.out.write(replayText(replay, io.out));
    else if (format === "markdown") await io.out.write(replayMarkdown(replay, unread));
    else await printValue(io.out, format, { incomplete: unread, replay });
    await reportWarnings(
      unread.map((reason) => `The comparison is incomplete: ${reason}`),
      io,
    );
    return replayExitCode(replay) || (unread.length > 0 ? 2 : 0);
  }
  const result = compareStates(
    { ...analysisInput(before), hasAllNodes: args.has("live") },
    analysisInput(after),
    maxFlows,
  );
  const incomplete = [...unread, ...result.incomplete];
  const comparison: Comparison = { ...result, incomplete };
  if (format === "text")
    await io.out.write(comparisonText(comparison, io.out) + (replay ? `\n${replayText(replay, io.out)}` : ""));
  else if (format === "markdown") await io.out.write(comparisonMarkdown(comparison, unevaluated, replay));
  else await printValue(io.out, format, { ...comparison, ...(replay && { replay }) });
  const { broken = [], unknown = [] } = replay && "broken" in replay ? replay : {};
  if (comparison.changes.length + broken.length > 0) return 1;
  return comparison.incomplete.length + unknown.length > 0 ? 2 : 0;
}

/**
 * Returns the cluster state with staged policies enforced. With --live, the state lacks the original policy resources,
 * so this function lists the staged policies from the datastore.
 */
async function withStagedEnforced(cluster: ClusterState, args: Arguments, io: CommandIo): Promise<ClusterState> {
  const isLive = args.has("live") && !args.has("prune");
  const stored = isLive
    ? await withWriter(io, (writer, signal) => listStoredPolicies(writer, signal, (kind) => kind.startsWith("Staged")))
    : [];
  const staged = [...stored.map(({ resource, source = NO_FILE }) => ({ resource, source })), ...cluster.resources];
  const change = enforceStaged(staged);
  return { ...cluster, updates: applyChange(cluster.updates, change) };
}
