import { formatList } from "@bulrush/base";
import type { IpSetDescription, LabeledItem } from "@bulrush/calc";
import { type Address, formatAddress } from "@bulrush/ip";
import { type Direction, ORCHESTRATOR_LABEL } from "@bulrush/model";
import type { DataplaneRule } from "@bulrush/proto";
import type { ListVerdict, PolicyLists } from "./evaluate-policies.ts";
import { type ExplainStep, ruleListOf, type SideVerdict } from "./flow.ts";
import { ruleIndex, ruleName } from "./kubernetes-cause.ts";
import { isKubernetesPolicy, policyName } from "./policy-name.ts";
import { type MatchContext, matchRule, protocolName, rangeText } from "./match-rule.ts";
import { missingRule } from "./missing-rule.ts";
import { itemName, labelFacts, nodesText, podsText } from "./selector-text.ts";

/** The other end of the flow, from the view of the pod whose policy is evaluated. */
interface Peer {
  readonly direction: Direction;
  /** The pod's name, or else the address or domain name. */
  readonly name: string;
  readonly address: Address | undefined;
  readonly pod: LabeledItem | undefined;
  /** True if the address may belong to a pod outside the node's scope. */
  readonly isUnknown: boolean;
}

const VERBS = { allow: "allows", deny: "denies", pass: "passes", log: "logs" } as const;

/**
 * Restates a pod's evaluation steps so that each rule of a Kubernetes policy is one step, which says what the rule
 * matches and how the flow differs. Adds the missing rule if the pod is isolated. The steps of Calico policies are kept.
 */
export function explainKubernetesRules(
  context: MatchContext,
  { direction }: PolicyLists,
  verdict: ListVerdict,
): Partial<Pick<SideVerdict, "steps" | "why" | "missingRule">> {
  const { state, packet } = context;
  const address = direction === "ingress" ? packet.source : packet.destination;
  const items = (address && context.itemsAt?.(address, "endpoint")) ?? [];
  const pod = items.find(({ labels }) => labels.get(ORCHESTRATOR_LABEL) === "k8s");
  const name = address ? (pod ? itemName(pod, address) : formatAddress(address)) : (packet.domain ?? "the peer");
  const isUnknown = Boolean(context.isScoped && address && !pod && !context.itemsAt?.(address, "node").length);
  const peer: Peer = { direction, name, address, pod, isUnknown };
  const calicoTiers = new Set(
    verdict.steps.flatMap(({ policy, tier }) => (policy === "" || isKubernetesPolicy(policy) ? [] : tier)),
  );
  const groups = Map.groupBy(verdict.steps, (step) =>
    isKubernetesPolicy(step.policy) ? `${step.policy} ${ruleIndex(state, direction, step)}` : step,
  );
  const steps = [...groups.values()].flatMap((group): ExplainStep | [] => {
    const step = group.at(-1) as ExplainStep;
    if (!isKubernetesPolicy(step.policy)) {
      if (step === verdict.steps.at(-1) && verdict.by !== undefined)
        return { ...step, outcome: "ended", by: "default", why: verdict.why };
      // The tiers of cluster-scoped Kubernetes policies always pass what no rule matches.
      return step.policy === "" && step.action === "pass" && !calicoTiers.has(step.tier) ? [] : step;
    }
    if (step.rule === null) return { ...step, by: policyName(step.policy) };
    const all = state.policies.get(step.policy)?.policy[ruleListOf(direction)] ?? [];
    const isMatch = step.outcome === "matched";
    const rules = (isMatch ? [step] : group).flatMap(({ rule }) => all[rule ?? -1] ?? []);
    const why = ruleText(context, peer, rules, isMatch);
    return { ...step, outcome: isMatch ? "matched" : "not-matched", by: ruleName(state, direction, step), why };
  });
  const last = steps.at(-1);
  return {
    steps,
    ...(last && isKubernetesPolicy(verdict.policy) && { why: `the rule ${last.why}` }),
    ...(verdict.isolatedBy && { missingRule: missingRule(packet, direction, pod, isUnknown) }),
  };
}

