import { compareStrings, formatList, getOrInsert, pluralize, pushAll } from "@bulrush/base";
import { isStaged } from "@bulrush/calc";
import { convertResources, formatProblem } from "@bulrush/convert";
import { parseManifest } from "@bulrush/datastore/manifests";
import { formatAddress, isHostCidr } from "@bulrush/ip";
import { objectName, type Policy, type Update } from "@bulrush/model";
import { labelVariants, localEnd, type RecordedFlow } from "@bulrush/proto/flows";
import { DIRECTIONS } from "../lint/policy-view.ts";
import { realTraffic, replayChange } from "../replay/change-replay.ts";
import { withKnownDomains } from "../replay/known-domains.ts";
import type { Registration } from "../repository/registrations.ts";
import type { Replayer } from "../replay/replayer.ts";
import { type AppliedPolicies, appliedPolicies } from "./applied-policies.ts";
import { blindSpots, blindFlowText, listed, type Subject } from "./blind-spots.ts";
import { DenyRules, type OpenedFlow } from "./deny-rules.ts";
import { EarlierDraft } from "./earlier-draft.ts";
import { narrowRule } from "./narrow-rules.ts";
import { isTrusted, type Omission, omissionMessages, omissionOf } from "./omissions.ts";
import { flowsToOtherBackends } from "./other-backends.ts";
import { withFreeNames } from "./policy-names.ts";
import { type DraftPolicy, policyYaml } from "./policy-yaml.ts";
import { platformRules, unresolvedRegistrations } from "./platform-rules.ts";
import { Repair } from "./repair.ts";
import { type DraftResolvers, findResolvers } from "./resolvers.ts";
import { allows, isLookup, nameOf, remoteEnd, type DraftRule, rulesFor } from "./rules.ts";
import { type KnownState, type Surroundings, surroundingsOf } from "./surroundings.ts";
import { matchesTerms, selectsAnyPod } from "./workloads.ts";

export interface SuggestInput {
  readonly namespaces: readonly string[];
  /** Whether to also allow the connections that worked in the period, and now only lack an Allow rule. */
  readonly repairs?: boolean;
  /** The only kind to draft. By default, Calico policies have what Kubernetes ones cannot say. */
  readonly kind?: DraftPolicy["kind"] | undefined;
  /** The flows with either end in the namespaces, in any order. */
  readonly flows: readonly RecordedFlow[];
  /** The start of the observed period, in Unix milliseconds. */
  readonly fromMs: number;
  readonly state: KnownState;
  /** The Services that the API server calls. */
  readonly registrations?: readonly Registration[];
}

/** The messages contain text from nodes, which the caller must escape. */
export interface Draft {
  readonly namespace: string;
  /** One document for each policy that is new or changed. */
  readonly yaml: string;
  readonly policies: number;
  readonly hasCalicoPolicies: boolean;
  /** Whether existing rules may or may not allow a flow, because the user may not read its peer. */
  readonly hasUndecidedFlows: boolean;
  /** Whether a flow has no rule because a policy denies or denied it. */
  readonly hasDeniedFlows: boolean;
  /** The number of workloads that have traffic. */
  readonly workloads: number;
  /** Why the draft would be refused, such as an exceeded budget. */
  readonly problems: readonly string[];
  /** The connections that the state allows, and would deny with the draft. */
  readonly broken: readonly string[];
  /** The connections that a Deny rule closes and the draft would allow, each with that rule. */
  readonly opened: readonly string[];
  /** Limits of the record and of the rules, each with an action, the most important first. */
  readonly warnings: readonly string[];
  /** The flows that have no rule on purpose. */
  readonly notes: readonly string[];
}

/** What the drafts of all namespaces share. Computing it for each would take quadratic time. */
interface Shared {
  readonly input: SuggestInput;
  readonly cluster: Surroundings;
  readonly resolvers: DraftResolvers;
  readonly applied: AppliedPolicies;
  readonly repair: Repair | undefined;
  readonly denyRules: DenyRules;
  /** The flows that a Deny rule closes, and that rules of the usual width would allow. */
  readonly closed: ByNamespace;
  /** Has every label variant of the recorded flows. */
  readonly isTrafficByFlow: ReadonlyMap<RecordedFlow, boolean>;
  /** Those variants, by the namespace of either end. */
  readonly flows: ByNamespace;
  readonly withInferredDomain: ByNamespace;
}

type ByNamespace = ReadonlyMap<string | undefined, readonly RecordedFlow[]>;

/** The policies of a namespace, whose description needs the replay of all drafts. */
interface UncheckedDraft {
  readonly namespace: string;
  readonly yaml: string;
  describe(check: DraftCheck): Draft;
}

