import { isDeepStrictEqual } from "node:util";
import { addCount, setOrDelete } from "@bulrush/base";
import { familyOf } from "@bulrush/ip";
import type { Direction } from "@bulrush/model";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import {
  addressesOf,
  allAddressesOf,
  describeWorkload,
  linkLocalOf,
  type LocalWorkload,
  type WorkloadEndpoints,
} from "../../../core/workload-endpoints.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { gotoVerdict } from "../render/dispatch.ts";
import { renderEndpointChain } from "../render/endpoint-chain.ts";
import { layered, RECHECK_LAYERS } from "../render/layer.ts";
import { DIRECTIONS, shortHash } from "../render/names.ts";
import { tierRunChain } from "../render/policy-groups.ts";
import { ROLES } from "../render/recheck/path-chains.ts";
import { podDispatch, podMaps } from "../render/recheck/pod-dispatch.ts";
import { LISTS } from "../render/recheck/sets.ts";
import { addressKey } from "../render/statements.ts";
import type { Manager } from "./manager.ts";
import type { PodNetworkManager } from "./pod-network-manager.ts";
import type { PolicyGroups } from "./policy-groups.ts";
import { denyOnFailure } from "./render-guard.ts";

/** A workload, and the names of its chains without the layer's prefix. */
interface Pod {
  readonly workload: LocalWorkload;
  readonly chains: Readonly<Record<Direction, string>>;
}

/**
 * Maintains the pods' chains in the recheck's layers, and what leads to them. Pods with the same policies share a chain,
 * so a replaced pod changes only elements.
 *
 * Invariant: `#users` counts the entries of `#pods` that have each registered chain.
 */
export class RecheckPodsManager implements Manager {
  readonly #config: DataplaneConfig;
  readonly #tables: DesiredTables;
  readonly #endpoints: WorkloadEndpoints;
  readonly #groups: PolicyGroups;
  readonly #network: PodNetworkManager;
  /** By interface name. */
  readonly #pods = new Map<string, Pod>();
  readonly #users = new Map<string, number>();
  readonly #dirty = new Set<string>();
  /** The input of the last rendering of the dispatch chains. */
  #dispatchInput: unknown;

