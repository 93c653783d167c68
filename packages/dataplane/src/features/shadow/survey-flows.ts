import { setImmediate } from "node:timers/promises";
import type { DataplaneState } from "@bulrush/calc";
import { policyIdText } from "@bulrush/calc/id-text";
import { matchesDomain } from "@bulrush/model";
import { type Flow, openConntrack, openRouteConnection } from "@bulrush/netlink";
import { openNftConnection } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { addressesOf, WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import { isExcludedInterface, isWorkloadInterface } from "../../kernel/interface-names.ts";
import { Interfaces } from "../../kernel/interfaces.ts";
import type { RouteAccess } from "../../kernel/kernel.ts";
import { readTunnelDevices } from "../../kernel/tunnel-devices.ts";
import { type LearnedAddress, readLearnedAddresses } from "../domain-names/learned-addresses.ts";
import { fallbackRules } from "../flow-recheck/enforced-policy.ts";
import { FlowEvaluator, type FlowInputs } from "../flow-recheck/flow-evaluator.ts";
import { overBudgetPolicies } from "../policy/managers/ruleset-budget.ts";

/** Number of connections to evaluate before yielding to the event loop. A batch takes a few milliseconds. */
const BATCH_SIZE = 100;

/** The kernel state that a survey reads. */
export interface SurveyedKernel {
  readonly routes: RouteAccess;
  readonly forEachFlow: (visit: (flow: Flow) => void) => void;
  readonly learnedAddresses: () => readonly LearnedAddress[];
}

/** Selects and visits the connections of a survey. */
interface Survey {
  /** Maximum number of distinct connections to visit. */
  readonly limit: number;
  readonly includes?: (flow: Flow) => boolean;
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
  { includes, limit, visit }: Survey,
  kernel: SurveyedKernel = openKernel(config),
): Promise<{ readonly evaluated: number; readonly skipped: number }> {
  try {
    const evaluator = new FlowEvaluator(inputsOf(state, config, kernel));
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
  const read = <Connection extends { close(): void }, T>(connection: Connection, use: (open: Connection) => T): T => {
    try {
      return use(connection);
    } finally {
      connection.close();
    }
  };
  return {
    routes: openRouteConnection({ timeoutMs }),
    forEachFlow: (visit) => read(openConntrack({ timeoutMs }), (conntrack) => conntrack.forEachFlow(visit)),
    learnedAddresses: () => read(openNftConnection({ timeoutMs }), (nft) => readLearnedAddresses(nft, 0)),
  };
}

/** Takes a shallow copy of the state, which changes while the survey yields. */
function inputsOf(state: DataplaneState, config: DataplaneConfig, kernel: SurveyedKernel): FlowInputs {
  const { routes } = kernel;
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
  let learned: Map<string, LearnedAddress[]> | undefined;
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
    isResolved({ original, reply }, patterns) {
      learned ??= Map.groupBy(kernel.learnedAddresses(), ({ address, podAddress }) => `${podAddress} ${address}`);
      return learned
        .get(`${original.source} ${reply.source}`)
        ?.some(({ name }) => matchesDomain(patterns, name));
    },
  };
}
