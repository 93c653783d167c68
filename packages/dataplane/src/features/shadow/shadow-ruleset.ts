import { formatList } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import type { Flow } from "@bulrush/netlink";
import type { DataplaneHostEndpoint, DataplaneRule, TierInfo, ToDataplane } from "@bulrush/proto";
import type { DeniedConnection } from "../../api/shadow-report.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { addressesOf, WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import { isWorkloadInterface } from "../../kernel/interface-names.ts";
import type { Interfaces } from "../../kernel/interfaces.ts";
import type { RouteAccess } from "../../kernel/kernel.ts";
import { readTunnelDevices } from "../../kernel/tunnel-devices.ts";
import { defaultRouteDevices, findUplinks } from "../../kernel/uplinks.ts";
import { isExempt, LOCAL, RouteLookup, traceBetween } from "../flow-recheck/denied-flows.ts";
import { PacketEvaluator, type Trace } from "../flow-recheck/packet-evaluator.ts";
import { RulesetManagers } from "../policy/managers/ruleset-managers.ts";
import { parseFlowPrefix } from "../policy/render/flow-prefix.ts";
import { shortPolicyId } from "../policy/render/names.ts";
import { isStaged } from "../policy/render/policy-chains.ts";
import { CHAIN } from "../policy/render/topology.ts";

/** Stands for an interface that has no host endpoint of its own. No real interface has a slash in its name. */
const OTHER_INTERFACE = "/";
/** Maximum number of policies named for a deny at the end of a tier. */
const MAX_NAMES = 5;

/** The interfaces through which a flow enters and leaves the host. `undefined` if the routes do not name one. */
type Path = readonly [from: string | undefined, to: string | undefined];

/**
 * The ruleset that the dataplane would program on this host, rendered in memory. Evaluating the rules instead of the
 * policies also covers failsafe ports, tunnel rules, `DefaultEndpointToHostAction` and policies that fail closed.
 */
export class ShadowRuleset {
  /** Whether any policy or profile rule matches on the source port. */
  readonly usesSourcePorts: boolean = false;
  readonly #config: DataplaneConfig;
  readonly #workloads = new WorkloadEndpoints();
  readonly #hostEndpoints = new Map<string, DataplaneHostEndpoint>();
  readonly #managers: RulesetManagers;
  readonly #families = new Map<Family, { readonly routes: RouteLookup; readonly evaluator: PacketEvaluator }>();
  /** The interface name of the local workload with each address. */
  readonly #workloadInterfaces = new Map<string, string>();
  readonly #uplinks: readonly string[];