/** Returns a draft for each namespace, and replays the flows against all of them together. See docs/design/flows.md. */
export function suggestPolicies(input: SuggestInput): Draft[] {
  const { namespaces, state } = input;
  const recorded = withKnownDomains(input.flows);
  const withInferredDomain = input.flows.filter((flow, index) => flow !== recorded[index]);
  const traffic = realTraffic(recorded);
  const isTrafficByFlow = new Map<RecordedFlow, boolean>();
  for (const flow of recorded) {
    for (const variant of labelVariants(flow)) isTrafficByFlow.set(variant, traffic.has(flow));
  }
  const flows = [...isTrafficByFlow.keys()];
  const trusted = flows.filter(isTrusted);
  const cluster = surroundingsOf(state, trusted);
  const applied = appliedPolicies(state);
  const shared: Shared = {
    input,
    cluster,
    resolvers: findResolvers(state, trusted, cluster),
    applied,
    repair: input.repairs ? new Repair(state.updates, applied.current) : undefined,
    denyRules: new DenyRules(state.updates, applied.current),
    closed: new Map(),
    isTrafficByFlow,
    flows: byEitherNamespace(flows),
    withInferredDomain: byEitherNamespace(withInferredDomain),
  };
  let drafts = namespaces.map((namespace) => draftNamespace(namespace, shared));
  let outcome = applyDrafts(drafts, trusted, shared);
  // Most Deny rules precede the drafts and need no exception, so rules are narrowed only for what a replay finds open.
  if (outcome.opened.length > 0) {
    const closed = byEitherNamespace(outcome.opened.map(({ flow }) => flow));
    drafts = namespaces.map((namespace) => draftNamespace(namespace, { ...shared, closed }));
    outcome = applyDrafts(drafts, trusted, shared);
  }
  const checkOf = checkDrafts(outcome, shared);
  return drafts.map((draft) => draft.describe(checkOf(draft.namespace)));
}

function byEitherNamespace(flows: readonly RecordedFlow[]): ByNamespace {
  const groups = new Map<string | undefined, RecordedFlow[]>();
  for (const flow of flows) {
    const namespaces = new Set([flow.source.namespace, flow.destination.namespace]);
    for (const namespace of namespaces) getOrInsert(groups, namespace, () => []).push(flow);
  }
  return groups;
}

/** A rule that allows one node allows all nodes, so messages do not tell them apart. */
function textOf(flow: RecordedFlow): string {
  return blindFlowText(flow).replace(/^node:\S+/, "a node");
}

