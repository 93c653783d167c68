import { type Draft, type KnownState, type Registration, suggestPolicies } from "@bulrush/analysis/suggest";
import { formatList, pluralize, printable } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import { whyIncomplete } from "@bulrush/proto/flows";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { reportWarnings, reportNotes } from "../cli/report.ts";
import { CALICO_POLICY, mayWriteCalicoPolicies, TENANT_GUIDE, unreadWarnings } from "../cluster/access.ts";
import { selectedNamespace } from "../cluster/connection.ts";
import { inputError, usageError } from "../errors.ts";
import { readStateWithResources } from "../input/cluster-state.ts";
import { FILE_OPTION, RESOURCE_NAMESPACE_OPTION } from "../input/manifests.ts";
import { EXCLUDE_OPTION } from "../input/repository.ts";
import { findDatastore, needsDirectory } from "../standalone/find-host.ts";
import { listRegistrations } from "./list-registrations.ts";
import { defaultPeriodWarnings, minCoverage, readRecordedFlows, RECORD_OPTIONS, reportPeriod } from "./read-record.ts";
import { namespacesToDraft, writeDrafts } from "./suggest-files.ts";

const KINDS = ["kubernetes", "calico"] as const;
const NO_CALICO = `You may not write Calico policies, so the draft is that of --kind kubernetes. To allow domain names or ICMP, ask for the role bulrush-calico-edit (${TENANT_GUIDE})`;

interface VisibleState extends KnownState {
  /** Whether the user may read only a part of the cluster. */
  readonly isPartial: boolean;
  /** Set if the state comes from manifests. */
  readonly registrations: readonly Registration[] | undefined;
  readonly warnings: readonly string[];
}

