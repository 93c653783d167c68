import type { DataplaneState } from "@bulrush/calc";
import type { ToDataplane } from "@bulrush/proto";

/** Yields the messages that recreate `state` in a new dataplane, with dependencies before the objects that use them. */
export function* replay(state: DataplaneState): Generator<ToDataplane> {
  if (state.allowsUnknownPods) yield { msg: "UnknownPodsUpdate", areAllowed: true };
  if (state.encapsulation !== undefined) yield state.encapsulation;
  if (state.globalBgpConfig !== undefined) yield state.globalBgpConfig;
  yield* state.hostMetadata.values();
  yield* state.ipamPools.values();
  yield* state.namespaces.values();
  yield* state.serviceAccounts.values();
  for (const { id, type, members } of state.ipSets.values())
    yield { msg: "IPSetUpdate", id, type, members: [...members] };
  if (state.domainTargets.size > 0) yield { msg: "DomainTargetsUpdate", targets: new Map(state.domainTargets) };
  if (state.resolvers !== undefined) yield state.resolvers;
  for (const policy of state.policies.values()) yield { msg: "ActivePolicyUpdate", ...policy };
  for (const [id, profile] of state.profiles) yield { msg: "ActiveProfileUpdate", id, profile };
  if (state.sandboxes !== undefined) yield state.sandboxes;
  for (const workload of state.workloadEndpoints.values()) yield { msg: "WorkloadEndpointUpdate", ...workload };
  for (const [id, endpoint] of state.hostEndpoints) yield { msg: "HostEndpointUpdate", id, endpoint };
  yield* state.routes.values();
  yield* state.vteps.values();
  yield* state.wireguard.values();
  yield* state.wireguardV6.values();
  yield* state.services.values();
  if (state.inSync) yield { msg: "InSync" };
}
