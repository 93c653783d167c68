import { pluralize } from "@bulrush/base";
import type { Problem } from "@bulrush/convert";
import { assumeCluster, ASSUMED_NODE } from "@bulrush/analysis/repository";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { validateManifests } from "../input/validation.ts";
import { reportProblems, requiredPaths } from "../input/manifests.ts";
import {
  convertRepository,
  readRepositoryPaths,
  reportNotes,
  REPOSITORY_OPTIONS,
  requireContent,
} from "../input/repository.ts";
import { nodeLimitProblems } from "../input/node-limits.ts";
import { outputFormat, outputOption, printItems } from "../output/format.ts";

const FORMATS = ["text", "json", "ndjson", "yaml"] as const;

export const validate: Command = {
  usage: ["validate -f PATH... [-n NAMESPACE] [-o FORMAT]"],
  description: [
    "Validate the kind, fields, selectors, addresses and ports of every resource, and check for duplicate definitions. Errors are reported with file, line and field.",
    "Namespaced resources are also checked against the cost budgets, BULRUSH_OBJECT_BUDGET and BULRUSH_NAMESPACE_BUDGET, and against the FELIX_NAMESPACEMAX* limits on each node.",
    "For a workload, only the pod template fields that affect policy are validated. Exits with 1 if any resource is invalid or if there is no resource. Warnings about likely mistakes do not affect the exit code.",
  ],
  options: [...REPOSITORY_OPTIONS, outputOption(FORMATS, "text")],
  examples: [
    { description: "Validate a directory", command: "bulrushctl validate -f policies/" },
    { description: "Validate the output of a Helm chart", command: "helm template shop | bulrushctl validate -f -" },
    {
      description: "List only the invalid resources as JSON",
      command: "bulrushctl validate -f policies/ -o json | jq '.[] | select(.valid | not)'",
    },
  ],
  run: runValidate,
};

async function runValidate(args: Arguments, io: CommandIo): Promise<number> {
  const format = outputFormat(args, FORMATS, "text");
  const repository = await readRepositoryPaths(requiredPaths(args), args, io);
  await reportNotes(repository.notes, io);
  requireContent(repository, "the input");
  const input = convertRepository(assumeCluster(repository), io);
  const resources = input.resources.filter(({ isAssumed }) => !isAssumed);
  // The scheduler would not put all pods on one node, so the assumed node's load proves nothing.
  const scheduled = input.updates.filter(({ key }) => key.type !== "WorkloadEndpoint" || key.hostname !== ASSUMED_NODE);
  const found = [...input.problems, ...nodeLimitProblems({ ...input, updates: scheduled }, io.env)];
  const { validations, problems } = validateManifests({ resources, updates: input.updates, problems: found });
  const invalidCount = validations.filter((result) => !result.valid).length;
  if (format !== "text") await printItems(io.out, format, validations);
  else {
    await reportProblems(problems, io);
    await io.out.write(`${formatSummary(validations.length, invalidCount, problems, io)}\n`);
  }
  return invalidCount > 0 ? 1 : 0;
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