export const suggest: Command = {
  usage: [
    "suggest [-n NAMESPACE] [--since TIME] [--kind KIND] [--flows FILE] [-f PATH]",
    "suggest -A --output-dir DIR [--since TIME] [--until TIME]",
  ],
  description: [
    "Draft one NetworkPolicy for each workload of a namespace, which allows its recorded connections and denies its other ingress and egress. Every workload may use cluster DNS, and a port that the API server calls admits any address. Denied flows, refused connections and scans get no rule. The draft goes to standard output, and the warnings about it to standard error.",
    "After a draft has been applied, the command prints only the policies that need more rules, each with its existing ones. A draft never takes the name of another policy.",
    "With --until, the command also drafts the connections that worked in the period and now only lack an Allow rule, as after a default-deny policy, and lists them in a warning. It drafts none that a Deny rule matches.",
    "The command replays the record against the draft and the existing policies. If a connection that works now would break, it prints no draft and exits with 1.",
    "Read the draft before you apply it: it also allows the unwanted connections that succeeded during the period.",
  ],
  options: [
    RESOURCE_NAMESPACE_OPTION,
    { name: "all-namespaces", short: "A", doc: "Draft the policies of every namespace. Requires --output-dir." },
    {
      name: "output-dir",
      value: "DIR",
      doc: "Write each namespace's draft to DIR/NAMESPACE.yaml. If one of the files exists, write none.",
    },
    {
      name: "kind",
      value: "KIND",
      doc: "Draft only one kind of NetworkPolicy: kubernetes, which is portable, or calico. Default: Kubernetes policies, and Calico ones for domain names, the API server and ICMP.",
      choices: KINDS,
    },
    { name: "force", doc: "Print the draft even if it breaks recorded connections, or the record is truncated." },
    { ...FILE_OPTION, doc: "Read workloads, Services and existing policies from manifests instead of the cluster." },
    EXCLUDE_OPTION,
    ...RECORD_OPTIONS,
  ],
  examples: [
    { description: "Draft the policies of a namespace", command: "bulrushctl suggest -n shop > policies.yaml" },
    { description: "Draft only portable policies", command: "bulrushctl suggest -n shop --kind kubernetes --since 7d" },
    {
      description: "Repair what a policy broke an hour ago",
      command: "bulrushctl suggest -A --until 1h --output-dir repairs",
    },
  ],
  async run(args, io) {
    const isAll = args.has("all-namespaces");
    const directory = args.get("output-dir");
    if (isAll && args.has("namespace")) throw usageError("-n and -A are mutually exclusive");
    if (isAll && !directory) throw usageError("-A writes one file for each namespace. Add --output-dir DIR");
    const kind = KINDS.find((name) => name === args.get("kind")?.toLowerCase());
    if (args.has("kind") && kind === undefined)
      throw usageError(`--kind ${args.get("kind")} is neither kubernetes nor calico`);
    const namespace = isAll ? undefined : await selectedNamespace(args, io);
    const selected = namespace === undefined ? [] : [namespace];
    const record = await readRecordedFlows(args, io, isAll ? {} : { namespaces: selected });
    await reportPeriod(record, io);
    await reportWarnings(defaultPeriodWarnings(record, args), io);
    if (namespace !== undefined && record.namespaces?.includes(namespace) === false)
      throw inputError(
        `The record was not saved for namespace ${namespace}. Use -n ${printable(record.namespaces.join(" or -n "))}`,
      );
    const state = await readState(args, io, selected);
    const { registrations, forbidden } = state.registrations
      ? { registrations: state.registrations, forbidden: [] }
      : await listRegistrations(io);
    const { namespaces, deleted } = isAll
      ? namespacesToDraft(record, state, !args.has("file"))
      : { namespaces: selected, deleted: [] };
    if (deleted.length > 0) await reportNotes([`No draft for deleted namespaces: ${formatList(deleted)}`], io);
    const { flows, fromMs } = record;
    const input = { namespaces, kind, flows, fromMs, state, registrations, repairs: args.has("until") };
    let drafts = suggestPolicies(input);
    const addsCalico = kind === undefined && drafts.some((draft) => draft.hasCalicoPolicies);
    if (addsCalico && namespace !== undefined && state.isPartial && !(await mayWriteCalicoPolicies(namespace, io))) {
      await reportNotes([NO_CALICO], io);
      drafts = suggestPolicies({ ...input, kind: "kubernetes" });
    }
    const messages = (field: "notes" | "warnings" | "problems"): string[] =>
      drafts.flatMap((draft) => draft[field].map((text) => (isAll ? `${draft.namespace}: ${text}` : text)));
    const scope = namespace ?? "a namespace";
    // A connection between two namespaces is in both drafts.
    const broken = [...new Set(drafts.flatMap((draft) => draft.broken))];
    await reportNotes(messages("notes"), io);
    const gaps = whyIncomplete(record, namespaces, minCoverage(args));
    const warnings = [
      ...(broken.length > 0 ? [`Breaks ${formatList(broken, 20)}. Add rules for these connections`] : []),
      ...gaps
        .slice(0, 1)
        .map((reason) => `Incomplete: ${reason}. Observe for longer; "bulrushctl flows" lists the gaps`),
      ...messages("warnings"),
    ];
    await reportWarnings(state.warnings, io);
    if (forbidden.length > 0) await reportWarnings([unreadRegistrationsWarning(forbidden, scope)], io);
    await reportWarnings(warnings, io);
    const problems = messages("problems");
    if (problems.length > 0) throw inputError(`The draft is not valid: ${printable(problems.join("; "))}`);
    const opened = [...new Set(drafts.flatMap((draft) => draft.opened))];
    if (opened.length > 0)
      throw inputError(
        `The draft would override a Deny rule for ${printable(formatList(opened, 20))}. Put the rule before the drafts, in an earlier tier or in the default tier with an order below 1000, and draft again`,
      );
    if (drafts.every((draft) => draft.workloads === 0)) {
      if (drafts.some((draft) => draft.hasDeniedFlows))
        throw inputError("Nothing to draft: policies deny the recorded traffic. See the notes above");
      const where = isAll ? "" : ` in namespace ${namespace}`;
      const advice = isAll || args.has("namespace") ? "" : ". Use -n NAMESPACE for another namespace";
      throw inputError(`Nothing to draft: no workload${where} has recorded traffic${advice}`);
    }
    const result = `breaks ${pluralize(broken.length, "recorded connection")}`;
    if (!args.has("force")) {
      const advice = "Select another period with --since, or print the draft with --force and add the missing rules";
      const portable = kind === "kubernetes" ? ". Only a Calico policy can allow ICMP; omit --kind to get one" : "";
      const smaller = isAll ? ", or draft each namespace with -n" : "";
      if (broken.length > 0) throw inputError(`The draft ${result}. ${advice}${portable}`);
      if (record.gaps.some((gap) => gap.kind === "truncated"))
        throw inputError(`The record is truncated. ${advice}${smaller}`);
    }
    const changed = drafts.filter((draft) => draft.policies > 0);
    if (changed.length === 0) {
      const isUndecided = drafts.some((draft) => draft.hasUndecidedFlows);
      const known = isUndecided ? " with the peers that you may read. The rest is unknown" : "";
      const except = drafts.some((draft) => draft.hasDeniedFlows) ? ", except for the connections in the notes" : "";
      await io.err.write(
        `No changes: the applied policies already allow the recorded traffic of ${namespace ?? "all namespaces"}${except}${known}.\n`,
      );
      return 0;
    }
    const lines = directory
      ? writeDrafts(directory, changed).map((path) => `${printable(path)}\n`)
      : changed.map(({ yaml }) => yaml);
    await io.out.write(lines.join(""));
    await io.out.flush();
    await io.err.write(summary(changed, result, namespace, directory));
    return 0;
  },
};