  constructor(
    config: DataplaneConfig,
    tables: DesiredTables,
    endpoints: WorkloadEndpoints,
    groups: PolicyGroups,
    network: PodNetworkManager,
  ) {
    this.#config = config;
    this.#tables = tables;
    this.#endpoints = endpoints;
    this.#groups = groups;
    this.#network = network;
    for (const table of tables.values())
      for (const layer of RECHECK_LAYERS)
        for (const direction of DIRECTIONS)
          table.registerMap({ name: podMaps(layer, direction).routed, key: "ifname", elements: new Map() });
    groups.onSelectorChange.add(() => {
      for (const name of this.#pods.keys()) this.#dirty.add(name);
    });
    endpoints.onInterfaceChange.add((name) => this.#dirty.add(name));
  }

  completeDeferredWork(): void {
    const hasChanges = this.#dirty.size > 0 || this.#dispatchInput === undefined;
    for (const name of this.#dirty) this.#update(name);
    this.#dirty.clear();
    if (hasChanges) this.#updateBridged();
    this.#updateDispatch();
  }

  #update(name: string): void {
    const previous = this.#pods.get(name);
    const workload = this.#endpoints.ownerOf(name);
    const pod = workload && {
      workload,
      chains: { ingress: this.#retain(workload, "ingress"), egress: this.#retain(workload, "egress") },
    };
    setOrDelete(this.#pods, name, pod);
    const routed = pod?.workload.attachment?.kind === "bridged" ? undefined : pod;
    for (const [family, table] of this.#tables) {
      for (const layer of RECHECK_LAYERS)
        for (const direction of DIRECTIONS)
          table.setMapElement(
            podMaps(layer, direction).routed,
            name,
            routed && gotoVerdict(layered(layer, routed.chains[direction])),
          );
      const elementsOf = (owner: Pod | undefined): string[] =>
        (owner === undefined ? [] : allAddressesOf(owner.workload))
          .filter((ip) => familyOf(ip) === family)
          .map((ip) => `${name} . ${ip}`);
      const set = table.definedSet(LISTS.routedPods);
      for (const element of elementsOf(previous)) set.delete(element);
      for (const element of elementsOf(routed)) set.add(element);
      table.markSetDirty(set.name);
    }
    for (const direction of DIRECTIONS)
      if (previous !== undefined) this.#release(previous.chains[direction], direction);
  }

  /** Registers the chains with a workload's policy, unless another pod uses them, and returns their name. */
  #retain(workload: LocalWorkload, direction: Direction): string {
    const tiers = this.#groups.group(workload.endpoint.tiers, direction);
    const profiles = workload.endpoint.profile_ids;
    const name = `cali-pod-${shortHash(JSON.stringify([tierRunChain(direction, tiers), profiles]))}`;
    if (addCount(this.#users, name, 1) > 1) return name;
    const guard = denyOnFailure(describeWorkload(workload), this.#config);
    for (const layer of RECHECK_LAYERS) {
      this.#groups.setReferences(layered(layer, name), layer, direction, tiers);
      const input = { name, layer, direction, kind: "workload", adminUp: true, tiers, profiles } as const;
      for (const table of this.#tables.values())
        table.registerChain(layered(layer, name), () => renderEndpointChain(input, this.#config), guard);
    }
    return name;
  }

  #release(name: string, direction: Direction): void {
    if (addCount(this.#users, name, -1) > 0) return;
    for (const layer of RECHECK_LAYERS) {
      this.#groups.setReferences(layered(layer, name), layer, direction, []);
      for (const table of this.#tables.values()) table.unregisterChain(layered(layer, name));
    }
  }

  /** The IP hooks see only a bridged pod's bridge, so rules find it by address. */
  #updateBridged(): void {
    const pods = this.#endpoints.bridged().flatMap((workload) => {
      const chains = this.#pods.get(workload.endpoint.name)?.chains;
      return chains === undefined ? [] : { workload, chains };
    });
    for (const [family, table] of this.#tables) {
      const ends = pods.map(({ chains, workload }) => ({
        chains,
        addresses: [...addressesOf(workload.endpoint, family), ...(family === 6 ? [linkLocalOf(workload)] : [])],
      }));
      for (const layer of RECHECK_LAYERS)
        for (const direction of DIRECTIONS) {
          const elements = ends.flatMap(({ addresses, chains }) =>
            addresses.map((ip) => [ip, gotoVerdict(layered(layer, chains[direction]))] as const),
          );
          table.registerMap({
            name: podMaps(layer, direction).bridged,
            key: addressKey(family),
            elements: new Map(elements),
          });
        }
      const hairpins = ends.flatMap(({ addresses }) =>
        addresses.flatMap((from) => addresses.map((to) => `${from} . ${to}`)),
      );
      table.replaceElements(LISTS.hairpins, hairpins);
    }
  }

  #updateDispatch(): void {
    const { allowsUnknownPods } = this.#endpoints;
    const { topology } = this.#network;
    const subnets = this.#endpoints.bridged().flatMap(({ attachment: { bridge }, endpoint, subnets = [] }) => {
      const chains = this.#pods.get(endpoint.name)?.chains;
      return chains === undefined ? [] : subnets.map((cidr) => ({ bridge, cidr, chains }));
    });
    const dispatchInput = { allowsUnknownPods, topology, subnets };
    if (isDeepStrictEqual(dispatchInput, this.#dispatchInput)) return;
    this.#dispatchInput = dispatchInput;
    for (const [family, table] of this.#tables)
      for (const direction of DIRECTIONS) {
        const bySubnet = subnets
          .filter(({ cidr }) => familyOf(cidr) === family)
          .map(({ bridge, chains, cidr }) => ({ bridge, cidr, target: chains[direction] }));
        for (const layer of RECHECK_LAYERS)
          for (const role of ROLES) {
            const chain = podDispatch(
              { layer, direction, role, family, topology, allowsUnknownPods, bySubnet },
              this.#config,
            );
            table.registerChain(chain.name, () => chain);
          }
      }
  }
}
