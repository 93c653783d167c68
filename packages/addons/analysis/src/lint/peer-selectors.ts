import { type Direction, type FieldPath, isObject, type JsonObject, type Policy, type Resource } from "@bulrush/model";
import { convertResources, singleRulePolicy } from "@bulrush/convert";
import { objectAt } from "../repository/object-at.ts";
import { listInField, type PolicyView } from "./policy-view.ts";

/** A rule's source or destination selector and its field path in the manifest. */
export interface PeerSelector {
  readonly policy: PolicyView;
  readonly direction: Direction;
  readonly path: FieldPath;
  /** The selector after conversion to v1 form. */
  readonly selector: string;
}

/** Returns every non-negated source and destination selector in the policies' rules. */
export function peerSelectors(policies: readonly PolicyView[]): readonly PeerSelector[] {
  const calico = policies.filter(({ isCalico }) => isCalico).flatMap((policy) => [...calicoSelectors(policy)]);
  return [...calico, ...kubernetesSelectors(policies.filter(({ isCalico }) => !isCalico))];
}

/** The fields of a Calico rule's source or destination that convert to its selector. */
export const SELECTOR_FIELDS = ["selector", "namespaceSelector", "serviceAccounts"] as const;

function* calicoSelectors(policy: PolicyView): Iterable<PeerSelector> {
  for (const { direction, rules } of policy.directions) {
    for (const { path, original, v1 } of rules) {
      for (const [side, selector] of Object.entries({
        source: v1[0]?.src_selector,
        destination: v1[0]?.dst_selector,
      })) {
        const name = SELECTOR_FIELDS.find((field) => (objectAt(original, side)[field] ?? "") !== "");
        if (selector && name) yield { policy, direction, path: [...path, side, name], selector };
      }
    }
  }
}

/**
 * Returns the converted selector of each peer in Kubernetes policies. A rule expands to several v1 rules, so each peer
 * is converted in its own single-rule policy to keep its field path.
 */
function kubernetesSelectors(policies: readonly PolicyView[]): readonly PeerSelector[] {
  const locations = new Map<string, Omit<PeerSelector, "selector">>();
  const probes: Resource[] = [];
  for (const policy of policies) {
    // A peer does not depend on the pods that the policy selects, and a long selector would be converted for each peer.
    const { resource } = policy.entry;
    const base = policy.key.namespace === "" ? resource : { ...resource, spec: { ...policy.spec, podSelector: {} } };
    for (const { direction, rules } of policy.directions) {
      const peersField = direction === "ingress" ? "from" : "to";
      for (const { path, original } of rules) {
        for (const [i, peer] of listInField(original, peersField).entries()) {
          if (!isObject(peer) || !selects(peer)) continue;
          const name = `probe-${probes.length}`;
          locations.set(name, { policy, direction, path: [...path, peersField, i] });
          // Omit the rule's ports and protocols, because converting them once per peer would take quadratic time.
          const { ports: _ports, protocols: _protocols, ...rule } = original;
          probes.push(singleRulePolicy(base, name, direction, { ...rule, [peersField]: [peer] }));
        }
      }
    }
  }
  const found: PeerSelector[] = [];
  for (const { key, value } of convertResources(probes).updates) {
    const location = key.type === "Policy" ? locations.get(key.name) : undefined;
    if (location === undefined) continue;
    const { inbound_rules, outbound_rules } = value as Policy;
    const [rule] = location.direction === "ingress" ? inbound_rules : outbound_rules;
    const selector = location.direction === "ingress" ? rule?.src_selector : rule?.dst_selector;
    if (selector !== undefined && selector !== "") found.push({ ...location, selector });
  }
  return found;
}

function selects(peer: JsonObject): boolean {
  return ["podSelector", "namespaceSelector", "namespaces", "pods"].some((name) => peer[name] !== undefined);
}
