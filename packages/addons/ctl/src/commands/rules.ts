import { pluralize } from "@bulrush/base";
import type { SourcedResource } from "@bulrush/convert";
import { policyKeyOf } from "@bulrush/model";
import { policyName } from "@bulrush/verdict";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { reportNotes, reportWarnings } from "../cli/report.ts";
import { unreadWarnings } from "../cluster/access.ts";
import { inputError, usageError } from "../errors.ts";
import { policyIdOf, type RuleSource, type SourcedRule, sourcedRules } from "../flow/rule-source.ts";
import {
  defaultPeriodWarnings,
  minCoverage,
  readRecordedFlows,
  RECORD_OPTIONS,
  reportCoverage,
} from "../flows/read-record.ts";
import { ruleUsage } from "../flows/unused-rules.ts";
import { readAnalysisState } from "../input/repository.ts";
import { readStateWithResources, STATE_OPTIONS } from "../input/cluster-state.ts";
import { printItems, type StructuredFormat, withOutputFormat } from "../output/format.ts";
import { isTableFormat, printTable, type Table, type TableFormat } from "../output/table.ts";
import { listVisiblePolicies } from "../store/visible-policies.ts";
import { withWriter } from "../store/with-writer.ts";

const RULES: Table = {
  titles: ["POLICY", "RULE", "NUMBER", "ACTION", "PROTOCOL", "FILE"],
  optional: ["ACTION", "FILE", "PROTOCOL"],
};
const UNUSED_RULES: Table = {
  titles: ["POLICY", "RULE", "ACTION", "STATUS", "FILE", "REASON"],
  wideOnly: ["FILE", "REASON"],
};

export const rules: Command = withOutputFormat({
  usage: [
    "rules -f PATH | --live  [POLICY...] [-o FORMAT]",
    "rules --unused [-n NAMESPACE] [--since TIME] [POLICY...] [-o FORMAT]",
  ],
  description: [
    "Map rule numbers to the manifest fields that define them. Text output names a rule by its position in the manifest, such as ingress[0]. Counters, flow logs, metrics, nftables comments and JSON output number a policy's converted rules from 0 in each direction. A Kubernetes rule expands to one rule per protocol and peer, so these numbers can differ from positions in the manifest.",
    "POLICY is a policy name as counters prints it, or its trailing segments. Default: all policies. The rules of an invalid policy's fail-closed fallback may have no source.",
    "With --unused, replay the flow record against the current policies, or those of -f, and list the rules that no flow matches. A rule that the record cannot judge is listed as unknown, and -o wide adds the reason to its row. -n selects the policies of one namespace.",
  ],
  hasPositionals: true,
  options: [
    ...STATE_OPTIONS,
    { name: "unused", doc: "List the rules that no recorded flow matches." },
    ...RECORD_OPTIONS,
  ],
  formats: ["text", "wide", "json", "ndjson", "yaml"],
  examples: [
    {
      description: "Find the source of a rule number shown by counters",
      command: "bulrushctl rules --live KubernetesNetworkPolicy/shop/db",
    },
    { description: "List the rules of all policies in a directory", command: "bulrushctl rules -f policies/" },
    { description: "List the rules that nothing used in a week", command: "bulrushctl rules --unused --since 7d" },
  ],
  async run(args, io, format) {
    if (args.has("unused")) return printUnused(args, io, format);
    const stray = ["since", "until", "flows", "min-coverage"].find((name) => args.has(name));
    if (stray !== undefined) throw usageError(`--${stray} requires --unused`);
    const shown = selectPolicies(await readPolicies(args, io), args.positionals);
    const rows = shown.flatMap(([policy, manifest]) => sourcedRules(manifest).map((rule) => ({ policy, ...rule })));
    const items = rows.map(({ source, ...rule }) => ({ ...rule, ...source }));
    if (!isTableFormat(format)) await printItems(io.out, format, items);
    else await printTable(io, format, RULES, rows.map(cellsOf));
    return 0;
  },
});

async function printUnused(args: Arguments, io: CommandIo, format: TableFormat | StructuredFormat): Promise<number> {
  const namespace = args.has("all-namespaces") ? undefined : args.get("namespace");
  const record = await readRecordedFlows(args, io, namespace === undefined ? {} : { namespaces: [namespace] });
  const { resources, updates, unread } = await readStateWithResources(args, io);
  await reportWarnings(unreadWarnings(unread), io);
  const policies = resources.filter(
    ({ resource }) => policyKeyOf(resource) && (namespace === undefined || resource.metadata.namespace === namespace),
  );
  const manifests = args.has("file") ? policies : policies.map(({ resource }) => ({ resource }));
  const usage = ruleUsage(selectPolicies(manifests, args.positionals), updates, record, minCoverage(args));
  const { used = [], unused = [], unknown = [] } = Object.groupBy(usage, ({ status }) => status);
  const rows = [...unused, ...unknown];
  const cells = rows.map((row) => [
    policyName(row.policy),
    ruleText(row),
    row.action,
    row.status,
    fileText(row),
    row.reason ?? "-",
  ]);
  if (!isTableFormat(format)) await printItems(io.out, format, rows);
  else if (rows.length > 0) await printTable(io, format, UNUSED_RULES, cells);
  await reportCoverage(record, args, io);
  const reasons = new Set(unknown.map(({ reason }) => `A rule is unknown because ${reason}`));
  if (format === "text") await reportNotes(reasons, io);
  if (unused.length > 0) await reportWarnings(defaultPeriodWarnings(record, args), io);
  const counts = `${used.length} used, ${unused.length} unused, ${unknown.length} unknown`;
  await io.err.write(`${pluralize(usage.length, "rule")}: ${counts}.\n`);
  return 0;
}

/** Returns the policies that match any query, or all, with their IDs. Throws CTL_INPUT if a query matches none. */
function selectPolicies(
  manifests: readonly SourcedResource[],
  queries: readonly string[],
): [string, SourcedResource][] {
  const all = [...new Map(manifests.map((manifest) => [policyIdOf(manifest), manifest]))];
  for (const query of queries)
    if (!all.some(([name]) => matchesName(name, query))) throw inputError(`Policy "${query}" not found`);
  return all.filter(([name]) => queries.length === 0 || queries.some((query) => matchesName(name, query)));
}

function cellsOf({ policy, direction, rule, action, protocol, source }: SourcedRule & { policy: string }): string[] {
  const position = source ? ruleText(source) : direction;
  return [policy, position, `#${rule}`, action, protocol || "any", source ? fileText(source) : "-"];
}

function ruleText({ field }: RuleSource): string {
  return field.replace(/^spec\./, "");
}

function fileText({ file = "-", line }: RuleSource): string {
  return line === undefined ? file : `${file}:${line}`;
}

/** Matches a full policy name or its trailing segments: "shop/db" matches "KubernetesNetworkPolicy/shop/db". */
function matchesName(name: string, query: string): boolean {
  return name === query || name.endsWith(`/${query}`);
}

async function readPolicies(args: Arguments, io: CommandIo): Promise<readonly SourcedResource[]> {
  if (args.has("live") === args.has("file")) throw usageError("Specify exactly one of -f PATH and --live");
  if (args.has("live")) return withWriter(io, (writer, signal) => listVisiblePolicies(writer, args, io, signal));
  const { resources } = await readAnalysisState(args.all("file"), args, io);
  return resources.filter(({ resource }) => policyKeyOf(resource) !== undefined);
}