/** Describes the converted rules of one Kubernetes rule, which are the product of its peers and protocols. */
function ruleText(context: MatchContext, peer: Peer, rules: readonly DataplaneRule[], isMatch: boolean): string {
  const verb = VERBS[rules[0]?.action ?? "allow"];
  const toward = peer.direction === "ingress" ? "from" : "to";
  const list = (format: (rule: DataplaneRule) => string): string => formatList([...new Set(rules.map(format))]);
  const ports = list((rule) => portsText(context, rule));
  const peers = list((rule) => peerText(context, peer.direction, rule));
  if (isMatch) return `${verb} ${ports} ${toward} ${peers}`;
  const facts = peerFacts(context, peer, rules);
  const matches = (rule: DataplaneRule): boolean => matchRule(rule, context).outcome === "matched";
  const hasPeer = rules.some(
    (rule) =>
      // The IP set of a named port can be the only place where an egress rule has its selector.
      matches(without(rule, ["protocol", "dst_ports", "dst_named_port_ip_set_ids"])) &&
      (peer.direction === "ingress" ||
        rule.dst_ip_set_ids !== undefined ||
        peerFacts(context, peer, [rule], false) === ""),
  );
  if (hasPeer) {
    const isNamed =
      rules.some((rule) => rule.dst_named_port_ip_set_ids !== undefined) && context.packet.port !== undefined;
    const hint = isNamed ? `; the destination has no such name for port ${context.packet.port}` : "";
    return `${verb} traffic ${toward} ${peer.name}, but only on ${ports}${hint}`;
  }
  const hasPort = rules.some((rule) => matches(without(rule, PEER_FIELDS)));
  const text = hasPort ? `${verb} ${ports}, but only ${toward} ${peers}` : `${verb} only ${ports} ${toward} ${peers}`;
  return facts === "" ? text : `${text}; ${facts}`;
}

const PEER_FIELDS = [
  "src_net",
  "not_src_net",
  "src_ip_set_ids",
  "dst_net",
  "not_dst_net",
  "dst_ip_set_ids",
  "dst_domains",
] as const;

function without(rule: DataplaneRule, fields: readonly (keyof DataplaneRule)[]): DataplaneRule {
  return { ...rule, ...Object.fromEntries(fields.map((field) => [field, undefined])) };
}

function portsText(context: MatchContext, rule: DataplaneRule): string {
  const names = (rule.dst_named_port_ip_set_ids ?? []).map((id) => context.describeIpSet?.(id));
  const ports = [
    ...(rule.dst_ports ?? []).map(rangeText),
    ...names.flatMap((set) => (set?.kind === "named-port" ? set.port.split(", ").map((name) => `"${name}"`) : [])),
  ];
  const protocol = rule.protocol === undefined ? "" : `${protocolName(rule.protocol).toUpperCase()} `;
  if (ports.length === 0) return `all ${protocol}ports`;
  return `${protocol}${ports.length > 1 || /^\d+-/.test(ports[0] ?? "") ? "ports" : "port"} ${formatList(ports, 10)}`;
}

function peerText(context: MatchContext, direction: Direction, rule: DataplaneRule): string {
  const set = peerSet(context, direction, rule);
  if (set !== undefined) return set.kind === "node" ? nodesText(set.selector) : podsText(set.selector);
  const [nets, except] =
    direction === "ingress" ? [rule.src_net, rule.not_src_net] : [rule.dst_net ?? rule.dst_domains, rule.not_dst_net];
  return nets === undefined ? "anywhere" : `${formatList(nets)}${except ? ` except ${formatList(except)}` : ""}`;
}

/** Returns the IP set that has the selector of a rule's peer, if the peer is a selector. */
function peerSet(
  { describeIpSet }: MatchContext,
  direction: Direction,
  rule: DataplaneRule,
): Exclude<IpSetDescription, { kind: "service" }> | undefined {
  const [id] =
    (direction === "ingress"
      ? rule.src_ip_set_ids
      : (rule.dst_ip_set_ids ?? (rule.original_dst_selector ? rule.dst_named_port_ip_set_ids : []))) ?? [];
  const set = id === undefined ? undefined : describeIpSet?.(id);
  return set?.kind === "service" ? undefined : set;
}

/** States the peer's labels that the rules' selectors reject, and with `withAddress`, its address if a rule has CIDRs. */
function peerFacts(context: MatchContext, peer: Peer, rules: readonly DataplaneRule[], withAddress = true): string {
  const { name, address, pod } = peer;
  const sets = rules.flatMap((rule) => peerSet(context, peer.direction, rule) ?? []);
  const facts = [...Map.groupBy(sets, ({ kind }) => (kind === "node" ? "node" : "pod"))].flatMap(([kind, group]) => {
    const item = kind === "pod" ? pod : address && context.itemsAt?.(address, "node")[0];
    if (kind === "pod" && peer.isUnknown) return `this node has no labels for ${name} (use --live)`;
    if (item === undefined || address === undefined) return `${name} is not a ${kind}`;
    return labelFacts(
      group.map(({ selector }) => selector),
      itemName(item, address),
      item.labels,
    );
  });
  if (withAddress && pod && address && rules.some((rule) => rule.src_net ?? rule.dst_net))
    facts.push(`${name} has the address ${formatAddress(address)}`);
  return facts.join("; ");
}
