import { compareStrings } from "@bulrush/base";
import { type Family, familyOf, parseCidr } from "@bulrush/ip";
import type { ChainState } from "@bulrush/nftables";
import type { ToDataplane } from "@bulrush/proto";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import {
  addressesOf,
  describeWorkload,
  linkLocalOf,
  type LocalWorkload,
  type WorkloadEndpoints,
} from "../../../core/workload-endpoints.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { formatBindingRecord } from "../render/binding-record.ts";
import { workloadDispatch } from "../render/dispatch.ts";
import { renderEndpointChain } from "../render/endpoint-chain.ts";
import { adminDownChain } from "../render/filter-chains.ts";
import { layered } from "../render/layer.ts";
import { connectionLimitChain, DIRECTIONS, endpointChain } from "../render/names.ts";
import { qosLimits, renderConnectionLimit } from "../render/qos-rules.ts";
import { rpfSkipChain } from "../render/raw-chains.ts";
import { CHAIN, type Topology } from "../render/topology.ts";
import { hairpinMatch } from "../render/workload-match.ts";
import type { Manager } from "./manager.ts";
import type { PolicyGroups } from "./policy-groups.ts";
import { dropOnFailure } from "./render-guard.ts";

const LAYER = "filter";
const DISPATCHES = [
  ["egress", CHAIN.fromWorkload, "in"],
  ["ingress", CHAIN.toWorkload, "out"],
] as const;

/** Maintains the workload endpoint chains and the verdict maps that dispatch packets to them. */
export class WorkloadChainsManager implements Manager {
  readonly #config: DataplaneConfig;
  readonly #tables: DesiredTables;
  readonly #endpoints: WorkloadEndpoints;
  readonly #groups: PolicyGroups;
  readonly #dirty = new Set<string>();
  /** Names of the interfaces whose endpoint chains are registered. */
  readonly #registered = new Set<string>();
  /** Names of the interfaces whose endpoints are administratively down. */
  readonly #adminDown = new Set<string>();
  /** Names of the registered connection limit chains. */
  readonly #limitChains = new Set<string>();
  #dispatchStale = true;
  /** The interfaces whose pods the dispatch chains find by address, which can change while the name does not. */
  #bridged: ReadonlySet<string> = new Set();