function draftNamespace(namespace: string, shared: Shared): UncheckedDraft {
  const { input, cluster, resolvers, repair, denyRules, isTrafficByFlow } = shared;
  const flows = shared.flows.get(namespace) ?? [];
  const earlier = new EarlierDraft(namespace, shared.applied);
  const deniedThen = new Set(flows.filter(({ decision }) => decision.verdict === "deny").map(textOf));
  const denialOf = (flow: RecordedFlow): Omission | undefined => {
    if (denyRules.closesByNewLabels(flow)) return "blocked";
    if (repair === undefined) return earlier.isDeniedByOthers(flow) ? "deniedNow" : undefined;
    // A sender's node allows the datagrams that the receiver's node denies.
    if (flow.answered === 0 && deniedThen.has(textOf(flow)) && earlier.isDenied(flow)) return "denied";
    // A repair applies to all pods of a workload, so it would also release a quarantined one.
    if (earlier.isDenied(flow) && denyRules.closesForSome(flow)) return "blocked";
    const isBlocked = earlier.isDeniedByOthers(flow) ? !repair.lacksOnlyAllow(flow) : repair.isDeniedByPeer(flow);
    return isBlocked ? "blocked" : undefined;
  };
  const isAllowed = (flow: RecordedFlow): boolean => !earlier.isDeniedByOthers(flow);
  // A pod's rules come from the flows that its own node recorded, because another node could forge the remote end.
  const own = flows.filter((flow) => localEnd(flow).kind === "workload" && localEnd(flow).namespace === namespace);
  const byOmission = Map.groupBy(own, (flow) => {
    const omission = omissionOf(flow, isTrafficByFlow.get(flow) === true, cluster);
    if (omission === "unanswered" && deniedThen.has(textOf(flow))) return "denied";
    return omission ?? denialOf(flow);
  });
  const usable = byOmission.get(undefined) ?? [];
  const expected = flowsToOtherBackends(usable, flows, cluster).filter((flow) => denialOf(flow) === undefined);
  const repaired = new Set(repair ? [...usable, ...expected].filter((flow) => !isAllowed(flow)) : []);
  const subjects = subjectsOf(namespace, [...usable, ...expected], cluster);
  const registrations = input.registrations ?? [];
  const deniedNeeds: string[] = [];
  const unnamed = subjects.flatMap((subject) => {
    // A workload whose lookups are repaired gets the usual rule for DNS. No other rule goes beyond what worked.
    const repairsDns = subject.flows.some(
      (flow) => repaired.has(flow) && flow.direction === "egress" && isLookup(flow),
    );
    const mayAllow = (flow: RecordedFlow): boolean =>
      isAllowed(flow) || (repairsDns && flow.direction === "egress" && denialOf(flow) === undefined);
    const isClosed = (flow: RecordedFlow): boolean => denyRules.closesForAll(flow);
    const platform = { resolvers, registrations, isAllowed: mayAllow, isClosed };
    const { rules, denied } = platformRules(subject, platform, cluster);
    pushAll(deniedNeeds, denied);
    const closed = flowsAt(subject, shared.closed.get(namespace) ?? []);
    const required = rules.flatMap((rule) => narrowRule(rule, closed, "platform"));
    return policiesOf(subject, required, closed, shared, earlier);
  });
  const policies = withFreeNames(unnamed, earlier.taken, input.state);
  const undecided = usable.filter((flow) => earlier.selectsHiddenPeer(flow));
  const yaml = policies.map((policy) => policyYaml(policy, namespace)).join("---\n");

  const drafted = new Set(usable.map(textOf));
  const omitted = (reason: Omission, more: readonly RecordedFlow[] = []): string[] => {
    const omittedFlows = [...(byOmission.get(reason) ?? []), ...more];
    const withoutRule = new Set(omittedFlows.map(textOf)).difference(drafted);
    return omissionMessages(reason, withoutRule);
  };
  const denials = [...omitted("denied"), ...omitted("deniedNow"), ...omitted("blocked")];
  const repairs = new Set([...repaired].map(textOf));
  const withInferredDomain = shared.withInferredDomain.get(namespace) ?? [];
  const describe = ({ problems, broken, opened, uncertain }: DraftCheck): Draft => ({
    namespace,
    yaml,
    policies: policies.length,
    hasCalicoPolicies: policies.some(({ kind }) => kind === "calico"),
    hasUndecidedFlows: undecided.length > 0,
    hasDeniedFlows: denials.length > 0,
    workloads: subjects.length,
    problems,
    broken,
    opened,
    notes: [
      ...denials,
      ...omitted("unanswered"),
      ...listed(
        "No rule for addresses that a drafted domain name covers. Add one if a client dials the address itself",
        input.kind === "kubernetes" ? [] : withInferredDomain.map(blindFlowText),
      ),
    ],
    warnings: [
      ...listed(
        `New rules allow ${pluralize(repairs.size, "connection")} that worked in the period and that the current policies deny. Delete the rule of any that you closed on purpose`,
        repairs,
        Infinity,
      ),
      ...listed(
        "The output relies on an unconfirmed trial. Confirm both together, or roll it back and draft again",
        policies.length > 0 ? earlier.pending() : [],
      ),
      ...omitted("uncertain", uncertain),
      ...listed(
        "New rules allow what the applied draft denies. If you denied it on purpose, delete them or use --since",
        usable.filter((flow) => !repaired.has(flow) && earlier.isDenied(flow)).map(textOf),
      ),
      ...listed(
        'Whether the existing rules allow peers that you may not read is unknown, and a new rule could widen them. Check with "bulrushctl flows --verdict deny"',
        undecided.map(blindFlowText),
      ),
      ...listed("Other policies deny traffic that Kubernetes needs, so it gets no rule. Review them for", deniedNeeds),
      ...listed(
        "The API server calls Services whose target port is unknown. Allow that port from any address",
        unresolvedRegistrations(namespace, registrations, cluster),
      ),
      ...listed(
        "Neither the record nor the readable objects show the cluster's resolver. Check that it is",
        resolvers.isAssumed && policies.length > 0 ? [resolvers.servers.service] : [],
      ),
      ...blindSpots({ namespace, fromMs: input.fromMs }, subjects, policies, cluster),
      ...omitted("local"),
      ...omitted("stray"),
      ...listed(
        "Other policies stay in effect and may allow more. Review",
        allowingPolicies(earlier.others, subjects, earlier.current),
      ),
    ],
  });
  return { namespace, yaml, describe };
}

