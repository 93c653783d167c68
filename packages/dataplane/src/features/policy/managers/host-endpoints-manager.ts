import type { DataplaneHostEndpoint, TierInfo, ToDataplane } from "@bulrush/proto";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import type { Interfaces } from "../../../kernel/interfaces.ts";
import { Listeners } from "../../../kernel/listeners.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { hostDispatch } from "../render/dispatch.ts";
import { type EndpointChainInput, renderEndpointChain } from "../render/endpoint-chain.ts";
import { type Layer, layered } from "../render/layer.ts";
import { type Direction, endpointChain } from "../render/names.ts";
import { CHAIN } from "../render/topology.ts";
import { type PacketSide, workloadMatches } from "../render/workload-match.ts";
import { type HostEndpointMatch, matchHostEndpoints } from "./host-endpoint-match.ts";
import type { Manager } from "./manager.ts";
import type { PodNetworkManager } from "./pod-network-manager.ts";
import type { PolicyGroups } from "./policy-groups.ts";
import { dropOnFailure } from "./render-guard.ts";

/** Describes one host endpoint dispatch chain and the endpoint chains that it leads to. */
interface Variant {
  readonly layer: Layer;
  readonly dispatch: string;
  readonly side: PacketSide;
  readonly direction: Direction;
  readonly kind: EndpointChainInput["kind"];
  readonly nameKind: "host" | "forward";
  /**
   * The interfaces that the wildcard host endpoint covers:
   * - `nothing`: for untracked policy, which would otherwise apply to workload traffic.
   * - `host`: non-workload interfaces. Normal host policy does not apply to traffic to local workloads.
   * - `all`: workload interfaces too. Pre-DNAT and apply-on-forward policy apply on every interface.
   */
  readonly wildcard: "nothing" | "host" | "all";
  readonly tiers: (endpoint: DataplaneHostEndpoint) => readonly TierInfo[];
}

const VARIANTS: readonly Variant[] = [
  ...(
    [
      ["raw", "untracked", "nothing", (e) => e.untracked_tiers],
      ["filter", "host", "host", (e) => e.tiers],
    ] as const satisfies readonly (readonly [Layer, string, Variant["wildcard"], Variant["tiers"]])[]
  ).flatMap(([layer, kind, wildcard, tiers]): Variant[] => [
    { layer, kind, wildcard, tiers, nameKind: "host", dispatch: CHAIN.fromHost, side: "in", direction: "ingress" },
    { layer, kind, wildcard, tiers, nameKind: "host", dispatch: CHAIN.toHost, side: "out", direction: "egress" },
  ]),
  {
    layer: "mangle",
    kind: "pre-dnat",
    wildcard: "all",
    tiers: (e) => e.pre_dnat_tiers,
    nameKind: "host",
    dispatch: CHAIN.fromHost,
    side: "in",
    direction: "ingress",
  },
  {
    layer: "mangle",
    kind: "host",
    wildcard: "host",
    tiers: (e) => e.tiers,
    nameKind: "host",
    dispatch: CHAIN.toHost,
    side: "out",
    direction: "egress",
  },
  {
    layer: "filter",
    kind: "forward",
    wildcard: "all",
    tiers: (e) => e.forward_tiers,
    nameKind: "forward",
    dispatch: CHAIN.fromHostForward,
    side: "in",
    direction: "ingress",
  },
  {
    layer: "filter",
    kind: "forward",
    wildcard: "all",
    tiers: (e) => e.forward_tiers,
    nameKind: "forward",
    dispatch: CHAIN.toHostForward,
    side: "out",
    direction: "egress",
  },
];

/** Placeholder for the interface name in the chain names of the wildcard host endpoint. */
const ANY_INTERFACE = "any-interface-at-all";

/**
 * Matches host endpoints to interfaces and maintains their endpoint and dispatch chains in raw, mangle and filter.
 *
 * Invariant: `#registered` contains exactly the full names of the registered endpoint chains.
 */
export class HostEndpointsManager implements Manager {
  /** Fires each time host endpoints are matched to interfaces again. */
  readonly onMatchChange: Listeners<HostEndpointMatch> = new Listeners();
  readonly #config: DataplaneConfig;
  readonly #tables: DesiredTables;
  readonly #interfaces: Interfaces;
  readonly #pods: PodNetworkManager;
  readonly #groups: PolicyGroups;
  readonly #endpoints = new Map<string, DataplaneHostEndpoint>();
  #registered = new Set<string>();
  #match: HostEndpointMatch = { byInterface: new Map(), wildcard: undefined };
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
  get match(): HostEndpointMatch {
    return this.#match;
  }

  /** Sets the assignment of a previous run. Call it before the first `completeDeferredWork()`. */
  restoreMatch(byInterface: HostEndpointMatch["byInterface"]): void {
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
    this.onMatchChange.notify(this.#match);
  }

  #registerVariant(variant: Variant): void {
    const chains = new Map<string, string>();
    for (const [name, id] of this.#match.byInterface) chains.set(name, this.#registerEndpoint(variant, name, id));
    const { wildcard } = this.#match;
    const { layer, dispatch: name, side } = variant;
    const target =
      variant.wildcard === "nothing" || wildcard === undefined
        ? undefined
        : this.#registerEndpoint(variant, ANY_INTERFACE, wildcard);
    for (const [family, table] of this.#tables) {
      const except = variant.wildcard === "all" ? [] : workloadMatches(side, this.#config, this.#pods.topology, family);
      const fallback = target === undefined ? undefined : { chain: target, except };
      const { chain, map } = hostDispatch(layer, name, side, chains, fallback);
      table.registerChain(chain.name, () => chain);
      table.registerMap(map);
    }
  }

  /** Registers a host endpoint's chain and returns the chain name without the layer prefix. */
  #registerEndpoint(variant: Variant, interfaceName: string, id: string): string {
    const { direction, kind, layer, nameKind } = variant;
    const name = endpointChain(nameKind, direction, interfaceName);
    const endpoint = this.#endpoints.get(id);
    if (endpoint === undefined) return name;
    const tiers = this.#groups.group(variant.tiers(endpoint), direction);
    this.#groups.setReferences(layered(layer, name), layer, direction, tiers);
    const failsafe = direction === "ingress" ? CHAIN.failsafeIn : CHAIN.failsafeOut;
    const target = { name, layer, ...(kind === "forward" ? {} : { failsafeChain: failsafe }) };
    const input = { ...target, direction, kind, adminUp: true, tiers, profiles: endpoint.profile_ids };
    const guard = dropOnFailure(`host endpoint ${id}`, kind === "forward" ? undefined : layered(layer, failsafe));
    this.#registered.add(layered(layer, name));
    for (const table of this.#tables.values())
      table.registerChain(layered(layer, name), () => renderEndpointChain(input, this.#config), guard);
    return name;
  }
}
