import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { type Comparison, compareStates } from "@bulrush/analysis/diff";
import { formatList, pushAll, systemClock } from "@bulrush/base";
import type { ScopeForecast } from "@bulrush/calc";
import { listStoredPolicies } from "@bulrush/datastore";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { wholeNumber } from "../cli/option-values.ts";
import { withProgress } from "../cli/progress.ts";
import { reportWarnings } from "../cli/report.ts";
import { comparisonMarkdown, formatNames, replayMarkdown } from "../diff/markdown.ts";
import { type DeploymentResult, mergeResults } from "../diff/merge.ts";
import { comparisonText } from "../diff/print.ts";
import { enforceStaged } from "../diff/enforce-staged.ts";
import { fanOutText, forecastFanOut } from "../diff/fan-out.ts";
import { type Change, readInputs } from "../diff/read-change.ts";
import { type Replay, replayExitCode, replayRecord, replayText } from "../diff/replay.ts";
import { applyChange, deletedNamespaces } from "../diff/state-change.ts";
import { RECORD_OPTIONS } from "../flows/read-record.ts";
import { NAMESPACE_OPTION, NO_FILE } from "../input/manifests.ts";
import { type EvaluatedState, analysisInput } from "../input/cluster-state.ts";
import { EXCLUDE_OPTION } from "../input/repository.ts";
import { printValue, withOutputFormat } from "../output/format.ts";
import { withWriter } from "../store/with-writer.ts";

const FORMATS = ["text", "json", "yaml", "markdown"] as const;
/** Flows evaluated per deployment unless `--max-flows` is set. With more, the result is incomplete. */
const DEFAULT_MAX_FLOWS = 10_000_000;
/** Distinct combinations of overlays that are compared. With more, the result is incomplete. */
const MAX_DEPLOYMENTS = 100;