interface DraftCheck extends Pick<Draft, "problems" | "broken" | "opened"> {
  /** The flows whose verdict with the draft is unknown, and the unverified ones that it would break. */
  readonly uncertain: readonly RecordedFlow[];
}

/** The result of applying all drafts. */
interface Outcome {
  /** By namespace. */
  readonly problems: ReadonlyMap<string, readonly string[]>;
  readonly after: Pick<KnownState, "updates">;
  readonly opened: readonly OpenedFlow[];
}

/** Validates the text of the drafts, adds them to the state, and finds the flows for which they override a Deny rule. */
function applyDrafts(
  drafts: readonly UncheckedDraft[],
  flows: readonly RecordedFlow[],
  { input: { state }, denyRules }: Shared,
): Outcome {
  const problems = new Map<string, string[]>();
  const added = drafts.flatMap(({ namespace, yaml }) => {
    const parsed = parseManifest(yaml, "draft");
    const converted = convertResources(parsed.resources);
    const errors = [...parsed.problems, ...converted.problems].filter(({ severity }) => severity === "error");
    problems.set(namespace, errors.map(formatProblem));
    return converted.updates.filter(({ key }) => key.type === "Policy");
  });
  const addedPaths = new Set(added.map(({ path }) => path));
  const kept = state.updates.filter(({ path }) => !addedPaths.has(path));
  const after = { updates: [...kept, ...added] };
  return { problems, after, opened: denyRules.openedBy(after.updates, flows) };
}

/** Replays the recorded flows against the drafts. Returns a function that gives the findings for one namespace. */
function checkDrafts(
  { problems, after, opened }: Outcome,
  { input: { state, flows }, denyRules }: Shared,
): (namespace: string) => DraftCheck {
  // A flow that the manager could not check may be forged, so it causes a warning, but must not block the draft.
  const { verified = [], unverified = [] } = Object.groupBy(flows, (flow) =>
    flow.unverified ? "unverified" : "verified",
  );
  const { broken, unknown } = replayChange(state, after, verified);
  const mayBreak = unverified.length === 0 ? [] : replayChange(state, after, unverified).broken;
  const brokenFlows = byEitherNamespace(
    broken.map(({ flow }) => flow).filter((flow) => !denyRules.closesByNewLabels(flow)),
  );
  const causes = new Map(opened.map(({ flow, cause }) => [flow, cause]));
  const openedFlows = byEitherNamespace([...causes.keys()]);
  const uncertainFlows = byEitherNamespace([...unknown, ...mayBreak].map(({ flow }) => flow));
  return (namespace) => ({
    problems: problems.get(namespace) ?? [],
    broken: brokenFlows.get(namespace)?.map(blindFlowText) ?? [],
    opened: openedFlows.get(namespace)?.map((flow) => `${blindFlowText(flow)} (${causes.get(flow)})`) ?? [],
    uncertain: uncertainFlows.get(namespace) ?? [],
  });
}

/** Returns the flows from or to a subject's pods as those pods' nodes would record them, whichever end did. */
function flowsAt({ workload, selector }: Subject, flows: readonly RecordedFlow[]): RecordedFlow[] {
  const atBothEnds = flows.flatMap((flow) => DIRECTIONS.map((direction) => ({ ...flow, direction })));
  return atBothEnds.filter((flow) => {
    const { namespace, labels = {} } = localEnd(flow);
    return namespace === workload.namespace && matchesTerms(selector, labels);
  });
}

/** Returns one subject for each distinct selector of the workloads that have flows and still exist. */
function subjectsOf(namespace: string, flows: readonly RecordedFlow[], { workloads }: Surroundings): Subject[] {
  const byWorkload = Map.groupBy(flows, (flow) => workloads.of(localEnd(flow)));
  const all = workloads.in(namespace);
  const subjects = new Map<string, Subject>();
  // Versions share a policy, which gets the shortest of their names.
  const byPreference = all.toSorted((a, b) => Number(b.exists) - Number(a.exists) || a.name.length - b.name.length);
  for (const workload of byPreference) {
    if (workloads.isGone(workload)) continue;
    const selector = workloads.selector(workload);
    const key = JSON.stringify(selector.toSorted((a, b) => compareStrings(a.key, b.key)));
    if (subjects.has(key)) continue;
    const members = all.filter((other) => selectsAnyPod(selector, other));
    subjects.set(key, { workload, selector, members, flows: members.flatMap((each) => byWorkload.get(each) ?? []) });
  }
  const active = [...subjects.values()].filter((subject) => subject.flows.length > 0);
  return active.sort((a, b) => compareStrings(a.workload.name, b.workload.name));
}

