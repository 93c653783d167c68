import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { type Comparison, compareStates } from "@bulrush/analysis/diff";
import { maxOf, pushAll, systemClock } from "@bulrush/base";
import { listStoredPolicies } from "@bulrush/datastore";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { wholeNumber } from "../cli/option-values.ts";
import { withProgress } from "../cli/progress.ts";
import { reportWarnings } from "../cli/report.ts";
import { comparisonMarkdown, replayMarkdown } from "../diff/markdown.ts";
import { comparisonText } from "../diff/print.ts";
import { enforceStaged } from "../diff/enforce-staged.ts";
import { readInputs } from "../diff/read-change.ts";
import { type Replay, replayExitCode, replayRecord, replayText } from "../diff/replay.ts";
import { applyChange, deletedNamespaces } from "../diff/state-change.ts";
import { RECORD_OPTIONS } from "../flows/read-record.ts";
import { NAMESPACE_OPTION, NO_FILE } from "../input/manifests.ts";
import { type ClusterState, analysisInput } from "../input/cluster-state.ts";
import { EXCLUDE_OPTION } from "../input/repository.ts";
import { printValue, withOutputFormat } from "../output/format.ts";
import { withWriter } from "../store/with-writer.ts";

const FORMATS = ["text", "json", "yaml", "markdown"] as const;
const DEFAULT_MAX_FLOWS = 10_000_000;
const MAX_DEPLOYMENTS = 100;

