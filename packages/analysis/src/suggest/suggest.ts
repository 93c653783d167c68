import { compareStrings, formatList } from "@bulrush/base";
import { isStaged } from "@bulrush/calc";
import { convertResources, formatProblem } from "@bulrush/convert";
import { parseManifest } from "@bulrush/datastore/manifests";
import { parseAddress } from "@bulrush/ip";
import { hasPorts, objectName, type Policy, type Update } from "@bulrush/model";
import { type FlowPeer, labelVariants, localEnd, peerName, type RecordedFlow } from "@bulrush/proto/flows";
import { protocolText } from "@bulrush/verdict";
import { type BrokenConnection, replayChange } from "../replay/change-replay.ts";
import { Replayer } from "../replay/replayer.ts";
import { blindSpots, flowText, listed, type Subject } from "./blind-spots.ts";
import { flowsToOtherBackends, unrecordedDnsRule } from "./expected.ts";
import { type DraftPolicy, policyYaml } from "./policy-yaml.ts";
import { remoteEnd, rulesFor } from "./rules.ts";
import { type KnownState, type Surroundings, surroundingsOf } from "./surroundings.ts";
import { selectsAnyPod } from "./workloads.ts";

export interface SuggestInput {
  readonly namespace: string;
  readonly kind: DraftPolicy["kind"];
  /** The flows with either end in the namespace, in any order. */
  readonly flows: readonly RecordedFlow[];
  /** The start of the observed period, in Unix milliseconds. */
  readonly fromMs: number;
  readonly state: KnownState;
}

/** The messages contain text from nodes, which the caller must escape. */
export interface Draft {
  /** One document per policy. */
  readonly yaml: string;
  readonly policies: number;
  /** Why the draft would be refused, such as an exceeded budget. */
  readonly problems: readonly string[];
  /** The answered connections that the state allows, and would deny with the draft. */
  readonly broken: readonly string[];
  /** Warnings about traffic that the record cannot show, and rules that allow more than was observed. */
  readonly warnings: readonly string[];
  /** The flows that have no rule on purpose. */
  readonly notes: readonly string[];
}

const PROTOCOLS: ReadonlySet<string> = new Set(Array.from({ length: 255 }, (_, i) => protocolText(i + 1)));

/** Why a flow has no rule. */
const OMISSIONS = {
  denied: "No rule for connections that were denied, or that the current policies deny",
  dropped: "No rule for packets that a built-in rule dropped, which no policy can allow",
  unanswered: "No rule for connections that got no reply. Add one if this is one-way UDP, such as metrics or logs",
  unknown: "No rule for addresses that may have been a pod's",
  untrusted: "No rule for flows that are incomplete, or whose node is not known to have run the workload",
  local:
    "No rule for connections from a pod itself or from its own node, which need none. Add one if the client can be another replica or run on another node",
};

/** Drafts the policies of a namespace, and replays the flows against them. See docs/design/flows.md. */
export function suggestPolicies(input: SuggestInput): Draft {
  const { namespace, state } = input;
  const flows = input.flows.flatMap(labelVariants);
  const current = new Replayer(state);
  const around = surroundingsOf(state, flows.filter(isTrusted));
  // The far end of a flow is only the word of another node.
  const own = flows.filter((flow) => localEnd(flow).kind === "workload" && localEnd(flow).namespace === namespace);
  const byOmission = Map.groupBy(own, (flow) => omissionOf(flow, current));
  const usable = byOmission.get(undefined) ?? [];
  const expected = flowsToOtherBackends(usable, flows, around, current);
  const subjects = subjectsOf(namespace, [...usable, ...expected], around).map((subject) => ({
    ...subject,
    dns: unrecordedDnsRule(subject, input.fromMs, around, current),
  }));
  const policies = withUniqueNames(subjects.flatMap((subject) => policiesOf(subject, input, around)));
  const yaml = policies.map(policyYaml).join("---\n");

  const parsed = parseManifest(yaml, "draft");
  const converted = convertResources(parsed.resources);
  const added = converted.updates.filter(({ key }) => key.type === "Policy");
  const paths = new Set(added.map(({ path }) => path));
  const { replaced = [], kept = [] } = Object.groupBy(state.updates, ({ path }) =>
    paths.has(path) ? "replaced" : "kept",
  );
  const answered = flows.filter((flow) => flow.answered > 0);
  const { broken, unknown } = replayChange(state, { updates: [...kept, ...added] }, answered);
  // A rule for one node lists all of them.
  const textOf = (flow: RecordedFlow): string => flowText(flow).replace(/^node:\S+/, "a node");
  const isProbe = ({ source, destination, node, protocol, port = 0 }: RecordedFlow): boolean =>
    peerName(source) === `node:${node}` &&
    protocol === "tcp" &&
    around.workloads.of(destination)?.probePorts?.includes(port) === true;
  const drafted = new Set(usable.map(textOf));
  const omitted = (reason: keyof typeof OMISSIONS): string[] => {
    const texts = (byOmission.get(reason) ?? []).filter((flow) => !isProbe(flow)).map(textOf);
    return listed(OMISSIONS[reason], new Set(texts).difference(drafted));
  };
  return {
    yaml,
    policies: policies.length,
    problems: [...parsed.problems, ...converted.problems]
      .filter(({ severity }) => severity === "error")
      .map(formatProblem),
    broken: broken.map(brokenText),
    notes: omitted("denied"),
    warnings: [
      ...(["unanswered", "unknown", "untrusted", "local"] as const).flatMap(omitted),
      ...listed(
        "The replay cannot tell whether the draft allows",
        unknown.map(({ flow }) => flowText(flow)),
      ),
      ...listed(
        "Rules also allow clients that have so far reached only other backends of a Service",
        expected.map(textOf),
      ),
      ...blindSpots(input, subjects, policies, around),
      ...listed(
        "Applying the draft replaces",
        replaced.flatMap(({ key }) => (key.type === "Policy" ? objectName(key) : [])),
      ),
      ...listed("Existing policies stay in effect and may allow more", allowingPolicies(kept, subjects, current)),
    ],
  };
}