/**
 * Returns a subject's policy and its Calico companion, with the rules that the applied drafts lack.
 *
 * Workloads share no policy, although that would shorten the draft. Policies take effect one by one, and the first one
 * isolates a pod, so the rules in a shared policy would be missing for a moment.
 *
 * @param required The rules that do not come from the record. A flow that one of them allows needs no other.
 * @param closed The flows that the other rules must not allow.
 */
function policiesOf(
  subject: Subject,
  required: readonly DraftRule[],
  closed: readonly RecordedFlow[],
  { input: { kind }, cluster }: Shared,
  earlier: EarlierDraft,
): DraftPolicy[] {
  const { workload, members, selector, flows } = subject;
  // A dot in the name of a Calico policy would name a tier.
  const name = workload.name.replaceAll(".", "-");
  const names = formatList(members.map((each) => `${each.kind} ${each.name}`));
  const withExisting = (policy: DraftPolicy): DraftPolicy => ({
    ...policy,
    existing: earlier.find(policy, flows.map(localEnd)),
  });
  const common = { selector, rules: [] };
  const main = withExisting({ ...common, kind: kind ?? "kubernetes", name, comment: names, isolates: DIRECTIONS });
  const comment = `${names}: a Kubernetes NetworkPolicy cannot name a domain or the API server, or allow a protocol without ports`;
  const companion = withExisting({ ...common, kind: "calico", name: `${name}-calico`, comment, isolates: [] });

  const isMissing = (flow: RecordedFlow): boolean => !earlier.allows(flow, main.existing !== undefined);
  const withRules = (
    policy: DraftPolicy,
    policyFlows: readonly RecordedFlow[] = [],
    fixed: readonly DraftRule[] = [],
  ): DraftPolicy => {
    const draft = (from: readonly RecordedFlow[]): DraftRule[] =>
      rulesFor(from, cluster, policy.kind === "calico").flatMap((rule) => narrowRule(rule, closed, "record"));
    const known = draft(policyFlows);
    const missing = known.flatMap((rule) =>
      flowsOfListedNodes(rule).some(isMissing) ? rule.flows : rule.flows.filter(isMissing),
    );
    const missingFixed = fixed.filter((rule) => rule.flows.some(isMissing));
    return { ...policy, known: [...fixed, ...known], rules: [...missingFixed, ...draft(missing)] };
  };
  const remaining = flows.filter((flow) => !required.some((rule) => allows(rule, flow)));
  const flowsByPolicy = Object.groupBy(remaining, (flow) => {
    if (kind === "calico") return "main";
    if (!["tcp", "udp", "sctp"].includes(flow.protocol)) return "companion";
    return kind === undefined && nameOf(flow, cluster) ? "companion" : "main";
  });
  const policies = [withRules(main, flowsByPolicy.main, required)];
  // A Kubernetes-only draft has no rule for a protocol without ports, because that rule would have to open every port.
  if (kind === undefined) policies.push(withRules(companion, flowsByPolicy.companion));
  const isNeeded = flows.some(isMissing) || policies.some(({ rules }) => rules.length > 0);
  if (!isNeeded) return [];
  return policies.filter(({ rules, isolates, existing }) => rules.length > 0 || (isolates.length > 0 && !existing));
}

/** Returns a flow for each address in a rule that has to list the nodes, so that an applied draft gets the new ones. */
function flowsOfListedNodes({ peers, flows, reviews }: DraftRule): RecordedFlow[] {
  const flow = flows.find((each) => remoteEnd(each).kind === "node");
  if (flow === undefined || !("blocks" in peers) || !reviews.includes("nodes")) return [];
  const role = flow.direction === "egress" ? "destination" : "source";
  const addresses = peers.blocks.flatMap(({ cidr }) => (isHostCidr(cidr) ? formatAddress(cidr) : []));
  return addresses.map((address) => ({ ...flow, [role]: { kind: "external", name: address, address } }));
}

/** Names the enforced policies that select a subject and have an Allow rule. */
function allowingPolicies(updates: readonly Update[], subjects: readonly Subject[], current: Replayer): string[] {
  const pods = subjects.flatMap(({ flows }) => flows.slice(0, 1).map(localEnd));
  return updates.flatMap(({ key, value }) => {
    if (key.type !== "Policy" || isStaged(key)) return [];
    const { selector, inbound_rules, outbound_rules } = value as Policy;
    const hasAllow = [...inbound_rules, ...outbound_rules].some(({ action }) => (action || "allow") === "allow");
    return hasAllow && pods.some((pod) => current.maySelect(selector, pod)) ? objectName(key) : [];
  });
}
