import type { Exhaustive } from "@bulrush/base";
import { areWithin } from "@bulrush/ip";
import {
  CALICO_V3,
  type Direction,
  type KubernetesNetworkPolicySpec,
  type KubernetesPolicyPeer,
  type KubernetesPolicyPort,
  kubernetesPolicyTypes,
  type NetworkPolicyResource,
  type Resource,
  type RuleSpec,
} from "@bulrush/model";
import { normalizeCidr } from "../item/addresses.ts";
import { derivedMetadata } from "../item/resource.ts";
import { namespaceSelectorText, podSelectorText } from "./label-selector.ts";
import { expandRule, joinRules, type PortMatch } from "./expand-rule.ts";
import type { RulePeer } from "./merge-peers.ts";

type Spec = Exhaustive<
  KubernetesNetworkPolicySpec,
  "podSelector.*, policyTypes, stagedAction, ingress.from.*, ingress.ports.*, egress.to.*, egress.ports.*"
>;
type PolicyPeer = Exhaustive<KubernetesPolicyPeer, "podSelector.*, namespaceSelector.*, ipBlock.cidr, ipBlock.except">;

/** Converts a validated Kubernetes NetworkPolicy, staged or not, to a v3 policy with order 1000 in the default tier. */
export function convertKubernetesPolicy(policy: Resource): NetworkPolicyResource {
  const spec = (policy.spec ?? {}) as Spec & { readonly tier?: string };
  const types = kubernetesPolicyTypes({ ...spec }).policyTypes ?? spec.policyTypes ?? [];
  const { name, namespace = "" } = policy.metadata;
  return {
    apiVersion: CALICO_V3,
    kind: "NetworkPolicy",
    metadata: { ...derivedMetadata(policy, name), namespace },
    spec: {
      // Only a fail-closed fallback has a tier.
      tier: spec.tier ?? "default",
      order: 1000,
      selector: podSelectorText(spec.podSelector),
      types: (["Ingress", "Egress"] as const).filter((type) => types.includes(type)),
      ...joinRules({
        ingress: (spec.ingress ?? []).map((rule) =>
          convertRule("ingress", rule.from ?? [], rule.ports ?? [], namespace),
        ),
        egress: (spec.egress ?? []).map((rule) => convertRule("egress", rule.to ?? [], rule.ports ?? [], namespace)),
      }),
      ...(spec.stagedAction && { stagedAction: spec.stagedAction }),
    },
  };
}

function convertRule(
  direction: Direction,
  peers: readonly KubernetesPolicyPeer[],
  ports: readonly KubernetesPolicyPort[],
  namespace: string,
): RuleSpec[] {
  const matching = peers.filter(({ ipBlock }) => !ipBlock || !areWithin([ipBlock.cidr], ipBlock.except ?? []));
  // A rule without peers would match everything.
  if (matching.length === 0 && peers.length > 0) return [];
  return expandRule(
    { action: "Allow" },
    direction,
    { peers: matching.map(convertPeer), matches: ports.map(convertPort) },
    namespace,
  );
}

function convertPort({
  protocol,
  port,
  endPort,
}: Exhaustive<KubernetesPolicyPort, "protocol, port, endPort">): PortMatch {
  return {
    protocol: protocol || "TCP",
    port: typeof port === "number" ? [port, endPort ?? port] : (port ?? undefined),
  };
}

function convertPeer(peer: PolicyPeer): RulePeer {
  if (peer.ipBlock) {
    const nets = [normalizeCidr(peer.ipBlock.cidr)];
    const except = peer.ipBlock.except ?? [];
    return except.length > 0 ? { nets, notNets: except.map(normalizeCidr) } : { nets };
  }
  const selector = podSelectorText(peer.podSelector);
  const namespaceSelector = namespaceSelectorText(peer.namespaceSelector);
  return namespaceSelector === "" ? { selector } : { selector, namespaceSelector };
}
