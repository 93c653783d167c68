import type { Direction } from "@bulrush/model";
import type { Operand } from "@bulrush/nftables";
import type { DataplaneHostEndpoint, ToDataplane } from "@bulrush/proto";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import type { Interfaces } from "../../../kernel/interfaces.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { LOOPBACK } from "../../../kernel/uplinks.ts";
import { hostDispatch } from "../render/dispatch.ts";
import { type EndpointChainInput, recheckFailsafeRules, renderEndpointChain } from "../render/endpoint-chain.ts";
import { failsafeChainName } from "../render/failsafe-chains.ts";
import { isRecheckLayer, type Layer, layered, RECHECK_LAYERS } from "../render/layer.ts";
import { endpointChain } from "../render/names.ts";
import { addressAt, dispatchName, ROLES, sideOf } from "../render/recheck/path-chains.ts";
import { equals } from "../render/statements.ts";
import { CHAIN } from "../render/topology.ts";
import { interfaceOn, type PacketSide, workloadMatches } from "../render/workload-match.ts";
import { type InterfaceAssignment, matchHostEndpoints } from "./host-endpoint-match.ts";
import type { Manager } from "./manager.ts";
import type { PodNetworkManager } from "./pod-network-manager.ts";
import type { PolicyGroups } from "./policy-groups.ts";
import { denyOnFailure, dropOnFailure } from "./render-guard.ts";

/** Describes how one kind of host endpoint policy is enforced. */
interface Stage {
  readonly dispatch: Readonly<Record<Direction, string>>;
  /**
   * The interfaces that the wildcard host endpoint covers. None includes loopback, so a host can always reach itself.
   * - `nothing`: for untracked policy, which would otherwise apply to workload traffic.
   * - `host`: non-workload interfaces. Normal host policy does not apply to traffic to local workloads.
   * - `all`: workload interfaces too. Pre-DNAT and apply-on-forward policy apply on every interface.
   */
  readonly wildcard: "nothing" | "host" | "all";
  readonly tiers: Extract<keyof DataplaneHostEndpoint, `${string}tiers`>;
}

const LOCAL = { ingress: CHAIN.fromHost, egress: CHAIN.toHost };
const FORWARDED = { ingress: CHAIN.fromHostForward, egress: CHAIN.toHostForward };

const STAGES: Readonly<Record<Exclude<EndpointChainInput["kind"], "workload">, Stage>> = {
  untracked: { dispatch: LOCAL, wildcard: "nothing", tiers: "untracked_tiers" },
  "pre-dnat": { dispatch: LOCAL, wildcard: "all", tiers: "pre_dnat_tiers" },
  host: { dispatch: LOCAL, wildcard: "host", tiers: "tiers" },
  forward: { dispatch: FORWARDED, wildcard: "all", tiers: "forward_tiers" },
};

/** One host endpoint dispatch chain and the endpoint chains that it leads to. */
type Variant = readonly [layer: Layer, kind: keyof typeof STAGES, direction: Direction];

const VARIANTS: readonly Variant[] = [
  ["raw", "untracked", "ingress"],
  ["raw", "untracked", "egress"],
  ["filter", "host", "ingress"],
  ["filter", "host", "egress"],
  ["mangle", "pre-dnat", "ingress"],
  ["mangle", "host", "egress"],
  ["filter", "forward", "ingress"],
  ["filter", "forward", "egress"],
  ...RECHECK_LAYERS.flatMap((layer): Variant[] => [
    [layer, "untracked", "ingress"],
    [layer, "untracked", "egress"],
    [layer, "host", "ingress"],
    [layer, "host", "egress"],
    [layer, "pre-dnat", "ingress"],
    [layer, "forward", "ingress"],
    [layer, "forward", "egress"],
  ]),
];

/** Placeholder for the interface name in the chain names of the wildcard host endpoint. */
const ANY_INTERFACE = "any-interface-at-all";

/**
 * Matches host endpoints to interfaces and maintains their endpoint and dispatch chains in each layer.
 *
 * Invariant: `#registered` contains exactly the full names of the registered endpoint chains.
 */
export class HostEndpointsManager implements Manager {
  readonly #config: DataplaneConfig;
  readonly #tables: DesiredTables;
  readonly #interfaces: Interfaces;
  readonly #pods: PodNetworkManager;
  readonly #groups: PolicyGroups;
  readonly #endpoints = new Map<string, DataplaneHostEndpoint>();
  #registered = new Set<string>();
  #match: InterfaceAssignment = { byInterface: new Map(), wildcard: undefined };
  #dirty = true;

