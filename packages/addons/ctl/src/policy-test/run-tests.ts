import {
  decidedBy,
  inCurrentNotation,
  ruleLabelIn,
  type FlowText,
  type FlowVerdict,
  type HostVerdict,
  type Outcome,
  parseFlow,
  policyName,
  type SideVerdict,
} from "@bulrush/verdict";
import type { StateExplainer } from "../flow/explain-input.ts";
import { type PolicyReader, type SourcedVerdict, withSources } from "../flow/find-source.ts";
import type { PolicyTest } from "./test-file.ts";

/** Maximum number of failing flows per test that are explained in full and printed. */
export const MAX_SHOWN = 10;

/** A mismatch between an expected and an actual value in a policy test. */
interface Difference {
  /** The expectation that failed, such as "verdict", "by", "egress" or "egress by". */
  readonly field: string;
  readonly expected: string;
  readonly actual: string;
}

export interface FlowResult {
  readonly flow: FlowText;
  /** The reason that the flow could not be evaluated. */
  readonly error?: string;
  readonly verdict?: SourcedVerdict;
  /** Failed expectations. Empty if the flow behaved as expected. */
  readonly differences: readonly Difference[];
}

export interface TestResult {
  readonly test: PolicyTest;
  readonly passed: boolean;
  readonly flows: readonly FlowResult[];
}

/** Evaluates every flow of a test, expanding Services to backends. A flow that cannot be evaluated fails the test. */
export async function runTest(test: PolicyTest, explainer: StateExplainer, read: PolicyReader): Promise<TestResult> {
  let failures = 0;
  async function evaluate(flow: FlowText): Promise<FlowResult> {
    const parsed = parseFlow(flow, explainer.ends);
    if ("problem" in parsed) return { flow, error: parsed.problem, differences: [] };
    const verdict = explainer.explain(parsed.flow, test.staged !== undefined);
    const differences = differencesOf(test, verdict);
    if (differences.length === 0) return { flow, verdict, differences };
    failures++;
    if (failures > MAX_SHOWN) return { flow, verdict, differences };
    const detailed = explainer.explain(parsed.flow, true);
    return { flow, verdict: await withSources(detailed, read), differences };
  }
  const flows: FlowResult[] = [];
  for (const flow of test.flows) {
    const targets = explainer.targets(flow);
    if ("problem" in targets) flows.push({ flow, error: targets.problem, differences: [] });
    else for (const target of targets.flows) flows.push(await evaluate(target));
  }
  return { test, passed: !flows.some(isFailed), flows };
}

export function isFailed({ error, differences }: FlowResult): boolean {
  return error !== undefined || differences.length > 0;
}

type DirectedSide = Outcome & Pick<SideVerdict, "isolatedBy"> & Pick<HostVerdict, "direction">;

function sidesOf({ egress, ingress, hosts = [] }: FlowVerdict): DirectedSide[] {
  const sides: DirectedSide[] = [];
  if (egress !== undefined) sides.push({ ...egress, direction: "egress" });
  if (ingress !== undefined) sides.push({ ...ingress, direction: "ingress" });
  return [...sides, ...hosts];
}

function differencesOf(test: PolicyTest, verdict: FlowVerdict): Difference[] {
  const out: Difference[] = [];
  const compare = (field: string, expected: string | undefined, actual: string): void => {
    if (expected !== undefined && expected !== actual) out.push({ field, expected, actual });
  };
  compare("verdict", test.expect, verdict.verdict);
  if (test.by !== undefined) {
    const by = test.by;
    const sides = sidesOf(verdict);
    // The expected deciding policy (`by`) must match on a side of the flow that agrees with the overall verdict: a
    // denying side for deny, or any side for allow.
    const deciding = sides.filter((side) => side.verdict === verdict.verdict);
    if (!deciding.some((side) => isDecidedBy(by, test.expect, side)))
      out.push({ field: "by", expected: by, actual: deciding.map(deciderText).join(" and ") || "no known endpoint" });
  }
  for (const direction of ["egress", "ingress"] as const) {
    if (test[direction] === undefined) continue;
    const { expect, by } = test[direction];
    const side = verdict[direction];
    if (side === undefined) {
      compare(direction, [expect, by].filter(Boolean).join(" by "), "not evaluated: not a known endpoint");
      continue;
    }
    compare(direction, expect, side.verdict);
    if (by !== undefined && !isDecidedBy(by, expect, { ...side, direction }))
      out.push({ field: `${direction} by`, expected: by, actual: deciderText({ ...side, direction }) });
  }
  compare("with staged policies enforced", test.staged, verdict.staged ?? verdict.verdict);
  return out;
}

/**
 * Returns whether the policy that a test expects (`by`) decided one side of a flow. `by` may omit the rule, the tier
 * and leading name segments. A NetworkPolicy that isolates the pod counts only if the test expects a deny, because
 * `by` alone means that one of its rules allows the flow.
 */
function isDecidedBy(text: string, expect: string | undefined, side: DirectedSide): boolean {
  const isNamed = (policy: string, name: string): boolean =>
    policy === name || policyName(policy) === name || policy.endsWith(`/${name}`);
  if (text === side.by || (text === "default" && side.by?.startsWith("default "))) return true;
  if (expect === "deny" && side.isolatedBy?.some((policy) => isNamed(policy, text))) return true;
  if (side.policy === "")
    return side.tier !== "" && [`tier ${side.tier}`, `the end of tier ${side.tier}`].includes(text);
  if (inCurrentNotation(text, side.direction) === side.by) return true;
  // The full form is "NAME ingress[2] (tier TIER)". Version 0.2 wrote "NAME, rule 2", which counts converted rules.
  const [, name = "", label, number, tier] =
    /^(.*?)(?: (\w+\[\d+\])|, rule (\d+))?(?: \(tier (.*)\))?$/.exec(text) ?? [];
  if (tier !== undefined && tier !== side.tier) return false;
  if (label !== undefined && label !== ruleLabelIn(decidedBy(side, side.direction))) return false;
  if (number !== undefined && Number(number) !== side.rule) return false;
  return isNamed(side.policy, name);
}

function deciderText(side: DirectedSide): string {
  return decidedBy(side, side.direction) || side.why;
}
