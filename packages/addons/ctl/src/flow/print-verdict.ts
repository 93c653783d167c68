import { printable, pushAll } from "@bulrush/base";
import type { Direction } from "@bulrush/model";
import {
  decidedBy,
  isKubernetesPolicy,
  policyName,
  type ExplainStep,
  type FlowText,
  type HostVerdict,
  nodeEndsText,
  type Outcome,
  type SideVerdict,
} from "@bulrush/verdict";
import { problemText } from "@bulrush/proto";
import type { Output } from "../cli/io.ts";
import { messageWidth, wrapLine } from "../output/wrap.ts";
import type { Sourced, SourcedVerdict } from "./find-source.ts";
import type { RuleSource } from "./rule-source.ts";

/**
 * Converts a flow's verdict to its JSON output form. The evaluation steps and what-if verdicts of each endpoint are
 * included only if `withSteps` is true.
 */
export function verdictRecord(verdict: SourcedVerdict, withSteps: boolean): Record<string, unknown> {
  const omitted = withSteps ? [] : ["steps", "next", "staged", "unselected"];
  const side = (fields: SideVerdict | HostVerdict): object =>
    Object.fromEntries(Object.entries(fields).filter(([name]) => !omitted.includes(name)));
  return {
    ...(isUnprotected(verdict)
      ? { verdict: "unprotected", policyVerdict: verdict.verdict }
      : { verdict: verdict.verdict }),
    ...(verdict.isUnknown && { verdict: "unknown", policyVerdict: verdict.verdict }),
    ...(verdict.unread !== undefined && { unread: verdict.unread }),
    ...(verdict.unresolvable !== undefined && { unresolvable: verdict.unresolvable }),
    ...(blockedPods(verdict).length > 0 && { blocked: blockedPods(verdict) }),
    ...(verdict.problems !== undefined && { problems: verdict.problems }),
    ...(verdict.sourceNode !== undefined && { sourceNode: verdict.sourceNode }),
    ...(verdict.destinationNode !== undefined && { destinationNode: verdict.destinationNode }),
    ...(verdict.egress !== undefined && { egress: side(verdict.egress) }),
    ...(verdict.ingress !== undefined && { ingress: side(verdict.ingress) }),
    ...(verdict.hosts !== undefined && { hosts: verdict.hosts.map(side) }),
    ...(verdict.staged !== undefined && { staged: verdict.staged }),
    ...(verdict.notes !== undefined && { notes: verdict.notes }),
  };
}

const UNPROTECTED_KINDS: ReadonlySet<string> = new Set([
  "UnprotectedPod",
  "UnprotectedHost",
  "UnmatchedHostEndpoint",
  "EnforcementPaused",
  "NodesExcluded",
]);

/** Returns whether a verdict may not be enforced, because a pod or host is unprotected. */
function isUnprotected({ problems = [] }: SourcedVerdict): boolean {
  return problems.some(({ kind }) => UNPROTECTED_KINDS.has(kind));
}

/** Returns the pods of a flow whose traffic an agent drops, in whole or in part, for a reason other than policy. */
function blockedPods({ problems = [] }: SourcedVerdict): string[] {
  return [...new Set(problems.flatMap(({ kind, subject }) => (kind === "BlockedPod" ? subject : [])))];
}

/** Formats a flow as "shop/web -> shop/db  TCP 5432". */
export function flowText({ from, to, protocol, port }: FlowText): string {
  const parts = [from, "->", to, "", String(protocol).toUpperCase(), port ?? ""];
  return printable(parts.map(String).join(" ").trimEnd());
}

/** Formats a verdict as text, with the deciding rule on each side. `withSteps` adds every evaluation step. */
export function verdictText(title: FlowText, verdict: SourcedVerdict, out: Output, withSteps: boolean): string {
  const lines = [headline(verdict, flowText(title), out), ...nodeEndsText(verdict).map(printable)];
  if (verdict.unresolvable !== undefined)
    lines.push("", `${out.style("yellow", "warning:")} ${printable(verdict.unresolvable)}`);
  for (const problem of verdict.problems ?? [])
    lines.push("", `${out.style("yellow", "warning:")} ${problemText(problem)}`);
  for (const direction of ["egress", "ingress"] as const) {
    const side = verdict[direction];
    const end = String(direction === "egress" ? title.from : title.to);
    const hosts = verdict.hosts?.filter((host) => host.direction === direction) ?? [];
    if (side !== undefined) {
      pushAll(lines, ["", ...sideLines(direction, direction, side, out, withSteps)]);
      if (withSteps) pushAll(lines, unselectedLines(side, out));
    } else if (hosts.length === 0)
      lines.push("", `${direction}: not evaluated because ${printable(end)} is not a known endpoint`);
    for (const host of hosts) {
      const label = `${direction} at host endpoint ${host.endpoint}, ${STAGES[host.stage]}`;
      pushAll(lines, ["", ...sideLines(label, direction, host, out, withSteps)]);
    }
  }
  if (verdict.staged !== undefined) {
    const change = verdict.staged === verdict.verdict ? "still" : "changes to";
    lines.push("", `with staged policies enforced: ${change} ${styleVerdict(verdict.staged, out)}`);
  }
  for (const note of verdict.notes ?? []) lines.push("", `note: ${printable(note)}`);
  return wrapExplanation(lines, out);
}

