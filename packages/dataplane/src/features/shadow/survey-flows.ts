import { setImmediate } from "node:timers/promises";
import type { DataplaneState } from "@bulrush/calc";
import { policyIdText } from "@bulrush/calc/id-text";
import { type Flow, openConntrack, openRouteConnection } from "@bulrush/netlink";
import { isOpenFor, type Resolution } from "../../api/resolution.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { addressesOf, WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import { isExcludedInterface, isWorkloadInterface } from "../../kernel/interface-names.ts";
import { Interfaces } from "../../kernel/interfaces.ts";
import type { RouteAccess } from "../../kernel/kernel.ts";
import { readTunnelDevices } from "../../kernel/tunnel-devices.ts";
import { fallbackRules } from "../flow-recheck/enforced-policy.ts";
import { FlowEvaluator, type FlowInputs } from "../flow-recheck/flow-evaluator.ts";
import { overBudgetPolicies } from "../policy/managers/ruleset-budget.ts";

/** Number of connections to evaluate before yielding to the event loop. A batch takes a few milliseconds. */
const BATCH_SIZE = 100;

/** The kernel state that a survey reads. */
export interface SurveyedKernel {
  readonly routes: RouteAccess;
  readonly forEachFlow: (visit: (flow: Flow) => void) => void;
}

/** Selects and visits the connections of a survey. */
interface Survey {
  /** Maximum number of distinct connections to visit. */
  readonly limit: number;
  readonly includes?: (flow: Flow) => boolean;
  /** The addresses that pods have resolved. A verdict that depends on the name of any other address is uncertain. */
  readonly resolutions?: readonly Resolution[];
  /** Evaluates one connection. Returns false if its verdict is uncertain. */
  readonly visit: (flow: Flow, evaluator: FlowEvaluator) => boolean;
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
  { includes, limit, resolutions = [], visit }: Survey,
  kernel: SurveyedKernel = openKernel(config),
): Promise<{ readonly evaluated: number; readonly skipped: number }> {
  try {
    const evaluator = new FlowEvaluator(inputsOf(state, config, kernel, resolutions));
    const flows = new Map<string, Flow>();
    let [evaluated, skipped] = [0, 0];
    kernel.forEachFlow((flow) => {
      if (!evaluator.isFiltered(flow) || includes?.(flow) === false) return;
      const key = evaluator.keyOf(flow);
      if (flows.has(key)) return;
      if (flows.size < limit) flows.set(key, flow);
      else skipped++;
    });
    for (const [i, flow] of [...flows.values()].entries()) {
      if (i % BATCH_SIZE === 0) await setImmediate();
      const isToSelf = [flow.original, flow.reply].every(({ source }) => evaluator.ownerOf(source) === "host");
      if (isToSelf && evaluator.loopback.hostEndpoint === undefined) continue;
      if (visit(flow, evaluator)) evaluated++;
      else skipped++;
    }
    return { evaluated, skipped };
  } finally {
    kernel.routes.close();
  }
}

function openKernel({ netlinkTimeoutMs: timeoutMs }: DataplaneConfig): SurveyedKernel {
  return {
    routes: openRouteConnection({ timeoutMs }),
    forEachFlow(visit) {
      const conntrack = openConntrack({ timeoutMs });
      try {
        conntrack.forEachFlow(visit);
      } finally {
        conntrack.close();
      }
    },
  };
}

/** Takes a shallow copy of the state, which changes while the survey yields. */
function inputsOf(
  state: DataplaneState,
  config: DataplaneConfig,
  { routes }: SurveyedKernel,
  resolutions: readonly Resolution[],
): FlowInputs {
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
  const { encapsulation, hostMetadata, ipamPools } = state;
  const [profiles, ipSets, hostEndpoints] = [
    new Map(state.profiles),
    new Map(state.ipSets),
    new Map(state.hostEndpoints),
  ];
  const bridges = new Set(links.flatMap(({ kind, name }) => (kind === "bridge" ? name : [])));
  const resolved = Map.groupBy(resolutions, ({ address, podAddress }) => `${podAddress} ${address}`);
  return {
    config,
    interfaces,
    routes,
    tunnelDevices: readTunnelDevices(links, routes),
    ruleLists: [...profiles.values(), ...policies.values().map(({ policy }) => policy)],
    stateOf: () => ({ policies, profiles, ipSets, hostEndpoints, encapsulation, hostMetadata, ipamPools }),
    podInterface: (address) => interfaces.get(byAddress.get(address)?.endpoint.name ?? ""),
    // Only a running dataplane discovers the interfaces of other CNI plugins. Here the address identifies such a pod.
    workloadAt: (name, address) => ({
      workload: isWorkloadInterface(name, config.InterfacePrefix)
        ? (endpoints.ownerOf(name) ?? "unknown")
        : byAddress.get(address),
      isPodBridge: bridges.has(name),
    }),
    // Expiry does not end a connection.
    isResolved: ({ original }, patterns) =>
      resolved.get(`${original.source} ${original.destination}`)?.some((each) => isOpenFor(patterns, each, true)),
  };
}
