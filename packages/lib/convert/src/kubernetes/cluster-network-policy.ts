import type { Exhaustive } from "@bulrush/base";
import {
  CALICO_V3,
  type ClusterNetworkPolicySpec,
  type ClusterPolicyPeer,
  type ClusterPolicyProtocol,
  type ClusterPolicyRule,
  type ClusterPolicySubject,
  type Direction,
  type GlobalNetworkPolicyResource,
  type Resource,
  type RuleSpec,
} from "@bulrush/model";
import { normalizeCidr } from "../item/addresses.ts";
import { derivedMetadata } from "../item/resource.ts";
import { namespaceSelectorText, podSelectorText } from "./label-selector.ts";
import { expandRule, joinRules, type PortMatch } from "./expand-rule.ts";
import type { RulePeer } from "./merge-peers.ts";

const TIERS = { Admin: "kube-admin", Baseline: "kube-baseline" } as const;
const ACTIONS = { Accept: "Allow", Deny: "Deny", Pass: "Pass" } as const;

type WorkloadFields = "namespaces.*, pods.namespaceSelector.*, pods.podSelector.*";
type ProtocolFields = `${"tcp" | "udp" | "sctp"}.destinationPort.${"number" | "range.start" | "range.end"}`;

/**
 * Converts a validated ClusterNetworkPolicy to a v3 GlobalNetworkPolicy. In a fail-closed fallback, a missing subject
 * selects all pods, and a rule without peers matches all peers.
 */
export function convertClusterNetworkPolicy(policy: Resource): GlobalNetworkPolicyResource {
  const spec = policy.spec as Exhaustive<ClusterNetworkPolicySpec, `tier, priority, subject.*, ${Direction}.*`>;
  const ingress = (spec.ingress ?? []).map((rule) => convertRule("ingress", rule, rule.from ?? []));
  const egress = (spec.egress ?? []).map((rule) => convertRule("egress", rule, rule.to ?? []));
  return {
    apiVersion: CALICO_V3,
    kind: "GlobalNetworkPolicy",
    metadata: derivedMetadata(policy, policy.metadata.name),
    spec: {
      tier: TIERS[spec.tier],
      order: spec.priority,
      ...podSelectors(spec.subject ?? {}),
      types: [...(ingress.length > 0 ? ["Ingress" as const] : []), ...(egress.length > 0 ? ["Egress" as const] : [])],
      ...joinRules({ ingress, egress }),
    },
  };
}

/**
 * Converts a subject or peer to selectors. The pod selector is always set, to exclude network sets in the namespaces.
 */
function podSelectors({ namespaces, pods }: Exhaustive<ClusterPolicySubject, WorkloadFields>): RulePeer {
  return {
    namespaceSelector: namespaceSelectorText((pods ? pods.namespaceSelector : namespaces) ?? {}),
    selector: podSelectorText(pods?.podSelector),
  };
}

function convertRule(
  direction: Direction,
  { action, name, protocols }: Exhaustive<ClusterPolicyRule, "action, name, protocols.*, from.*, to.*">,
  peers: readonly ClusterPolicyPeer[],
): RuleSpec[] {
  return expandRule(
    { action: ACTIONS[action ?? "Deny"], ...(name && { metadata: { annotations: { name } } }) },
    direction,
    {
      peers: peers.map(convertPeer),
      matches: (protocols ?? []).map(convertProtocol),
    },
  );
}

function convertPeer(peer: Exhaustive<ClusterPolicyPeer, WorkloadFields | "nodes.*, networks, domainNames">): RulePeer {
  if (peer.domainNames) return { domains: peer.domainNames };
  if (peer.nodes) return { nodeSelector: namespaceSelectorText(peer.nodes) };
  return peer.networks ? { nets: peer.networks.map(normalizeCidr) } : podSelectors(peer);
}

function convertProtocol(entry: Exhaustive<ClusterPolicyProtocol, ProtocolFields | "destinationNamedPort">): PortMatch {
  const name = (["tcp", "udp", "sctp"] as const).find((candidate) => entry[candidate]);
  if (name === undefined) return { protocol: "", port: entry.destinationNamedPort };
  const protocol = name.toUpperCase();
  const { number, range } = entry[name]?.destinationPort ?? {};
  if (range) return { protocol, port: [range.start, range.end] };
  return { protocol, port: number ? [number, number] : undefined };
}
