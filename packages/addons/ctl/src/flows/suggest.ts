import { type KnownState, type Registration, suggestPolicies } from "@bulrush/analysis/suggest";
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
  usage: ["suggest [-n NAMESPACE] [--since TIME] [--kind KIND] [--flows FILE] [-f PATH]"],
  description: [
    "Draft one NetworkPolicy for each workload of a namespace, which allows its recorded connections and denies its other ingress and egress. Every workload may use cluster DNS, and a port that the API server calls admits any address. Denied flows, refused connections and scans get no rule. The draft goes to standard output, and the warnings about it to standard error.",
    "After a draft has been applied, the command prints only the policies that need more rules, each with its existing ones. A draft never takes the name of another policy.",
    "The command replays the record against the draft and the existing policies. If a connection that works now would break, it prints no draft and exits with 1.",
    "Read the draft before you apply it: it also allows the unwanted connections that succeeded during the period.",
  ],
  options: [
    RESOURCE_NAMESPACE_OPTION,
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
  ],
  async run(args, io) {
    if (args.has("all-namespaces")) throw usageError("suggest drafts the policies of one namespace. Use -n NAMESPACE");
    const kind = KINDS.find((name) => name === args.get("kind")?.toLowerCase());
    if (args.has("kind") && kind === undefined)
      throw usageError(`--kind ${args.get("kind")} is neither kubernetes nor calico`);
    const namespace = await selectedNamespace(args, io);
    const record = await readRecordedFlows(args, io, { namespaces: [namespace] });
    await reportPeriod(record, io);
    await reportWarnings(defaultPeriodWarnings(record, args), io);
    if (record.namespaces?.includes(namespace) === false)
      throw inputError(
        `The record was not saved for namespace ${namespace}. Use -n ${printable(record.namespaces.join(" or -n "))}`,
      );
    const state = await readState(args, io);
    const { registrations, forbidden } = state.registrations
      ? { registrations: state.registrations, forbidden: [] }
      : await listRegistrations(io);
    const input = { namespace, kind, flows: record.flows, fromMs: record.fromMs, state, registrations };
    let draft = suggestPolicies(input);
    const addsCalico = kind === undefined && draft.hasCalicoPolicies;
    if (addsCalico && state.isPartial && !(await mayWriteCalicoPolicies(namespace, io))) {
      await reportNotes([NO_CALICO], io);
      draft = suggestPolicies({ ...input, kind: "kubernetes" });
    }
    await reportNotes(draft.notes, io);
    const gaps = whyIncomplete(record, [namespace], minCoverage(args));
    const warnings = [
      ...(draft.broken.length > 0 ? [`Breaks ${formatList(draft.broken, 20)}. Add rules for these connections`] : []),
      ...gaps
        .slice(0, 1)
        .map((reason) => `Incomplete: ${reason}. Observe for longer; "bulrushctl flows" lists the gaps`),
      ...draft.warnings,
    ];
    await reportWarnings(state.warnings, io);
    if (forbidden.length > 0) await reportWarnings([unreadRegistrationsWarning(forbidden, namespace)], io);
    await reportWarnings(warnings, io);
    if (draft.problems.length > 0) throw inputError(`The draft is not valid: ${printable(draft.problems.join("; "))}`);
    if (draft.workloads === 0) {
      const advice = args.has("namespace") ? "" : ". Use -n NAMESPACE for another namespace";
      throw inputError(`Nothing to draft: no workload in namespace ${namespace} has recorded traffic${advice}`);
    }
    const result = `breaks ${pluralize(draft.broken.length, "recorded connection")}`;
    if (!args.has("force")) {
      const advice = "Select another period with --since, or print the draft with --force and add the missing rules";
      const portable = kind === "kubernetes" ? ". Only a Calico policy can allow ICMP; omit --kind to get one" : "";
      if (draft.broken.length > 0) throw inputError(`The draft ${result}. ${advice}${portable}`);
      if (record.gaps.some((gap) => gap.kind === "truncated")) throw inputError(`The record is truncated. ${advice}`);
    }
    if (draft.policies === 0) {
      const known = draft.hasUndecidedFlows ? " with the peers that you may read. The rest is unknown" : "";
      await io.err.write(
        `No changes: the applied policies already allow the recorded traffic of ${namespace}${known}.\n`,
      );
      return 0;
    }
    await io.out.write(draft.yaml);
    await io.out.flush();
    await io.err.write(
      [
        `Drafted ${draft.policies} ${draft.policies === 1 ? "policy" : "policies"}. In a replay of the record, the draft ${result}.`,
        "Save it as policies.yaml and review it. Then check it, apply it with a deadline, test, and confirm:",
        "  bulrushctl diff --live --recorded-only -f policies.yaml",
        "  bulrushctl apply -f policies.yaml --confirm-within 10m",
        `  bulrushctl flows -n ${namespace} --verdict deny --since 10m`,
        "  bulrushctl confirm -f policies.yaml\n",
      ].join("\n"),
    );
    return 0;
  },
};

function unreadRegistrationsWarning(forbidden: readonly string[], namespace: string): string {
  return `You may not list ${formatList(forbidden, Infinity)}, so the ports that the API server calls are unknown. If ${namespace} has a webhook or an aggregated API, allow its port from any address`;
}

/** Without a cluster or manifests, a record is enough, because it has the labels of its workloads. */
async function readState(args: Arguments, io: CommandIo): Promise<VisibleState> {
  const hasState = args.has("file") || !needsDirectory(io.env) || (await findDatastore(io)).type === "file";
  if (hasState) {
    const { resources, updates, registrations, unread } = await readStateWithResources(args, io);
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