export const diff: Command = withOutputFormat({
  usage: [
    "diff --against PATH | --live  [-f PATH]... [--delete PATH]... [-o FORMAT]",
    "diff --against PATH | --live  --prune -f PATH [--strict] [-o FORMAT]",
    "diff --against DIR --prune -f DIR --render COMMAND [--render-each GLOB]",
    "diff --against PATH | --live  --enforce-staged [-f PATH]... [-o FORMAT]",
  ],
  description: [
    "Compare connection verdicts before and after a change, using the agents' calculation graph. The baseline is the --against manifests or, with --live, the configured datastore. The proposed state is the baseline with -f applied and --delete removed. With --prune, the proposed state contains only the -f manifests.",
    "Pods, host endpoints, addresses, protocols and ports are grouped into classes that no rule can distinguish. A result such as `shop/web (and 3 like it)` covers the whole class. For an added or removed workload, its allowed connections are the change. Flows to a changed Service follow its selector, target ports, type and traffic policies. The output reports any limit that made the comparison incomplete.",
    "The input need not be the whole cluster. Every pod, host endpoint, network set and node that a selector could match is compared too, and is named in words, as in `any pod in a namespace with team=ops`. Cluster DNS is assumed, and a change that breaks it is called out. Policies that are not in the input are not considered.",
    "A workload such as a Deployment stands for its pods. If the baseline has running pods of a workload in -f, they take the labels, ports and service account of its pod template.",
    "With --against and --prune, only the files, kustomizations and charts that a changed file reaches are rendered, unless they differ in a field that matters. Overlays that define the same objects are compared separately. What the change touches but Bulrush cannot render, such as the version of a remote chart, is listed as not rendered, unless a policy depends on it.",
    "With --enforce-staged, the proposed state enforces all staged policies, including those from -f. Each staged policy replaces the policy of the same name, or deletes it if stagedAction is Delete.",
    "With --live or --flows, the output also lists the recorded connections that the change breaks, with their counts and last-seen times. A connection is listed as unknown if its verdict depends on something that the record does not show. If --live cannot read the record, the output says so.",
    "Exit codes follow diff(1): 0 if no connection changes, 1 if any does, and 2 on error. The exit code is also 2 if no change was found but the comparison was incomplete, for example because a changed policy could not be evaluated, a part no longer renders, or the coverage of a namespace that the change affects is below --min-coverage, and if there is nothing to compare.",
  ],
  options: [
    { name: "against", value: "PATH", doc: "Manifests of the baseline." },
    { name: "live", doc: "Use the configured datastore as the baseline." },
    { name: "file", short: "f", value: "PATH", doc: "Manifests to apply." },
    { name: "delete", value: "PATH", doc: "Manifests of the resources to delete." },
    NAMESPACE_OPTION,
    EXCLUDE_OPTION,
    { name: "prune", doc: "Treat every resource that is not in -f as deleted." },
    { name: "strict", doc: "Treat whatever the change touches and is not rendered as incomplete." },
    {
      name: "render",
      value: "COMMAND",
      doc: "A shell command that prints the manifests. It runs in the --against and -f directories, without credentials. $BULRUSH_CHANGED_FILES names a list of the files that differ.",
    },
    { name: "render-each", value: "GLOB", doc: "Run --render once for each path that matches, with the path as $1." },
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
  // Most runs end within two seconds, of which V8's compiler and collector threads would waste a quarter. The loops of
  // a long comparison are still optimized.
  setFlagsFromString("--invocation-count-for-turbofan=50000");
  setFlagsFromString("--no-parallel-scavenge");
  let progress = "Reading the manifests";
  const work = evaluate(args, io, (text) => (progress = text));
  // A CI job has no terminal. Reading a datastore reports its own progress.
  const result = await withProgress(io.err, systemClock({ keepAlive: false }), () => progress, work, !args.has("live"));
  const { comparison, notRendered, unevaluated, replay } = result;
  const { incomplete } = comparison;
  if (replay && args.has("recorded-only")) {
    if (format === "text") await io.out.write(replayText(replay, io.out));
    else if (format === "markdown") await io.out.write(replayMarkdown(replay, incomplete));
    else await printValue(io.out, format, { incomplete, notRendered, replay });
    await reportWarnings(
      [...incomplete.map((reason) => `The comparison is incomplete: ${reason}`), ...notRendered],
      io,
    );
    return replayExitCode(replay) || (incomplete.length > 0 ? 2 : 0);
  }
  if (format === "text")
    await io.out.write(
      comparisonText(comparison, io.out, notRendered) + (replay ? `\n${replayText(replay, io.out)}` : ""),
    );
  else if (format === "markdown") await io.out.write(comparisonMarkdown(comparison, unevaluated, replay, notRendered));
  else await printValue(io.out, format, { ...comparison, notRendered, ...(replay && { replay }) });
  const { broken = [], unknown = [] } = replay && "broken" in replay ? replay : {};
  if (comparison.changes.length + broken.length > 0) return 1;
  return comparison.incomplete.length + unknown.length > 0 ? 2 : 0;
}

/** Compares each deployment that the change affects, and replays the recorded connections in the first. */
async function evaluate(args: Arguments, io: CommandIo, onProgress: (text: string) => void) {
  const maxFlows = wholeNumber(args, "max-flows", 1, DEFAULT_MAX_FLOWS);
  const change = await readInputs(args, io, onProgress);
  const [incomplete, notRendered] = [[...change.incomplete], [...change.notRendered]];
  const results: (Comparison & { readonly name: string })[] = [];
  const isChanged = (): boolean => results.some(({ changes }) => changes.length > 0);
  let replay: Replay | undefined;
  let count = 0;
  for (const deployment of change.deployments) {
    if (deployment.isOptional && isChanged()) continue;
    if (++count > MAX_DEPLOYMENTS) {
      incomplete.push(
        `only ${MAX_DEPLOYMENTS} combinations of overlays were compared: pass the directory of one cluster`,
      );
      break;
    }
    onProgress(`Comparing ${deployment.name || "the states"}`);
    const { before, after: applied, incomplete: omitted } = await deployment.read();
    const after = args.has("enforce-staged") ? await withStagedEnforced(applied, args, io) : applied;
    if (count === 1) replay = await replayRecord(before, after, args, io);
    else if (replay)
      incomplete.push(
        "recorded connections were checked in only one of several deployments: pass the directory of one cluster",
      );
    pushAll(incomplete, [...omitted, ...(replay && "incomplete" in replay ? replay.incomplete : [])]);
    if (replay && args.has("recorded-only")) continue;
    // The comparison does not yield, so progress is printed before it.
    await setImmediate();
    const baseline = { ...analysisInput(before), hasAllNodes: args.has("live") };
    const proposed = { ...analysisInput(after), deletedNamespaces: deletedNamespaces(before, after) };
    results.push({ ...compareStates(baseline, proposed, maxFlows), name: deployment.name });
  }
  if (change.unseen && count > 0)
    (change.unseen.changesPolicy && !isChanged() ? incomplete : notRendered).push(change.unseen.message);
  if (args.has("strict")) pushAll(incomplete, notRendered.splice(0));
  const all = (field: "incomplete" | "added" | "removed" | "losesDns"): string[] => [
    ...new Set(results.flatMap((it) => it[field])),
  ];
  const found = results.flatMap(({ changes, name }) => changes.map((flow) => ({ flow, name })));
  const isSeparate = results.some(({ name }) => name !== results[0]?.name);
  const comparison: Comparison = {
    changes: [...Map.groupBy(found, ({ flow }) => JSON.stringify(flow)).values()].flatMap((same) => {
      const deployments = [...new Set(same.map(({ name }) => name))];
      return same.slice(0, 1).map(({ flow }) => (isSeparate ? { ...flow, deployments } : flow));
    }),
    evaluatedFlows: results.reduce((sum, it) => sum + it.evaluatedFlows, 0),
    incomplete: [...new Set([...incomplete, ...all("incomplete")])],
    endpointClasses: maxOf([0, ...results.map((it) => it.endpointClasses)]),
    trafficClasses: maxOf([0, ...results.map((it) => it.trafficClasses)]),
    members: Object.fromEntries(results.flatMap(({ members }) => Object.entries(members))),
    added: all("added"),
    removed: all("removed"),
    losesDns: all("losesDns"),
  };
  return { comparison, notRendered, unevaluated: [...new Set(change.unevaluated)], replay };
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
  return applyChange(cluster, change, isLive, io);
}
