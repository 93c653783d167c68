import { isDeepStrictEqual } from "node:util";
import { isStaged } from "@bulrush/calc/id-text";
import type { Direction } from "@bulrush/model";
import type { ChainState } from "@bulrush/nftables";
import type { DataplaneProfile, ToDataplane } from "@bulrush/proto";
import { guardsOnlyCount } from "@bulrush/verdict/node";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { DesiredTable } from "../../../kernel/nftables/desired-table.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import {
  BRIDGE_TABLE,
  type PodBridges,
  PORT_SETS,
  renderPortChains,
  renderPortIndex,
  renderSharedChains,
} from "../render/bridge-chains.ts";
import { addressKey, setElements } from "../render/statements.ts";
import type { Topology } from "../render/topology.ts";
import { createCidrTest, withoutCidrs, withoutOverlaps } from "../render/without-overlaps.ts";
import { POD_SETS } from "../render/workload-match.ts";
import { decidesEveryPacket } from "../unconditional-rule.ts";
import { Listeners } from "../../../kernel/listeners.ts";
import type { Manager } from "./manager.ts";
import { dropOnFailure } from "./render-guard.ts";
import {
  type BridgedWorkload,
  describeWorkload,
  linkLocalOf,
  type WorkloadEndpoints,
} from "../../../core/workload-endpoints.ts";

/** The addresses and interface names that identify local pods whose interfaces lack a workload prefix. */
export interface PodNetwork {
  /** Local pod addresses as canonical, non-overlapping CIDRs of both families. */
  readonly cidrs: readonly string[];
  /** The Node's pod CIDRs if every known pod's addresses come from them, and otherwise empty. */
  readonly allocation: readonly string[];
  /** Veths and bridges that carry only pod traffic. */
  readonly interfaces: readonly string[];
  /** Interfaces that carry no local pods, such as uplinks and tunnels. */
  readonly external: readonly string[];
  /** Bridges that carry pods, including those that also carry other traffic. */
  readonly bridges: readonly string[];
  /** The host's addresses on the pod bridges. */
  readonly gateways: readonly string[];
  /** The CIDRs that the host reaches directly on the pod bridges, except link-local ones. */
  readonly bridgeSubnets: readonly string[];
  /** The MAC addresses of the pod bridges. */
  readonly gatewayMacs: readonly string[];
  /** Bridge ports that lead to a pod, whether or not the pod is known. */
  readonly podPorts: readonly string[];
  /** All other ports of the host's bridges, such as uplinks and Docker's. */
  readonly otherPorts: readonly string[];
  /**
   * Interfaces of other programs' local networks: bridges without pods, their ports, and veths that no CNI plugin would
   * name so. Unlike an external interface, one may still get a pod, so a pod address cannot leave such a network. The
   * networks share conntrack with the pods, so their connections with a pod address are marked, and no pod can use them.
   */
  readonly foreign: readonly string[];
}

const NO_POD_NETWORK: PodNetwork = {
  cidrs: [],
  allocation: [],
  interfaces: [],
  external: [],
  bridges: [],
  gateways: [],
  bridgeSubnets: [],
  gatewayMacs: [],
  podPorts: [],
  otherPorts: [],
  foreign: [],
};

type PodTopology = Pick<Topology, "discoveredPods" | "podBridges">;

/** The registered chains of a pod's bridge port, and the directions that they treat as open. */
interface Port {
  readonly isOpen: Readonly<Record<Direction, boolean>>;
  readonly chains: readonly ChainState[];
}

/** Maintains the sets that identify pod traffic, and the bridge table. */
export class PodNetworkManager implements Manager {
  readonly bridgeTable: DesiredTable = new DesiredTable("bridge", BRIDGE_TABLE, { onDemand: true });
  readonly onTopologyChange: Listeners<PodTopology> = new Listeners();
  readonly #config: DataplaneConfig;
  readonly #tables: DesiredTables;
  readonly #endpoints: WorkloadEndpoints;
  readonly #profiles = new Map<string, DataplaneProfile>();
  #network = NO_POD_NETWORK;
  /** An update of a pod replaces its object, and so its entry. */
  readonly #ports = new Map<BridgedWorkload, Port>();
  #sharedChains: readonly ChainState[] = [];
  /** The input from which `#sharedChains` was rendered; `undefined` while the node needs no bridge table. */
  #podBridges: PodBridges | undefined;
  #isBridgeTableStale = false;
  /** Whether the registered chains of the bridge table only count. */
  #guardsOnlyCount = false;