  constructor(config: DataplaneConfig, tables: DesiredTables, endpoints: WorkloadEndpoints, groups: PolicyGroups) {
    this.#config = config;
    this.#tables = tables;
    this.#endpoints = endpoints;
    this.#groups = groups;
    for (const table of tables.values())
      for (const [, dispatch] of DISPATCHES)
        table.registerMap({ name: layered(LAYER, dispatch), key: "ifname", elements: new Map() });
    groups.onSelectorChange.add(() => {
      for (const name of this.#registered) this.#dirty.add(name);
    });
    endpoints.onInterfaceChange.add((name) => this.#dirty.add(name));
  }

  /** Whether any workload is admin down, and whether any has a connection limit. */
  get topology(): Pick<Topology, "adminDown" | "connectionLimits"> {
    return { adminDown: this.#adminDown.size > 0, connectionLimits: this.#limitChains.size > 0 };
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "UnknownPodsUpdate") this.#dispatchStale = true;
  }

  completeDeferredWork(): void {
    this.#updateAdminDown();
    for (const name of this.#dirty) {
      const workload = this.#endpoints.ownerOf(name);
      const hasBridgedClaimant = this.#endpoints
        .claimantsOf(name)
        .some((key) => this.#endpoints.get(key)?.attachment?.kind === "bridged");
      if (this.#bridged.has(name) || hasBridgedClaimant) this.#dispatchStale = true;
      if (workload !== undefined) {
        this.#registered.add(name);
        this.#register(name, workload);
      } else if (this.#registered.delete(name)) this.#unregister(name);
      this.#route(name);
    }
    if (this.#dispatchStale) this.#registerDispatch();
    if (this.#config.allowSpoofedSources && (this.#dirty.size > 0 || this.#dispatchStale)) this.#registerRpfSkip();
    this.#dispatchStale = false;
    this.#dirty.clear();
  }

  #updateAdminDown(): void {
    let changed = false;
    for (const name of this.#dirty) {
      const workload = this.#endpoints.ownerOf(name);
      const down = workload !== undefined && workload.endpoint.state !== "active";
      changed = (down ? !this.#adminDown.has(name) : this.#adminDown.delete(name)) || changed;
      if (down) this.#adminDown.add(name);
    }
    if (!changed) return;
    const chain = adminDownChain([...this.#adminDown].sort(compareStrings));
    for (const table of this.#tables.values()) table.registerChain(chain.name, () => chain);
  }

  #register(name: string, workload: LocalWorkload): void {
    const { endpoint } = workload;
    const guard = dropOnFailure(describeWorkload(workload));
    for (const direction of DIRECTIONS) {
      const chainName = endpointChain("workload", direction, name);
      const tiers = this.#groups.group(endpoint.tiers, direction);
      const { connections } = qosLimits(endpoint.qos_controls, direction);
      const limitName = connectionLimitChain(direction, name);
      if (connections === undefined) this.#limitChains.delete(limitName);
      else this.#limitChains.add(limitName);
      for (const table of this.#tables.values())
        if (connections === undefined) table.unregisterChain(layered(LAYER, limitName));
        else
          table.registerChain(
            layered(LAYER, limitName),
            () => renderConnectionLimit(name, direction, connections, this.#config),
            guard,
          );
      this.#groups.setReferences(chainName, LAYER, direction, tiers);
      const render = (family: Family): ChainState =>
        renderEndpointChain(
          {
            name: chainName,
            layer: LAYER,
            direction,
            kind: "workload",
            hairpin: hairpinMatch(workload, direction === "egress" ? "out" : "in", family),
            bindingRecord: formatBindingRecord(workload),
            adminUp: endpoint.state === "active",
            tiers,
            profiles: endpoint.profile_ids,
            ...(connections === undefined ? {} : { connectionLimitChain: limitName }),
          },
          this.#config,
        );
      // Only a bridged pod's chain differs by IP family. For other pods, the IPv4 and IPv6 tables share one object.
      let shared: ChainState | undefined;
      for (const [family, table] of this.#tables)
        table.registerChain(
          layered(LAYER, chainName),
          () => (workload.attachment?.kind === "bridged" ? render(family) : (shared ??= render(family))),
          guard,
        );
    }
  }

  #unregister(name: string): void {
    for (const direction of DIRECTIONS) {
      const chainName = endpointChain("workload", direction, name);
      this.#groups.setReferences(chainName, LAYER, direction, []);
      this.#limitChains.delete(connectionLimitChain(direction, name));
      for (const table of this.#tables.values()) {
        table.unregisterChain(layered(LAYER, chainName));
        table.unregisterChain(layered(LAYER, connectionLimitChain(direction, name)));
      }
    }
  }

  /** Makes the dispatch maps lead to an interface's chains while those are registered. */
  #route(name: string): void {
    for (const [direction, dispatch] of DISPATCHES) {
      const chain = layered(LAYER, endpointChain("workload", direction, name));
      const verdict = this.#registered.has(name) ? ({ kind: "goto", chain } as const) : undefined;
      for (const table of this.#tables.values()) table.setMapElement(layered(LAYER, dispatch), name, verdict);
    }
  }

  #registerDispatch(): void {
    const bridged = this.#endpoints.bridged();
    for (const [direction, dispatch, side] of DISPATCHES) {
      const chainOf = (name: string): string => endpointChain("workload", direction, name);
      for (const [family, table] of this.#tables) {
        const byAddress = new Map(
          bridged.flatMap(({ endpoint }) =>
            addressesOf(endpoint, family).map((ip) => [ip, chainOf(endpoint.name)] as const),
          ),
        );
        if (family === 6) for (const pod of bridged) byAddress.set(linkLocalOf(pod), chainOf(pod.endpoint.name));
        const bySubnet = bridged.flatMap(({ attachment: { bridge }, endpoint, subnets = [] }) =>
          subnets
            .filter((cidr) => familyOf(cidr) === family)
            .map((cidr) => ({ bridge, cidr, target: chainOf(endpoint.name) })),
        );
        const { allowsUnknownPods, hasNoPolicy } = this.#endpoints;
        const targets = { byAddress, bySubnet, allowsUnknownPods, hasNoPolicy };
        const { chain, map } = workloadDispatch(dispatch, side, targets, family, this.#config);
        table.registerChain(chain.name, () => chain);
        table.registerMap(map);
      }
    }
    this.#bridged = new Set(bridged.map(({ endpoint }) => endpoint.name));
  }

  #registerRpfSkip(): void {
    for (const [family, table] of this.#tables)
      table.registerChain(layered("raw", CHAIN.rpfSkip), () => this.#rpfSkip(family));
  }

  #rpfSkip(family: Family): ChainState {
    const allowed = [...this.#registered].sort(compareStrings).map((interfaceName) => ({
      interfaceName,
      cidrs: (this.#endpoints.ownerOf(interfaceName)?.endpoint.allow_spoofed_source_prefixes ?? []).filter(
        (cidr) => parseCidr(cidr)?.family === family,
      ),
    }));
    return rpfSkipChain(allowed, family);
  }
}