/** Joins lines, and wraps them on a terminal. A missing rule stays on one line, because users paste it into a manifest. */
export function wrapExplanation(lines: readonly string[], out: Output): string {
  const wrapped = lines.map((line) => (YAML_ITEM.test(line) ? line : wrapLine(line, messageWidth(out))));
  return `${wrapped.join("\n")}\n`;
}

function headline(verdict: SourcedVerdict, flow: string, out: Output): string {
  const policy = styleVerdict(verdict.verdict, out);
  if (isUnprotected(verdict)) return `${out.style("red", "unprotected")}  ${flow}  (policy would ${policy})`;
  const blocked = printable(blockedPods(verdict).join(" and "));
  if (blocked !== "" && verdict.verdict === "allow")
    return `${out.style("red", "blocked")}  ${flow}  (policy would ${policy}, but the agent blocks traffic of ${blocked})`;
  if (verdict.isUnknown)
    return `${out.style("yellow", "unknown")}  ${flow}  (${policy} if the peer is outside the cluster)`;
  if (verdict.unread !== undefined) return `${policy}  ${flow}  (by the policies that you may read)`;
  return `${policy}  ${flow}`;
}

const STAGES = {
  untracked: "doNotTrack",
  "pre-dnat": "preDNAT",
  normal: "normal policy",
  forward: "applyOnForward",
} as const satisfies Record<HostVerdict["stage"], string>;

/** Matches a line with a missing rule, at any indentation. */
const YAML_ITEM = /^ *- \{/;

/** Maximum number of rules whose mismatch is explained without `withSteps`. */
const MAX_MISMATCHES = 10;

/** Formats the verdict of one side, its cause and, for an isolated pod, why each rule does not match. */
export function sideLines(
  label: string,
  direction: Direction,
  side: Sourced<SideVerdict | HostVerdict>,
  out: Pick<Output, "style">,
  withSteps: boolean,
): string[] {
  const decider = decidedBy(side, direction);
  const lines = [
    `${printable(label)}: ${styleVerdict(side.verdict, out)}${decider === "" ? "" : ` by ${out.style("bold", printable(decider))}`}`,
    `  ${printable(side.why)}`,
    ...(side.isolatedAt ?? []).map(
      (source) => `  ${printable(policyName(source.policy))} selects it at ${printable(sourceText(source))}`,
    ),
  ];
  if (side.source !== undefined) lines.push(`  defined at ${printable(sourceText(side.source))}`);
  if (withSteps) for (const step of side.steps) lines.push(`    ${stepText(step, direction, out)}`);
  else {
    const mismatches = side.steps.filter(({ by, policy }) => by !== undefined && side.isolatedBy?.includes(policy));
    for (const { by, why } of mismatches.slice(0, MAX_MISMATCHES)) lines.push(printable(`  ${by} ${why}`));
    if (mismatches.length > MAX_MISMATCHES)
      lines.push(`  ... and ${mismatches.length - MAX_MISMATCHES} more rules, which explain --steps shows`);
  }
  if (side.missingRule !== undefined)
    lines.push(
      "  to allow it, add this rule to a NetworkPolicy that selects the pod:",
      `    - ${printable(side.missingRule)}`,
    );
  if (side.next !== undefined && side.missingRule === undefined)
    lines.push(`  without it: ${outcomeText(side.next, direction, out)}`);
  if (side.staged !== undefined)
    lines.push(`  with staged policies enforced: ${outcomeText(side.staged, direction, out)}`);
  return lines;
}

/** Formats a rule's location, such as "policies/web.yaml:12, spec.ingress[1].from[0]". The file is optional. */
export function sourceText({ file, line, field }: RuleSource): string {
  if (file === undefined) return field;
  const position = line === undefined ? file : `${file}:${line}`;
  return `${position}, ${field}`;
}

function unselectedLines({ unselected = [] }: SideVerdict, out: Output): string[] {
  if (unselected.length === 0) return [];
  return [
    "  does not apply to this endpoint:",
    ...unselected.map(
      ({ policy, tier, why }) =>
        `    ${printable(isKubernetesPolicy(policy) ? policyName(policy) : `${policy} (tier ${tier})`)}: ${out.style("dim", printable(why))}`,
    ),
  ];
}

function outcomeText(outcome: Outcome, direction: Direction, out: Pick<Output, "style">): string {
  const decider = decidedBy(outcome, direction);
  return `${styleVerdict(outcome.verdict, out)}${decider === "" ? `: ${printable(outcome.why)}` : ` by ${printable(decider)}`}`;
}

function stepText(step: ExplainStep, direction: Direction, out: Pick<Output, "style">): string {
  const stage = step.tier === "" ? "end" : `end of tier ${step.tier}`;
  const location = decidedBy({ ...step, tier: "" }, direction) || stage;
  const outcome = step.action === "none" ? step.outcome : `${step.outcome}, ${step.action}`;
  return `${printable(location)}: ${outcome}: ${out.style("dim", printable(step.why))}`;
}

/** Formats a verdict as a green "allow", a red "deny" or "undecided". */
export function styleVerdict(verdict: Outcome["verdict"], out: Pick<Output, "style">): string {
  if (verdict === "none") return "undecided";
  return verdict === "allow" ? out.style("green", "allow") : out.style("red", "deny");
}
