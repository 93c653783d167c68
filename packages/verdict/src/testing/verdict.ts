import {
  entriesOf,
  type View,
  hasType,
  orderedTiers,
  policiesFor,
  actionOf,
  withSetDomains,
} from "@bulrush/calc/testing";
import type { HostEndpoint, Policy, Rule, WorkloadEndpoint } from "@bulrush/model";
import type { ExplainStep } from "../flow/flow.ts";
import { findRuleMismatch, type Packet } from "./packet.ts";

/** An evaluation step without its human-readable reason. */
type NaiveStep = Omit<ExplainStep, "why">;

/**
 * The expected verdict for a packet at one endpoint. `reasons` lists the evaluation cases that occurred, so that tests
 * can check their coverage.
 */
export interface NaiveVerdict {
  /**
   * The policy verdict. "none" means that this stage of host endpoint policy, such as pre-DNAT, leaves the decision to
   * the next stage.
   */
  readonly verdict: "allow" | "deny" | "none";
  readonly tier: string;
  readonly policy: string;
  readonly rule: number | null;
  readonly steps: readonly NaiveStep[];
  readonly reasons: readonly string[];
}

/** A policy stage. Workloads have only "normal". Host endpoints also have doNotTrack, preDNAT and applyOnForward. */
export type Stage = "normal" | "untracked" | "pre-dnat" | "forward";

function isInStage(policy: Policy, stage: Stage): boolean {
  if (stage === "untracked") return policy.untracked === true;
  if (stage === "pre-dnat") return policy.pre_dnat === true && policy.untracked !== true;
  if (policy.untracked === true || policy.pre_dnat === true) return false;
  return stage === "normal" || policy.apply_on_forward === true;
}

/** Returns whether a host endpoint has any enforced or staged policy for the stage and direction. */
export function hasStagePolicy(
  view: View,
  endpoint: HostEndpoint,
  direction: "ingress" | "egress",
  stage: Stage,
): boolean {
  return policiesFor(view, endpoint).some(({ policy }) => isInStage(policy, stage) && hasType(policy, direction));
}

/**
 * Evaluates a packet at one endpoint directly from the datastore contents, as a test oracle.
 *
 * The first matching allow, deny or pass rule ends a tier. If no rule matches, a tier with an enforced policy applies
 * its default action. Profiles follow the tiers, and the final default is deny.
 */
export function evaluateNaively(
  view: View,
  endpoint: WorkloadEndpoint | HostEndpoint,
  direction: "ingress" | "egress",
  packet: Packet,
  stage: Stage = "normal",
): NaiveVerdict {
  const steps: NaiveStep[] = [];
  const reasons: string[] = [];
  const toVerdict = (step: NaiveStep, reason: string): NaiveVerdict => {
    const { tier, policy, rule, action } = step;
    if (step.outcome === "ended") steps.push(step);
    reasons.push(reason);
    return { verdict: action === "allow" ? "allow" : "deny", tier, policy, rule, steps, reasons };
  };
  const defaultDeny: NaiveStep = { tier: "", policy: "", rule: null, outcome: "ended", action: "deny" };
  if ("state" in endpoint && endpoint.state === "inactive") return toVerdict(defaultDeny, "inactive");

  /** Returns the step of the first matching allow, deny or pass rule, if any. */
  const tryRules = (tier: string, policy: string, rules: readonly Rule[]): NaiveStep | undefined => {
    for (const [index, rule] of rules.entries()) {
      const mismatch = findRuleMismatch(view.contents, rule, packet, "state" in endpoint);
      if (mismatch !== undefined) {
        steps.push({ tier, policy, rule: index, outcome: mismatch.outcome, action: "none" });
        reasons.push(mismatch.outcome === "omitted" ? mismatch.why : `not-matched ${mismatch.why}`);
        continue;
      }
      const action = actionOf(rule);
      const step: NaiveStep = { tier, policy, rule: index, outcome: "matched", action };
      steps.push(step);
      if (action !== "log") return step;
      reasons.push("log");
    }
    return undefined;
  };

  const lists = direction === "ingress" ? "inbound_rules" : "outbound_rules";
  const policies = policiesFor(view, endpoint).filter(
    ({ policy }) => isInStage(policy, stage) && hasType(policy, direction),
  );
  tiers: for (const tier of orderedTiers(view, policies)) {
    let isEnforced = false;
    for (const { key, policy } of tier.policies) {
      const text = key.namespace === "" ? `${key.kind}/${key.name}` : `${key.kind}/${key.namespace}/${key.name}`;
      if (key.kind.startsWith("Staged")) {
        steps.push({ tier: tier.name, policy: text, rule: null, outcome: "skipped", action: "none" });
        reasons.push("staged");
        continue;
      }
      isEnforced = true;
      const rules = direction === "egress" ? withSetDomains(view.contents, policy) : policy.inbound_rules;
      const step = tryRules(tier.name, text, rules);
      if (step?.action === "pass") {
        reasons.push("pass");
        continue tiers;
      }
      if (step !== undefined) return toVerdict(step, `${step.action} by a policy`);
    }
    if (!isEnforced) {
      reasons.push("tier without an enforced policy");
      continue;
    }
    // Tier defaults do not apply to doNotTrack and preDNAT, which fall through to normal policy.
    if (stage === "untracked" || stage === "pre-dnat") continue;
    const action = tier.action === "Pass" ? "pass" : "deny";
    const step: NaiveStep = { tier: tier.name, policy: "", rule: null, outcome: "ended", action };
    if (action === "deny") return toVerdict(step, tier.action === "" ? "end of an unknown tier" : "end of a tier");
    steps.push(step);
    reasons.push("end of a tier that passes");
  }
  if (stage !== "normal") return { verdict: "none", tier: "", policy: "", rule: null, steps, reasons };
  for (const id of endpoint.profile_ids) {
    const profile = entriesOf(view.contents, "ProfileRules").find(([key]) => key.name === id)?.[1];
    const step = tryRules("", `profile/${id}`, profile === undefined ? [{ action: "deny" }] : profile[lists]);
    // No tier follows the profiles, so pass skips to the next profile.
    if (step?.action === "pass") {
      reasons.push("pass in a profile");
      continue;
    }
    if (step !== undefined)
      return toVerdict(step, profile === undefined ? "unknown profile" : `${step.action} by a profile`);
  }
  return toVerdict(defaultDeny, endpoint.profile_ids.length === 0 ? "no profile" : "no profile decided");
}
