import { policyIdText } from "@bulrush/calc";
import {
  convertResources,
  mergesPeers,
  singleRulePolicy,
  type SourcedResource,
  type SourcePosition,
} from "@bulrush/convert";
import {
  type Direction,
  formatKey,
  isCalicoKind,
  isObject,
  type JsonObject,
  type Policy,
  policyKeyOf,
  type Resource,
} from "@bulrush/model";

/** The location in a manifest that defines a rule. */
export interface RuleSource {
  /** Path of the manifest file. Absent if the policy did not come from a file. */
  readonly file?: string;
  /** One-based line at which the policy starts. Absent if unknown. */
  readonly line?: number;
  /** Field path of the rule, such as `spec.ingress[1].from[0]`. */
  readonly field: string;
}

/** A converted rule with its zero-based number and manifest location. */
export interface SourcedRule {
  readonly direction: Direction;
  readonly rule: number;
  readonly action: string;
  /** The rule's protocol, or "" for any protocol. */
  readonly protocol: string;
  /** The rule's location. Undefined if an invalid policy's fail-closed rules cannot be mapped to the manifest. */
  readonly source: RuleSource | undefined;
}

/** Returns the ID of a policy, as verdicts and counters have it, or "" for another resource. */
export function policyIdOf({ resource }: SourcedResource): string {
  const key = policyKeyOf(resource);
  return key === undefined ? "" : policyIdText(key);
}

/** Returns the file and, if known, the line of a resource. */
export function positionOf({ file, line }: SourcePosition): Omit<RuleSource, "field"> {
  return { file, ...(line > 0 && { line }) };
}

/** Returns a policy's converted rules, numbered as in counters, flow logs and nftables comments. */
export function sourcedRules({ resource, source }: SourcedResource): readonly SourcedRule[] {
  const key = policyKeyOf(resource);
  const policy = convertPolicy(resource);
  if (key === undefined || policy === undefined) return [];
  const position = source && positionOf(source);
  return (["ingress", "egress"] as const).flatMap((direction) => {
    const rules = direction === "ingress" ? policy.inbound_rules : policy.outbound_rules;
    const fields = fieldsOf(resource, direction, isCalicoKind(key.kind));
    const isKnown = fields.length === rules.length;
    return rules.map(({ action = "allow", protocol = "" }, rule) => {
      const field = isKnown ? fields[rule] : undefined;
      return {
        direction,
        rule,
        action: action === "next-tier" ? "pass" : action,
        protocol: String(protocol),
        source: field === undefined ? undefined : { ...position, field },
      };
    });
  });
}

function convertPolicy(resource: Resource): Policy | undefined {
  const key = policyKeyOf(resource);
  const path = key && formatKey(key);
  return convertResources([resource]).updates.find((update) => update.path === path)?.value as Policy | undefined;
}

/** For each converted rule of a policy in one direction, returns its original path, such as `spec.ingress[0]`. */
function fieldsOf(resource: Resource, direction: Direction, isOneToOne: boolean): readonly string[] {
  const list = isObject(resource.spec) ? resource.spec[direction] : undefined;
  if (!Array.isArray(list)) return [];
  const rules = list as readonly unknown[];
  if (isOneToOne) return rules.map((_, i) => `spec.${direction}[${i}]`);
  return rules.flatMap((rule, i) => (isObject(rule) ? fieldsOfRule(resource, direction, rule, i) : []));
}

/**
 * One Kubernetes policy rule expands to several Calico rules. Returns the manifest field path that each Calico rule
 * comes from, ordered by protocol and then by peer. Converts the Kubernetes rule on its own to count them.
 */
function fieldsOfRule(resource: Resource, direction: Direction, rule: JsonObject, i: number): readonly string[] {
  const field = `spec.${direction}[${i}]`;
  const value = convertPolicy(singleRulePolicy(resource, resource.metadata.name, direction, rule));
  const converted = (direction === "ingress" ? value?.inbound_rules : value?.outbound_rules) ?? [];
  const peersField = direction === "ingress" ? "from" : "to";
  const peers = Array.isArray(rule[peersField]) ? (rule[peersField] as unknown[]).length : 0;
  const ports = rule["ports"] ?? rule["protocols"];
  const isMerged = mergesPeers(peers, Array.isArray(ports) ? ports.length : 0);
  const isByPeer = peers > 0 && !isMerged && converted.length % peers === 0;
  return converted.map((_, k) => (isByPeer ? `${field}.${peersField}[${k % peers}]` : field));
}