export const diff: Command = withOutputFormat({
  usage: [
    "diff --against PATH | --live  [-f PATH]... [--delete PATH]... [-o FORMAT]",
    "diff --against PATH | --live  --prune -f PATH [--roots FILE] [--strict] [-o FORMAT]",
    "diff --against DIR --prune -f DIR --render COMMAND [--render-each GLOB]",
    "diff --against PATH | --live  --enforce-staged [-f PATH]... [-o FORMAT]",
  ],
  description: [
    "Compare connection verdicts before and after a change, using the agents' calculation graph. The baseline is the --against manifests or, with --live, the configured datastore. The proposed state is the baseline with -f applied and --delete removed. With --prune, the proposed state contains only the -f manifests.",
    "Pods, host endpoints, addresses, protocols and ports are grouped into classes that no rule can distinguish. A result such as `shop/web (and 3 like it)` covers the whole class. For an added or removed workload, its allowed connections are the change. Flows to a changed Service follow its selector, target ports, type and traffic policies. The output reports any limit that made the comparison incomplete.",
    "The input need not be the whole cluster. Every pod, host endpoint, network set and node that a selector could match is compared too, and is named in words, as in `any pod in a namespace with team=ops`. Cluster DNS is assumed, and a change that breaks it is called out. Policies that are not in the input are not considered.",
    "A workload such as a Deployment stands for its pods. If the baseline has running pods of a workload in -f, they take the labels, ports and service account of its pod template.",
    "With --against and --prune, only the files, kustomizations and charts that a changed file reaches are rendered, unless they differ in a field that matters. They are discovered, unless --roots or the baseline's .bulrush-roots.yaml declares them. Overlays that define the same objects are compared separately. What the change touches but Bulrush cannot render, such as the version of a remote chart, is listed as not rendered, unless a policy depends on it.",
    "With --enforce-staged, the proposed state enforces all staged policies, including those from -f. Each staged policy replaces the policy of the same name, or deletes it if stagedAction is Delete.",
    "With --live or --flows, the output also lists the recorded connections that the change breaks, with their counts and last-seen times. A connection is listed as unknown if its verdict depends on something that the record does not show. If --live cannot read the record, the output says so.",
    "With --live, the output also says how many nodes the change reaches, and by how many keys the most affected node's scope grows, if that is at least 100 keys and 10%. JSON and YAML always have both, in fanOut. There is no forecast with --recorded-only, or if you may not read the whole cluster. It never affects the exit code.",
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
    {
      name: "roots",
      value: "FILE",
      doc: "Declares what is deployed, and with which Helm values. Default: .bulrush-roots.yaml in the --against directory.",
    },
    { name: "strict", doc: "Treat whatever is listed as not rendered as incomplete." },
    {
      name: "render",
      value: "COMMAND",
      doc: "A shell command that prints the manifests. It runs in the --against and -f directories, without credentials. $BULRUSH_CHANGED_FILES names a list of the files that differ.",
    },
    { name: "render-each", value: "GLOB", doc: "Run --render once for each path that matches, with the path as $1." },
    { name: "enforce-staged", doc: "Enforce staged policies in the proposed state." },
    {
      name: "max-flows",
      value: "N",
      doc: `Maximum number of flows to evaluate. It also limits the tests of rules and labels to 100 times as many. Default: ${DEFAULT_MAX_FLOWS}.`,
    },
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
  const { comparison, notRendered, unevaluated, replay, fanOut } = result;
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
      comparisonText(comparison, io.out, notRendered) +
        (replay ? `\n${replayText(replay, io.out)}` : "") +
        fanOutText(fanOut),
    );
  else if (format === "markdown")
    await io.out.write(
      comparisonMarkdown(comparison, unevaluated, replay, notRendered) +
        fanOutText(fanOut, (node) => formatNames([node])),
    );
  else
    await printValue(io.out, format, {
      ...comparison,
      notRendered,
      ...(replay && { replay }),
      ...(fanOut && { fanOut }),
    });
  const { broken = [], unknown = [] } = replay && "broken" in replay ? replay : {};
  if (comparison.changes.length + broken.length > 0) return 1;
  return comparison.incomplete.length + unknown.length > 0 ? 2 : 0;
}

interface Evaluation extends Pick<Change, "notRendered" | "unevaluated"> {
  readonly comparison: Comparison;
  readonly replay: Replay | undefined;
  readonly fanOut: ScopeForecast | undefined;
}

/** Compares each deployment that the change affects, and replays the recorded connections in the first. */
async function evaluate(args: Arguments, io: CommandIo, onProgress: (text: string) => void): Promise<Evaluation> {
  const maxFlows = wholeNumber(args, "max-flows", 1, DEFAULT_MAX_FLOWS);
  const change = await readInputs(args, io, onProgress);
  const incomplete = [...change.incomplete];
  const notRendered = [...change.notRendered];
  const results: DeploymentResult[] = [];
  const byDigest = new Map<string, Comparison | undefined>();
  let replay: Replay | undefined;
  let fanOut: ScopeForecast | undefined;
  for (const deployment of change.deployments) {
    const { names, digest, isEnvironment, isOptional } = deployment;
    const isReported = results.some((it) => it.comparison.changes.length > 0 && it.names.join() === names.join());
    if (isOptional && isReported) continue;
    if (byDigest.has(digest)) {
      const comparison = byDigest.get(digest);
      if (comparison) results.push({ comparison, names, isEnvironment });
      continue;
    }
    byDigest.set(digest, undefined);
    if (byDigest.size > MAX_DEPLOYMENTS) {
      incomplete.push(
        `only ${MAX_DEPLOYMENTS} combinations of overlays were compared: declare the environments in .bulrush-roots.yaml, or pass the directory of one cluster`,
      );
      break;
    }
    onProgress(`Comparing ${formatList(names) || "the states"}`);
    const { before, recorded = before, after: applied, incomplete: omitted } = await deployment.read();
    const after = args.has("enforce-staged") ? await withStagedEnforced(applied, args, io) : applied;
    if (byDigest.size === 1) replay = await replayRecord(recorded, after, args, io);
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
    const comparison = compareStates(baseline, proposed, maxFlows);
    // Several deployments are alternatives, and only one of them is the live cluster's.
    const isForecast = args.has("live") && !args.has("recorded-only") && byDigest.size === 1;
    fanOut = isForecast ? await forecastFanOut(before, after, io) : undefined;
    byDigest.set(digest, comparison);
    results.push({ comparison, names, isEnvironment });
  }
  if (args.has("strict")) pushAll(incomplete, notRendered.splice(0));
  const comparison = mergeResults(results, incomplete);
  return { comparison, notRendered, unevaluated: [...new Set(change.unevaluated)], replay, fanOut };
}

/**
 * Returns the cluster state with staged policies enforced. With --live, the state lacks the original policy resources,
 * so this function lists the staged policies from the datastore.
 */
async function withStagedEnforced(cluster: EvaluatedState, args: Arguments, io: CommandIo): Promise<EvaluatedState> {
  const isLive = args.has("live") && !args.has("prune");
  const stored = isLive
    ? await withWriter(io, (writer, signal) => listStoredPolicies(writer, signal, (kind) => kind.startsWith("Staged")))
    : [];
  const staged = [...stored.map(({ resource, source = NO_FILE }) => ({ resource, source })), ...cluster.resources];
  const change = enforceStaged(staged);
  return applyChange(cluster, change, isLive, io);
}
