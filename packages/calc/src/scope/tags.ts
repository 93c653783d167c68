import {
  type EndpointSliceResource,
  type Key,
  type NetworkSet,
  OVER_BUDGET_LABEL,
  type Policy,
  serviceOfSlice,
} from "@bulrush/model";
import { NEEDED_EVERYWHERE } from "../policy/policy-state.ts";

/** The names of the sets of keys that a node can need as a whole. Each is also the name of a topic. */
export const TAGS = {
  everyNode: "every-node",
  peerGroups: "peer-groups",
  reducedGroups: "reduced-groups",
  hostEndpoints: "host-endpoints",
  services: "services",
  endpoints: (node: string): string => `endpoints ${node}`,
  profile: (name: string): string => `profile ${name}`,
  policies: (namespace: string): string => `policies ${namespace}`,
  selector: (namespace: string, selector: string): string => `selector ${namespace} ${selector}`,
  slices: (service: string): string => `slices ${service}`,
  overBudget: (namespace: string): string => `over-budget ${namespace}`,
};

/** Returns the tags that follow from a key and its value. A kind of key that is not listed here reaches every node. */
export function tagsOf(key: Key, value: unknown): string[] {
  if (value === undefined) return [];
  if (key.type === "WorkloadEndpoint") return [TAGS.endpoints(key.hostname)];
  if (key.type === "HostEndpoint") return [TAGS.endpoints(key.hostname), TAGS.hostEndpoints];
  if (key.type === "ProfileRules") return [TAGS.profile(key.name)];
  if (key.type === "Policy") {
    // A tenant could otherwise make every node need all peers.
    const isEverywhere =
      key.namespace === "" &&
      versionsOf(value as Policy).some((each) => each.performance_hints?.includes(NEEDED_EVERYWHERE));
    return [TAGS.policies(key.namespace), ...(isEverywhere ? [TAGS.everyNode] : [])];
  }
  if (key.type === "NetworkSet")
    return (value as NetworkSet).labels?.has(OVER_BUDGET_LABEL) ? [TAGS.overBudget(key.name.split("/")[0] ?? "")] : [];
  if (key.type !== "Resource") return [TAGS.everyNode];
  if (key.kind === "Profile") return [TAGS.profile(key.name)];
  if (key.kind === "KubernetesService") return [TAGS.services];
  if (key.kind !== "KubernetesEndpointSlice") return [TAGS.everyNode];
  const service = serviceOfSlice(value as EndpointSliceResource);
  return service === undefined ? [] : [TAGS.slices(service)];
}

/** Returns the versions of a policy that an agent may enforce: the written one, and the one that it reverts to. */
export function versionsOf(policy: Partial<Policy>): Partial<Policy>[] {
  const previous = policy.rollback?.previous;
  return previous === undefined ? [policy] : [policy, previous];
}