  constructor(config: DataplaneConfig, tables: DesiredTables, endpoints: WorkloadEndpoints) {
    this.#config = config;
    this.#tables = tables;
    this.#endpoints = endpoints;
    this.setFloodingPorts([]);
    this.#updatePortIndex([]);
    // The dispatch chains can refer to this set on a node that has no pod network.
    for (const table of tables.values()) table.replaceSet(POD_SETS.foreign, "ifname", false, []);
    endpoints.onInterfaceChange.add(() => {
      this.#isBridgeTableStale = true;
    });
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "ActiveProfileUpdate") this.#profiles.set(message.id, message.profile);
    else if (message.msg === "ActiveProfileRemove") this.#profiles.delete(message.id);
    else if (message.msg !== "UnknownPodsUpdate") return;
    this.#isBridgeTableStale = true;
  }

  /** Returns true if no policy selects one direction of a pod's traffic, and its profiles allow every packet. */
  #isOpen({ endpoint }: BridgedWorkload, direction: Direction): boolean {
    if (this.#config.EnforcementPaused) return true;
    const list = direction === "ingress" ? "inbound_rules" : "outbound_rules";
    const policies = direction === "ingress" ? "ingress_policies" : "egress_policies";
    if (endpoint.tiers.some((tier) => !tier[policies].every(isStaged))) return false;
    // A profile that is missing denies everything, and one without rules leaves the verdict to the next.
    const first = endpoint.profile_ids
      .map((id) => this.#profiles.get(id)?.[list])
      .find((rules) => rules?.length !== 0)?.[0];
    return first?.action === "allow" && decidesEveryPacket(first);
  }

  /** The disjoint CIDRs that the host routes through bridged pods. */
  get subnets(): string[] {
    return withoutOverlaps(this.#endpoints.bridged().flatMap(({ subnets = [] }) => subnets));
  }

  /** The CIDRs of the local pods whose interfaces lack a workload prefix. */
  get cidrs(): readonly string[] {
    return this.#network.cidrs;
  }

  get network(): PodNetwork {
    return this.#network;
  }

  get topology(): PodTopology {
    const { bridges, cidrs, interfaces } = this.#network;
    return { discoveredPods: cidrs.length + interfaces.length > 0, podBridges: bridges.length > 0 };
  }

  /**
   * Returns true if a tracked flow's address, routed to an interface without a workload prefix, must be a local pod's.
   * Conntrack does not record interfaces, so an unknown address of a pod bridge may be in use on a foreign bridge. If
   * it is an unknown pod's after all, the rules drop even its established flows.
   */
  isPodTraffic(interfaceName: string, text: string): boolean {
    const { bridges, cidrs, external, foreign, interfaces } = this.#network;
    if (foreign.length > 0 && bridges.includes(interfaceName)) return false;
    if (interfaces.includes(interfaceName)) return true;
    return !external.includes(interfaceName) && createCidrTest(cidrs)(text);
  }

  /**
   * Replaces the addresses and interfaces that identify local pods. Call it before any manager's
   * `completeDeferredWork()`.
   */
  setNetwork(network: PodNetwork): void {
    if (isDeepStrictEqual(network, this.#network)) return;
    const before = this.topology;
    this.#network = network;
    this.#isBridgeTableStale = true;
    for (const [family, table] of this.#tables) {
      table.replaceSet(POD_SETS.cidrs, addressKey(family), true, setElements(network.cidrs, family));
      table.replaceSet(POD_SETS.interfaces, "ifname", false, network.interfaces);
      table.replaceSet(POD_SETS.classified, "ifname", false, [...network.interfaces, ...network.external]);
      table.replaceSet(POD_SETS.bridges, "ifname", false, network.bridges);
      table.replaceSet(POD_SETS.foreign, "ifname", false, network.foreign);
    }
    this.bridgeTable.replaceSet(PORT_SETS.pods, "ifname", false, network.podPorts);
    this.bridgeTable.replaceSet(PORT_SETS.others, "ifname", false, network.otherPorts);
    this.bridgeTable.replaceSet(PORT_SETS.foreign, "ifname", false, network.foreign);
    if (!isDeepStrictEqual(before, this.topology)) this.onTopologyChange.notify(this.topology);
  }

  /** Replaces the bridge ports whose packets are dropped, instead of held, until their pod is known. */
  setFloodingPorts(names: readonly string[]): void {
    this.bridgeTable.replaceSet(PORT_SETS.flooding, "ifname", false, names);
  }

  completeDeferredWork(): void {
    if (!this.#isBridgeTableStale) return;
    this.#isBridgeTableStale = false;
    const pods = this.#endpoints.bridged();
    const onlyCounted = this.#guardsOnlyCount;
    this.#guardsOnlyCount = guardsOnlyCount(this.#config, this.#endpoints.hasNoPolicy);
    const haveGuardsChanged = this.#guardsOnlyCount !== onlyCounted;
    this.#updateSharedChains(pods.length + this.#network.bridges.length > 0);
    if (this.#updatePorts(pods, haveGuardsChanged)) this.#updatePortIndex(pods);
    this.#updateUnknownSources();
  }

  /** Updates the sources that the port of an unknown pod may use, because the IP hooks hold or drop their packets. */
  #updateUnknownSources(): void {
    const { allocation, bridges, bridgeSubnets, cidrs, interfaces } = this.#network;
    // Without pod CIDRs, `cidrs` lacks a new pod's address. The IP hooks still catch it if its bridge has only pods.
    // All bridges share the set, so each of them must qualify.
    const carryOnlyPods = bridges.every((name) => interfaces.includes(name));
    const onLink = allocation.length === 0 && carryOnlyPods ? bridgeSubnets : [];
    // The IP hooks would judge an address behind a pod by that pod's policy.
    const unrouted = withoutCidrs(onLink, this.subnets);
    const sources = withoutOverlaps([...cidrs, ...unrouted]);
    for (const family of [4, 6] as const) {
      const elements = this.#tables.has(family) ? setElements(sources, family) : [];
      this.bridgeTable.replaceSet(PORT_SETS.cidrs[family], addressKey(family), true, elements);
    }
  }

  #updateSharedChains(isNeeded: boolean): void {
    const { allocation, bridgeSubnets, gatewayMacs, gateways } = this.#network;
    const mode = { allowsUnknownPods: this.#endpoints.allowsUnknownPods, guardsOnlyCount: this.#guardsOnlyCount };
    const podBridges = isNeeded ? { ...mode, allocation, bridgeSubnets, gatewayMacs, gateways } : undefined;
    if (isDeepStrictEqual(podBridges, this.#podBridges)) return;
    this.#podBridges = podBridges;
    const table = this.bridgeTable;
    if (podBridges === undefined) {
      for (const { base, name } of this.#sharedChains)
        if (base === undefined) table.unregisterChain(name);
        else table.unregisterBaseChain(name);
    }
    this.#sharedChains = podBridges === undefined ? [] : renderSharedChains(podBridges);
    for (const chain of this.#sharedChains)
      if (chain.base === undefined) table.registerChain(chain.name, () => chain);
      else table.registerBaseChain(chain);
  }

  /** Renders the chains of only those ports that have changed. Returns whether any has. */
  #updatePorts(pods: readonly BridgedWorkload[], haveGuardsChanged: boolean): boolean {
    const table = this.bridgeTable;
    const current = new Set(pods);
    // Two pods may claim one port for a moment. Its chains are then those of the last.
    const changedNames = new Set<string>();
    for (const [pod, { chains }] of this.#ports) {
      if (current.has(pod) && !haveGuardsChanged) continue;
      for (const { name } of chains) table.unregisterChain(name);
      this.#ports.delete(pod);
      changedNames.add(pod.endpoint.name);
    }
    for (const pod of pods) {
      const isOpen = { ingress: this.#isOpen(pod, "ingress"), egress: this.#isOpen(pod, "egress") };
      const wasOpen = this.#ports.get(pod)?.isOpen;
      const isSame = wasOpen?.ingress === isOpen.ingress && wasOpen.egress === isOpen.egress;
      if (isSame && !changedNames.has(pod.endpoint.name)) continue;
      const chains = renderPortChains(pod, isOpen, this.#guardsOnlyCount);
      const guard = dropOnFailure(describeWorkload(pod));
      for (const chain of chains) table.registerChain(chain.name, () => chain, guard);
      this.#ports.set(pod, { isOpen, chains });
      changedNames.add(pod.endpoint.name);
    }
    return changedNames.size > 0;
  }

  #updatePortIndex(pods: readonly BridgedWorkload[]): void {
    this.#tables.get(6)?.replaceSet(POD_SETS.linkLocal, addressKey(6), false, pods.map(linkLocalOf));
    const { subnets } = this;
    for (const [family, table] of this.#tables)
      table.replaceSet(POD_SETS.subnets, addressKey(family), true, setElements(subnets, family));
    const restricted = pods.filter((pod) => this.#ports.get(pod)?.isOpen.egress !== true);
    const { chain, maps, sets } = renderPortIndex(pods, restricted, this.#guardsOnlyCount);
    this.bridgeTable.registerChain(chain.name, () => chain);
    for (const { elements, key, set } of sets) this.bridgeTable.replaceSet(set, key, false, elements);
    for (const map of maps) this.bridgeTable.registerMap(map);
  }
}