function summary(
  drafts: readonly Draft[],
  result: string,
  namespace: string | undefined,
  directory: string | undefined,
): string {
  const policies = drafts.reduce((sum, draft) => sum + draft.policies, 0);
  const path = directory ? printable(directory) : "policies.yaml";
  const review = directory ? "Review the draft" : "Save it as policies.yaml and review it";
  return [
    `Drafted ${policies} ${policies === 1 ? "policy" : "policies"}. In a replay of the record, the draft ${result}.`,
    `${review}. Then check it, apply it with a deadline, test, and confirm:`,
    `  bulrushctl diff --live --recorded-only -f ${path}`,
    `  bulrushctl apply -f ${path} --confirm-within 10m`,
    `  bulrushctl flows ${namespace === undefined ? "-A" : `-n ${namespace}`} --verdict deny --since 10m`,
    `  bulrushctl confirm -f ${path}\n`,
  ].join("\n");
}

function unreadRegistrationsWarning(forbidden: readonly string[], namespace: string): string {
  return `You may not list ${formatList(forbidden, Infinity)}, so the ports that the API server calls are unknown. If ${namespace} has a webhook or an aggregated API, allow its port from any address`;
}

/** Without a cluster or manifests, a record is enough, because it has the labels of its workloads. */
async function readState(args: Arguments, io: CommandIo, namespaces: readonly string[]): Promise<VisibleState> {
  const hasState = args.has("file") || !needsDirectory(io.env) || (await findDatastore(io)).type === "file";
  if (hasState) {
    const { resources, updates, registrations, unread } = await readStateWithResources(args, io, namespaces);
    const lacksCalico = unread?.kinds.includes(CALICO_POLICY) === true;
    const isPartial = unread !== undefined;
    return {
      resources,
      updates,
      registrations,
      unread: lacksCalico ? ["calico"] : [],
      isPartial,
      warnings: unreadWarnings(unread),
    };
  }
  const warnings = [
    "No cluster is configured, so the draft ignores controllers, Services and existing policies. Pass them with -f",
  ];
  return {
    resources: [],
    updates: convertResources([]).updates,
    unread: KINDS,
    isPartial: false,
    registrations: [],
    warnings,
  };
}
