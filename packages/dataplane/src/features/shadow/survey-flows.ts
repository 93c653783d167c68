import { setImmediate } from "node:timers/promises";
import { closing } from "@bulrush/base";
import type { DataplaneState } from "@bulrush/calc";
import { policyIdText } from "@bulrush/calc/id-text";
import { dumpFlows, type ConntrackFlow, openRouteConnection } from "@bulrush/netlink";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { addressesOf, WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import { isExcludedInterface, isWorkloadInterface } from "../../kernel/interface-names.ts";
import { Interfaces } from "../../kernel/interfaces.ts";
import type { RouteAccess } from "../../kernel/kernel.ts";
import { readTunnelDevices } from "../../kernel/tunnel-devices.ts";
import { fallbackRules } from "../flow-evaluation/enforced-policy.ts";
import { FlowEvaluator, type FlowInputs } from "../flow-evaluation/flow-evaluator.ts";
import { overBudgetPolicies } from "../policy/managers/ruleset-budget.ts";

/** Number of connections to evaluate before yielding to the event loop. A batch takes a few milliseconds. */
const BATCH_SIZE = 100;

/** Selects and visits the connections of a survey. */
interface Survey {
  /** Maximum number of distinct connections to visit. */
  readonly limit: number;
  /** Evaluates one connection. Returns false if its verdict is uncertain. */
  readonly visit: (flow: ConntrackFlow, evaluator: FlowEvaluator) => boolean;
}

/**
 * Visits one conntrack entry of each connection that policy can tell apart, except those from the host to itself that
 * no host endpoint covers. It needs no running dataplane and only reads from the kernel. Rejects if a netlink request fails.
 *
 * @returns The number of connections with a verdict, and the number that are uncertain or beyond the limit.
 */
export async function surveyFlows(
  state: DataplaneState,
  config: DataplaneConfig,
  { limit, visit }: Survey,
): Promise<{ readonly evaluated: number; readonly skipped: number }> {
  using routes = closing(openRouteConnection());
  const evaluator = new FlowEvaluator(inputsOf(state, config, routes));
  const flows = new Map<string, ConntrackFlow>();
  let evaluated = 0;
  let skipped = 0;
  for (const flow of dumpFlows()) {
    if (flow === undefined || !evaluator.isFiltered(flow)) continue;
    const key = evaluator.keyOf(flow);
    if (flows.has(key)) continue;
    if (flows.size < limit) flows.set(key, flow);
    else skipped++;
  }
  for (const [i, flow] of [...flows.values()].entries()) {
    if (i % BATCH_SIZE === 0) await setImmediate();
    const isToSelf = [flow.original, flow.reply].every(({ source }) => evaluator.ownerOf(source) === "host");
    if (isToSelf && evaluator.loopback.hostEndpoint === undefined) continue;
    if (visit(flow, evaluator)) evaluated++;
    else skipped++;
  }
  return { evaluated, skipped };
}

/** Returns the inputs for evaluating flows without a dataplane. It copies the state, except the members of IP sets. */
export function inputsOf(state: DataplaneState, config: DataplaneConfig, routes: RouteAccess): FlowInputs {
  const links = routes.links();
  const interfaces = new Interfaces();
  const byDevice = Map.groupBy(routes.addresses(), ({ device }) => device);
  for (const { index, kind, mtu, name, up } of links) {
    const cidrs = isExcludedInterface(name, config.InterfaceExclude) ? [] : (byDevice.get(index) ?? []);
    const addresses = new Set(cidrs.map(({ address }) => address.slice(0, address.indexOf("/"))));
    interfaces.put(name, { name, index, up, mtu, addresses, ...(kind === "dummy" && { isDummy: true }) });
  }
  const endpoints = new WorkloadEndpoints();
  for (const workload of state.workloadEndpoints.values()) endpoints.put(workload);
  const byAddress = new Map([...endpoints.all()].flatMap((pod) => addressesOf(pod.endpoint).map((ip) => [ip, pod])));
  const policies = new Map(state.policies);
  for (const { id, policy } of overBudgetPolicies([...policies.values()], config.MaxRulesetCost)) {
    const rules = {
      inbound_rules: fallbackRules(policy.inbound_rules),
      outbound_rules: fallbackRules(policy.outbound_rules),
    };
    policies.set(policyIdText(id), { id, policy: { ...policy, ...rules } });
  }
  const { allowsUnknownPods, encapsulation, globalBgpConfig, hostMetadata, ipamPools } = state;
  const profiles = new Map(state.profiles);
  const ipSets = new Map(state.ipSets);
  const hostEndpoints = new Map(state.hostEndpoints);
  const bridges = new Set(links.flatMap(({ kind, name }) => (kind === "bridge" ? name : [])));
  return {
    config,
    interfaces,
    routes,
    tunnelDevices: readTunnelDevices(links, routes),
    ruleLists: [...profiles.values(), ...policies.values().map(({ policy }) => policy)],
    stateOf: () => ({
      policies,
      profiles,
      ipSets,
      hostEndpoints,
      encapsulation,
      globalBgpConfig,
      allowsUnknownPods,
      hostMetadata,
      ipamPools,
    }),
    podInterface: (address) => interfaces.get(byAddress.get(address)?.endpoint.name ?? ""),
    // Only a running dataplane discovers the interfaces of other CNI plugins. Here the address identifies such a pod.
    workloadAt: (name, address) => ({
      workload: isWorkloadInterface(name, config.InterfacePrefix)
        ? (endpoints.ownerOf(name) ?? "unknown")
        : byAddress.get(address),
      isPodBridge: bridges.has(name),
    }),
    policyIds: () => policies.values().map(({ id }) => id),
    isResolved: () => undefined,
  };
}
