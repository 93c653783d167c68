import { addCount, nearestName, pluralize, printable } from "@bulrush/base";
import type { Problem } from "@bulrush/convert";
import { ALL_WARNING_CODES } from "@bulrush/analysis/lint";
import { assumeCluster, readRepository } from "@bulrush/analysis/repository";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { reportNotes } from "../cli/report.ts";
import { usageError } from "../errors.ts";
import { validateManifests } from "../input/validation.ts";
import { reportProblems, requiredPaths } from "../input/manifests.ts";
import { convertRepository, repositoryOptions, REPOSITORY_OPTIONS, requireContent } from "../input/repository.ts";
import { budgetUsage, formatUsage, usageWarnings } from "../input/budget-usage.ts";
import { printItems, withOutputFormat } from "../output/format.ts";

/** Maximum number of warnings of one code in the text output. */
const MAX_REPEATS = 10;

export const validate: Command = withOutputFormat({
  usage: ["validate -f PATH [-n NAMESPACE] [--ignore-warning CODE] [--fail-on-warning CODE] [-o FORMAT]"],
  description: [
    "Validate the kind, fields, selectors, addresses and ports of every resource, and check for duplicate definitions. Errors are reported with file, line and field.",
    "Policies and NetworkSets are also checked against their namespace's budget, which BULRUSH_BUDGET changes. The usage is shown for each namespace that uses at least 1% of it.",
    "For a workload, only the pod template fields that affect policy are validated. Exits with 1 if any resource is invalid or if there is no resource. Warnings about likely mistakes affect the exit code only with --fail-on-warning or --warnings-as-errors. The text output shows at most 10 warnings of each code.",
  ],
  options: [
    ...REPOSITORY_OPTIONS,
    {
      name: "ignore-warning",
      value: "CODE",
      doc: "Omit the warnings with these comma-separated codes.",
      choices: ALL_WARNING_CODES,
    },
    {
      name: "fail-on-warning",
      value: "CODE",
      doc: "Exit with 1 on a warning with one of these comma-separated codes.",
      choices: ALL_WARNING_CODES,
    },
    { name: "warnings-as-errors", doc: "Exit with 1 on any warning that is not ignored." },
    { name: "show-usage", doc: "Show the budget usage of every namespace, however small." },
  ],
  formats: ["text", "json", "ndjson", "yaml"],
  examples: [
    { description: "Validate a directory", command: "bulrushctl validate -f policies/" },
    {
      description: "Fail on every warning but one",
      command: "bulrushctl validate -f policies/ --warnings-as-errors --ignore-warning missing-namespace",
    },
    { description: "Validate the output of a Helm chart", command: "helm template shop | bulrushctl validate -f -" },
    {
      description: "List only the invalid resources as JSON",
      command: "bulrushctl validate -f policies/ -o json | jq '.[] | select(.valid | not)'",
    },
  ],
  async run(args, io, format) {
    const ignored = warningCodes(args, "ignore-warning");
    const fatal = warningCodes(args, "fail-on-warning");
    const conflict = fatal.find((code) => ignored.includes(code));
    if (conflict !== undefined) throw usageError(`"${conflict}" is in both --ignore-warning and --fail-on-warning`);
    const repository = await readRepository(requiredPaths(args), repositoryOptions(args, io));
    await reportNotes(repository.notes, io);
    requireContent(repository, "the input");
    const input = convertRepository(assumeCluster(repository), io);
    const resources = input.resources.filter(({ isAssumed }) => !isAssumed);
    const usages = budgetUsage(resources, input.ledger, args.has("show-usage"));
    const found = [...input.problems, ...usages.flatMap(usageWarnings)];
    const { validations, problems } = validateManifests(
      { resources, updates: input.updates, problems: found },
      ignored,
    );
    const invalidCount = validations.filter((result) => !result.valid).length;
    if (format !== "text") {
      const budgets = new Map(usages.map(({ entry, used, limit }) => [entry, { budget: { used, limit } }]));
      // The first results correspond to the resources.
      const results = validations.map((result, i) => ({ ...result, ...(resources[i] && budgets.get(resources[i])) }));
      await printItems(io.out, format, results);
    } else {
      await reportProblems(withoutRepeats(problems), io);
      for (const usage of usages) await io.out.write(`${printable(formatUsage(usage))}\n`);
      await io.out.write(`${formatSummary(validations.length, invalidCount, problems, io)}\n`);
    }
    const failed = problems.filter(
      ({ severity, code = "" }) => severity === "warning" && (args.has("warnings-as-errors") || fatal.includes(code)),
    );
    if (failed.length > 0) {
      const codes = [...new Set(failed.flatMap(({ code }) => code ?? []))];
      const message = `Failed because of ${pluralize(failed.length, "warning")}${codes.length === 0 ? "" : `: ${codes.join(", ")}`}`;
      await reportProblems([{ severity: "error", message }], io);
    }
    return invalidCount > 0 || failed.length > 0 ? 1 : 0;
  },
});

/** Returns the warning codes in an option. Throws CTL_USAGE for an unknown code. */
function warningCodes(args: Arguments, option: string): readonly string[] {
  const codes = args.all(option).flatMap((list) => list.split(","));
  const unknown = codes.find((code) => !ALL_WARNING_CODES.includes(code));
  if (unknown === undefined) return codes;
  const nearest = nearestName(unknown, ALL_WARNING_CODES);
  const hint = nearest === undefined ? `expected one of ${ALL_WARNING_CODES.join(", ")}` : `did you mean "${nearest}"?`;
  throw usageError(`Unknown warning code "${unknown}" in --${option}; ${hint}`);
}

/** Keeps the first warnings of each code, and appends one that counts the others. */
function withoutRepeats(problems: readonly Problem[]): readonly Problem[] {
  const counts = new Map<string, number>();
  const shown = problems.filter(({ severity, code }) => {
    if (severity === "error" || code === undefined) return true;
    return addCount(counts, code, 1) <= MAX_REPEATS;
  });
  for (const [code, count] of counts)
    if (count > MAX_REPEATS)
      shown.push({
        severity: "warning",
        code,
        message: `${count - MAX_REPEATS} more with this code; list them with -o json, or omit them with --ignore-warning`,
      });
  return shown;
}

function formatSummary(total: number, invalidCount: number, problems: readonly Problem[], io: CommandIo): string {
  const warnings = problems.filter((problem) => problem.severity === "warning").length;
  const parts = [
    pluralize(total, "resource"),
    invalidCount === 0 ? io.out.style("green", "all valid") : io.out.style("red", `${invalidCount} invalid`),
  ];
  if (warnings > 0) parts.push(io.out.style("yellow", pluralize(warnings, "warning")));
  return parts.join(", ");
}