  /** Renders the rules for `messages`, which must describe a complete state. Throws if the kernel cannot be read. */
  constructor(
    messages: Iterable<ToDataplane>,
    config: DataplaneConfig,
    interfaces: Interfaces,
    routes: Pick<RouteAccess, "links" | "neighbors" | "routes">,
  ) {
    // With the flow log enabled, each deny is preceded by an NFLOG rule that names its tier, policy and rule. With
    // DROP, the trace ends at the rule that denies, and not at the shared rule that rejects.
    this.#config = { ...config, flowLog: true, NftablesFilterDenyAction: "DROP" };
    this.#managers = new RulesetManagers({ config: this.#config, endpoints: this.#workloads, interfaces, log() {} });
    for (const message of messages) {
      this.#workloads.onUpdate(message);
      this.#managers.onUpdate(message);
      if (message.msg === "HostEndpointUpdate") this.#hostEndpoints.set(message.id, message.endpoint);
      if (message.msg === "ActivePolicyUpdate") this.usesSourcePorts ||= matchesSourcePorts(message.policy);
      if (message.msg === "ActiveProfileUpdate") this.usesSourcePorts ||= matchesSourcePorts(message.profile);
    }
    this.#managers.setTunnelDevices(readTunnelDevices(routes.links(), routes));
    this.#managers.completeDeferredWork();
    for (const [family, table] of this.#managers.tables)
      this.#families.set(family, {
        routes: new RouteLookup(routes, family, interfaces),
        evaluator: new PacketEvaluator(table.state()),
      });
    for (const { endpoint } of this.#workloads.all())
      for (const address of addressesOf(endpoint)) this.#workloadInterfaces.set(address, endpoint.name);
    const defaults = [...this.#families.keys()].flatMap((family) => defaultRouteDevices(routes, family));
    const uplinks = findUplinks(interfaces, defaults, config);
    this.#uplinks = uplinks.length > 0 ? uplinks.map(({ name }) => name) : [OTHER_INTERFACE];
  }

  /** Returns false for a flow that no rule sees, such as one from the host to itself. */
  appliesTo(flow: Flow): boolean {
    return !isExempt(flow) && this.#families.has(flow.family) && this.#pathOf(flow).some((name) => name !== LOCAL);
  }

  /**
   * Evaluates a flow's first packet. If an address has no route or a multipath route, the flow counts as denied if it
   * is denied on any uplink.
   */
  evaluate(flow: Flow): DeniedConnection | "accept" | "unknown" {
    const family = this.#families.get(flow.family);
    if (family === undefined) return "accept";
    const { evaluator, routes } = family;
    const context = {
      evaluator,
      routeLookup: { interfaceFor: (address: string) => routes.interfaceFor(address) ?? OTHER_INTERFACE },
      uplinks: this.#uplinks,
      isWorkload: (name: string) => this.#isWorkload(name),
    };
    const details = { icmp: flow.original.icmp, isLocal: (address: string) => routes.interfaceFor(address) === LOCAL };
    const path = this.#pathOf(flow);
    const [starts = [], ends = []] = path.map((name) => (name === undefined ? this.#uplinks : [name]));
    const traces = starts.flatMap((from) => ends.map((to) => traceBetween(flow, from, to, context, details)));
    const drop = traces.find(({ outcome }) => outcome === "drop");
    if (drop !== undefined) return { ...this.#describeFlow(flow, path), ...this.#describeDrop(drop) };
    return traces.some(({ outcome }) => outcome === "unknown") ? "unknown" : "accept";
  }

  #pathOf({ family, original, reply }: Flow): Path {
    const routes = this.#families.get(family)?.routes;
    const interfaceFor = (address: string): string | undefined => {
      const routed = routes?.interfaceFor(address);
      // The enforcing dataplane discovers the interfaces of other CNI plugins. Here the address identifies the pod.
      if (routed === LOCAL || (routed !== undefined && this.#isWorkload(routed))) return routed;
      return this.#workloadInterfaces.get(address) ?? routed;
    };
    // Policy sees the source before SNAT and the destination after DNAT.
    const from = interfaceFor(original.source);
    return [from, from !== LOCAL && routes?.isDeliveredLocally(reply.source) ? LOCAL : interfaceFor(reply.source)];
  }

  #isWorkload(name: string): boolean {
    return isWorkloadInterface(name, this.#config.InterfacePrefix);
  }

  #describeFlow({ family, original, protocol, reply }: Flow, path: Path): Omit<DeniedConnection, "by"> {
    const [fromName, toName] = path.map((name) =>
      name === LOCAL ? `node:${this.#config.FelixHostname}` : this.#workloads.ownerOf(name ?? "")?.id.workload,
    );
    const { destination, destinationPort } = original;
    const host = family === 6 ? `[${destination}]` : destination;
    const via = destinationPort === undefined ? destination : `${host}:${destinationPort}`;
    return {
      from: original.source,
      to: reply.source,
      protocol,
      ...(reply.sourcePort !== undefined && { port: reply.sourcePort }),
      ...((destination !== reply.source || destinationPort !== reply.sourcePort) && { via }),
      ...(fromName !== undefined && { fromName }),
      ...(toName !== undefined && { toName }),
    };
  }

  #describeDrop({ comment, dispatch, logPrefix }: Trace): Pick<DeniedConnection, "endpoint" | "direction" | "by"> {
    const endpoint = dispatch && this.#endpointOf(dispatch);
    const named = endpoint && { endpoint: endpoint.name };
    const source = parseFlowPrefix(logPrefix ?? "");
    if (source?.verdict !== "deny") return { ...named, by: comment ?? "a built-in rule" };
    const { direction, policy, rule, tier } = source;
    if (policy !== "") return { ...named, direction, by: `${policy} ${rule}` };
    if (tier === "") return { ...named, direction, by: "no policy or profile allows it" };
    const policies = endpoint?.tiers.find(({ name }) => name === tier)?.[`${direction}_policies`] ?? [];
    const names = policies.filter((id) => !isStaged(id)).map(shortPolicyId);
    const list = names.length === 0 ? "" : ` (${formatList(names, MAX_NAMES)})`;
    return { ...named, direction, by: `end of tier ${tier}${list}` };
  }

  /** Returns the endpoint to which a dispatch map sends the packets of an interface, with the tiers that apply. */
  #endpointOf({ key, map }: NonNullable<Trace["dispatch"]>): { name: string; tiers: readonly TierInfo[] } | undefined {
    const isOneOf = (...chains: readonly string[]): boolean => chains.some((chain) => map.endsWith(chain));
    const isForward = isOneOf(CHAIN.fromHostForward, CHAIN.toHostForward);
    if (!isForward && !isOneOf(CHAIN.fromHost, CHAIN.toHost)) {
      const workload = this.#workloads.ownerOf(key);
      return workload && { name: workload.id.workload, tiers: workload.endpoint.tiers };
    }
    const { byInterface, wildcard } = this.#managers.hostEndpoints.match;
    const id = byInterface.get(key) ?? wildcard ?? "";
    const endpoint = this.#hostEndpoints.get(id);
    return endpoint && { name: `hostendpoint:${id}`, tiers: isForward ? endpoint.forward_tiers : endpoint.tiers };
  }
}

function matchesSourcePorts(owner: Readonly<Record<"inbound_rules" | "outbound_rules", readonly DataplaneRule[]>>) {
  const fields = ["src_ports", "not_src_ports", "src_named_port_ip_set_ids", "not_src_named_port_ip_set_ids"] as const;
  return owner.inbound_rules.concat(owner.outbound_rules).some((rule) => fields.some((field) => rule[field]?.length));
}