/**
 * Returns false for a flow that could widen its rule: a quote in a label would end a Calico selector's string, and a
 * rule without a valid protocol or port would allow all.
 */
function isTrusted({ unverified, source, destination, protocol, port = 0 }: RecordedFlow): boolean {
  const isWellFormed = ({ kind, address, namespace = "", labels }: FlowPeer): boolean =>
    (kind === "hidden" || parseAddress(address) !== undefined) &&
    (kind !== "workload" || labels !== undefined) &&
    /^[\w./-]*$/.test([namespace, ...Object.entries(labels ?? {}).flat()].join(""));
  const isValidPort = hasPorts(protocol) ? port > 0 && port <= 65_535 : port === 0;
  return !unverified && PROTOCOLS.has(protocol) && isValidPort && [source, destination].every(isWellFormed);
}

function omissionOf(flow: RecordedFlow, current: Replayer): keyof typeof OMISSIONS | undefined {
  const { source, destination, decision } = flow;
  if (decision.verdict === "deny") return decision.builtIn === undefined ? "denied" : "dropped";
  if (flow.answered === 0) return "unanswered";
  if (!isTrusted(flow)) return "untrusted";
  if (remoteEnd(flow).kind === "unknown") return "unknown";
  // The kubelet does not probe through a Service, so such a client may also run elsewhere.
  if (source.kind === "node" && source.name === flow.node && flow.service === undefined) return "local";
  if (source.address === destination.address && decision.policy === "") return "local";
  return current.replay(flow).verdict === "deny" ? "denied" : undefined;
}

/** Returns one subject for each distinct selector of the workloads that have flows and still exist. */
function subjectsOf(namespace: string, flows: readonly RecordedFlow[], { workloads }: Surroundings): Subject[] {
  const byWorkload = Map.groupBy(flows, (flow) => workloads.of(localEnd(flow)));
  const all = workloads.in(namespace);
  const subjects = new Map<string, Subject>();
  for (const workload of all) {
    if (workloads.isGone(workload)) continue;
    const selector = workloads.selector(workload);
    const key = JSON.stringify(selector.toSorted((a, b) => compareStrings(a.key, b.key)));
    if (subjects.has(key)) continue;
    const members = all.filter((other) => selectsAnyPod(selector, other));
    subjects.set(key, { workload, selector, members, flows: members.flatMap((each) => byWorkload.get(each) ?? []) });
  }
  return [...subjects.values()].filter((subject) => subject.flows.length > 0);
}

function policiesOf(subject: Subject, { kind, namespace }: SuggestInput, around: Surroundings): DraftPolicy[] {
  const { workload, members, selector, flows, dns } = subject;
  const directionsOf = (some: readonly RecordedFlow[]) =>
    (["ingress", "egress"] as const).map((direction) => {
      const own = some.filter((flow) => flow.direction === direction);
      return { direction, rules: rulesFor(own, around, kind === "calico") };
    });
  const { main = [], portless } = Object.groupBy(flows, ({ protocol }) =>
    kind === "calico" || ["tcp", "udp", "sctp"].includes(protocol) ? "main" : "portless",
  );
  const directions = directionsOf(main).map(({ direction, rules }) => ({
    direction,
    rules: direction === "egress" && dns ? [...rules, dns] : rules,
  }));
  const comments = [formatList(members.map((each) => `${each.kind} ${each.name}`))];
  // A dot in the name of a Calico policy would name a tier.
  const policy = { kind, namespace, name: workload.name.replaceAll(".", "-"), comments, selector, directions };
  if (portless === undefined) return [policy];
  const companion: DraftPolicy = {
    ...policy,
    kind: "calico",
    name: `${policy.name}-portless`,
    comments: [...comments, "A Kubernetes NetworkPolicy could allow these protocols only by opening every port."],
    directions: directionsOf(portless).filter(({ rules }) => rules.length > 0),
  };
  return [policy, companion];
}

function withUniqueNames(policies: readonly DraftPolicy[]): DraftPolicy[] {
  const used = new Set<string>();
  return policies.map((policy) => {
    let { name } = policy;
    for (let i = 2; used.has(name); i++) name = `${policy.name}-${i}`;
    used.add(name);
    return { ...policy, name };
  });
}

function brokenText({ flow, causes }: BrokenConnection): string {
  return `${flowText(flow)}: ${causes.join("; ")}, because that end has no usable record of it`;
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