  constructor(
    config: DataplaneConfig,
    tables: DesiredTables,
    interfaces: Interfaces,
    groups: PolicyGroups,
    pods: PodNetworkManager,
  ) {
    this.#pods = pods;
    pods.onTopologyChange.add(() => {
      this.#dirty = true;
    });
    this.#config = config;
    this.#tables = tables;
    this.#interfaces = interfaces;
    this.#groups = groups;
    groups.onSelectorChange.add(() => {
      if (this.#endpoints.size > 0) this.#dirty = true;
    });
    interfaces.onChange.add(() => {
      if (this.#endpoints.size > 0) this.#dirty = true;
    });
  }

  /** The assignment of host endpoints to interfaces, as of the last `completeDeferredWork()`. */
  get match(): InterfaceAssignment {
    return this.#match;
  }

  /** Sets the assignment of a previous run. Call it before the first `completeDeferredWork()`. */
  restoreMatch(byInterface: InterfaceAssignment["byInterface"]): void {
    this.#match = { byInterface, wildcard: undefined };
  }

  /** The host's endpoints by ID. */
  get endpoints(): ReadonlyMap<string, DataplaneHostEndpoint> {
    return this.#endpoints;
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "HostEndpointUpdate") {
      this.#endpoints.set(message.id, message.endpoint);
      this.#dirty = true;
    } else if (message.msg === "HostEndpointRemove") this.#dirty = this.#endpoints.delete(message.id) || this.#dirty;
  }

  completeDeferredWork(): void {
    if (!this.#dirty) return;
    this.#dirty = false;
    this.#match = matchHostEndpoints(this.#endpoints, this.#interfaces.all(), this.#match.byInterface);
    const before = this.#registered;
    this.#registered = new Set();
    for (const variant of VARIANTS) this.#registerVariant(variant);
    for (const name of before)
      if (!this.#registered.has(name)) {
        this.#groups.setReferences(name, "filter", "ingress", []);
        for (const table of this.#tables.values()) table.unregisterChain(name);
      }
  }

  #registerVariant(variant: Variant): void {
    const chains = new Map<string, string>();
    for (const [name, id] of this.#match.byInterface) chains.set(name, this.#registerEndpoint(variant, name, id));
    const { wildcard } = this.#match;
    const [layer, kind, direction] = variant;
    const stage = STAGES[kind];
    const side = direction === "ingress" ? "in" : "out";
    const target =
      stage.wildcard === "nothing" || wildcard === undefined
        ? undefined
        : this.#registerEndpoint(variant, ANY_INTERFACE, wildcard);
    for (const [family, table] of this.#tables) {
      const register = (name: string, packetSide: PacketSide, mapName?: string, podAddress?: Operand): void => {
        const workloads =
          stage.wildcard === "all"
            ? []
            : workloadMatches(packetSide, this.#config, this.#pods.topology, family, podAddress);
        const except = kind === "forward" ? workloads : [[equals(interfaceOn(packetSide), LOOPBACK)], ...workloads];
        const fallback = target === undefined ? undefined : { chain: target, except };
        const { chain, map } = hostDispatch(layer, name, packetSide, chains, fallback, mapName);
        table.registerChain(chain.name, () => chain);
        table.registerMap(map);
      };
      if (!isRecheckLayer(layer)) register(stage.dispatch[direction], side);
      else
        for (const role of ROLES)
          register(
            dispatchName(kind, direction, role),
            sideOf(side, role),
            dispatchName(kind, direction),
            addressAt(side, layer, family),
          );
    }
  }

  /** Registers a host endpoint's chain and returns the chain name without the layer prefix. */
  #registerEndpoint([layer, kind, direction]: Variant, interfaceName: string, id: string): string {
    const isRecheck = isRecheckLayer(layer);
    const name = endpointChain(isRecheck || kind === "forward" ? kind : "host", direction, interfaceName);
    const endpoint = this.#endpoints.get(id);
    if (endpoint === undefined) return name;
    const tiers = this.#groups.group(endpoint[STAGES[kind].tiers], direction);
    this.#groups.setReferences(layered(layer, name), layer, direction, tiers);
    const failsafe = kind === "forward" ? undefined : failsafeChainName(direction, isRecheck ? kind : undefined);
    const target = { name, layer, ...(failsafe !== undefined && { failsafeChain: failsafe }) };
    const input = { ...target, direction, kind, adminUp: true, tiers, profiles: endpoint.profile_ids };
    const guard = isRecheck
      ? denyOnFailure(`host endpoint ${id}`, this.#config, recheckFailsafeRules(target, this.#config))
      : dropOnFailure(`host endpoint ${id}`, failsafe && layered(layer, failsafe));
    this.#registered.add(layered(layer, name));
    for (const table of this.#tables.values())
      table.registerChain(layered(layer, name), () => renderEndpointChain(input, this.#config), guard);
    return name;
  }
}
