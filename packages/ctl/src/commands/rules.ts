import { policyIdText } from "@bulrush/calc";
import { policyKeyOf } from "@bulrush/model";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { inputError, usageError } from "../errors.ts";
import { sourceText } from "../flow/print-verdict.ts";
import { type SourcedRule, sourcedRules, type PolicyManifest } from "../flow/rule-source.ts";
import { readAnalysisState } from "../input/repository.ts";
import { STATE_OPTIONS } from "../input/cluster-state.ts";
import { printItems, withOutputFormat } from "../output/format.ts";
import { printRows } from "../store/print-table.ts";
import { listStoredPolicies } from "../store/stored-policies.ts";
import { withWriter } from "../store/with-writer.ts";

export const rules: Command = withOutputFormat({
  usage: ["rules -f PATH | --live  [POLICY...] [-o FORMAT]"],
  description: [
    "Map rule numbers to the manifest fields that define them. Counters, flow logs, metrics, nftables comments and the JSON output of explain number a policy's converted rules from 0 in each direction. A Kubernetes rule expands to one rule per protocol and peer, so these numbers can differ from positions in the manifest.",
    "POLICY is a policy name as counters prints it, or its trailing segments. Default: all policies. The rules of an invalid policy's fail-closed fallback may have no source.",
  ],
  options: [...STATE_OPTIONS],
  formats: ["text", "json", "ndjson", "yaml"],
  examples: [
    {
      description: "Find the source of a rule number shown by counters",
      command: "bulrushctl rules --live KubernetesNetworkPolicy/shop/db",
    },
    { description: "List the rules of all policies in a directory", command: "bulrushctl rules -f policies/" },
  ],
  async run(args, io, format) {
    const all = new Map((await readPolicies(args, io)).map((manifest) => [nameOf(manifest), manifest]));
    for (const query of args.positionals)
      if (![...all.keys()].some((name) => matchesName(name, query))) throw inputError(`Policy "${query}" not found`);
    const { positionals } = args;
    const shown = [...all].filter(
      ([name]) => positionals.length === 0 || positionals.some((query) => matchesName(name, query)),
    );
    const rows = shown.flatMap(([policy, manifest]) =>
      sourcedRules(manifest).map(({ source, ...rule }): RuleRow => ({ policy, ...rule, ...source })),
    );
    if (format !== "text") await printItems(io.out, format, rows);
    else await printRows(io.out, ["POLICY", "DIRECTION", "RULE", "ACTION", "PROTOCOL", "SOURCE"], rows.map(cellsOf));
    return 0;
  },
});

/** One row of `bulrushctl rules` output. */
interface RuleRow extends Omit<SourcedRule, "source"> {
  readonly policy: string;
  readonly file?: string;
  readonly line?: number;
  readonly field?: string;
}

function cellsOf({ policy, direction, rule, action, protocol, field, ...position }: RuleRow): readonly string[] {
  const location = field === undefined ? "-" : sourceText({ ...position, field });
  return [policy, direction, String(rule), action, protocol === "" ? "any" : protocol, location];
}

function nameOf({ resource }: PolicyManifest): string {
  const key = policyKeyOf(resource);
  return key === undefined ? "" : policyIdText(key);
}

/** Matches a full policy name or its trailing segments: "shop/db" matches "KubernetesNetworkPolicy/shop/db". */
function matchesName(name: string, query: string): boolean {
  return name === query || name.endsWith(`/${query}`);
}

async function readPolicies(args: Arguments, io: CommandIo): Promise<readonly PolicyManifest[]> {
  if (args.has("live") === args.has("file")) throw usageError("Specify exactly one of -f PATH and --live");
  if (args.has("live")) return withWriter(io, (writer, signal) => listStoredPolicies(writer, signal));
  const { resources } = await readAnalysisState(args.all("file"), args, io);
  return resources.filter(({ resource }) => policyKeyOf(resource) !== undefined);
}
