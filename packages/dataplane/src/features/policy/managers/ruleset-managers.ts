import type { ToDataplane } from "@bulrush/proto";
import { guardsOnlyCount } from "@bulrush/verdict/node";
import { hasFib } from "../../../config/kernel-features.ts";
import type { Host } from "../../../core/reconciler.ts";
import { type ChainFailure, DesiredTable } from "../../../kernel/nftables/desired-table.ts";
import { createDesiredTables, type DesiredTables } from "../../../kernel/nftables/tables.ts";
import { type DropChain, dropChains } from "../render/named-drop.ts";
import { defineRecheckSets } from "../render/recheck/sets.ts";
import { defineDomainSet } from "../render/rule/domain-match.ts";
import type { RecheckMode, Topology } from "../render/topology.ts";
import { ArpManager } from "./arp-manager.ts";
import { DscpManager } from "./dscp-manager.ts";
import { FixedChainsManager } from "./fixed-chains-manager.ts";
import { hasInterfaces } from "./host-endpoint-match.ts";
import { HostEndpointsManager } from "./host-endpoints-manager.ts";
import { IpSetsManager } from "./ip-sets-manager.ts";
import { LocalAddressesManager } from "./local-addresses-manager.ts";
import type { Manager } from "./manager.ts";
import { isMultihomed } from "./multihoming.ts";
import { PacketRatesManager } from "./packet-rates-manager.ts";
import { PodNetworkManager } from "./pod-network-manager.ts";
import { PodSourcesManager } from "./pod-sources-manager.ts";
import { PolicyGroups } from "./policy-groups.ts";
import { PolicyManager } from "./policy-manager.ts";
import { RecheckPodsManager } from "./recheck-pods-manager.ts";
import { ServiceBackendsManager } from "./service-backends-manager.ts";
import { WorkloadChainsManager } from "./workload-chains-manager.ts";

/**
 * Wires together the managers that build the desired nftables ruleset.
 *
 *     IPSet* ──────────> IpSetsManager ──shape──> PolicyManager <────────── ActivePolicy*, ActiveProfile*
 *                             │    └──shape─┐          │
 *     IPAMPool*, BGP ──> FixedChainsManager<┘ <──down?─┼─────── WorkloadChainsManager <── WorkloadEndpoints
 *                             │  ^──any?── PacketRates, DSCP <── endpoints                    │
 *                             │  ^──any?── PodNetworkManager <── PodNetwork, endpoints        │
 *                             │  ^──any?── HostEndpointsManager <── HostEndpoint*, Interfaces │
 *                             v                    v   v                                      v
 *                         ┌───────────────────── DesiredTable (one per family) ─────────────────────┐
 *
 * `RecheckPodsManager` and `ServiceBackendsManager` add what the recheck's layers need for the endpoints and IP sets.
 */
export class RulesetManagers implements Manager {
  readonly tables: DesiredTables;
  readonly ipSets: IpSetsManager;
  readonly hostEndpoints: HostEndpointsManager;
  readonly pods: PodNetworkManager;
  readonly fixed: FixedChainsManager;
  readonly policies: PolicyManager;
  readonly backends: ServiceBackendsManager;
  /** The part of the recheck's mode that does not follow from messages. The `revocation` feature sets it. */
  recheck: Omit<RecheckMode, "isMultihomed"> = { isMirrored: false, isOutdated: false };
  /** The table that queues DNS packets. The `domain-names` feature fills it while a rule needs it. */
  readonly dnsTable: DesiredTable = new DesiredTable("inet", "calico-dns", { onDemand: true });
  /** The table that queues the packets of starting pods. Pod discovery fills it. */
  readonly holdTable: DesiredTable = new DesiredTable("inet", "calico-hold", { onDemand: true });
  /** The table that copies DNS replies. The flow log fills it. */
  readonly replyTable: DesiredTable = new DesiredTable("inet", "calico-flows", { onDemand: true });
  /** The chains of the built-in drops, which every table can use. */
  readonly dropChains: readonly DropChain[];
  readonly #host: Pick<Host, "config" | "endpoints">;
  readonly #arp: ArpManager;
  readonly #managers: readonly Manager[];

  constructor({ config, endpoints, interfaces, log }: Pick<Host, "config" | "endpoints" | "interfaces" | "log">) {
    this.tables = createDesiredTables(config.ipv6Support);
    this.#host = { config, endpoints };
    for (const [family, table] of this.tables) {
      defineDomainSet(table, family);
      defineRecheckSets(table, family);
    }
    this.ipSets = new IpSetsManager(this.tables, (set, member) =>
      log("error", "Ignoring invalid IP set member", { set, member }),
    );
    this.#arp = new ArpManager(endpoints);
    this.pods = new PodNetworkManager(config, this.tables, endpoints);
    this.dropChains = dropChains(config);
    for (const table of this.allTables) {
      table.missingFeatures = config.missingFeatures;
      for (const chain of this.dropChains) table.registerChain(chain.name, () => chain);
    }
    const withoutFib = new Map([...this.tables].filter(([family]) => !hasFib(config.missingFeatures, family)));
    const groups = new PolicyGroups(config, this.tables);
    this.hostEndpoints = new HostEndpointsManager(config, this.tables, interfaces, groups, this.pods);
    const workloads = new WorkloadChainsManager(config, this.tables, endpoints, groups);
    const packetRates = new PacketRatesManager(this.tables, endpoints);
    const dscp = new DscpManager(this.tables, this.ipSets, endpoints);
    const readRecheck = (): RecheckMode => {
      const { endpoints: hostEndpoints, match } = this.hostEndpoints;
      const links = { interfaces: interfaces.all(), endpoints: hostEndpoints, match, network: this.pods.network };
      return { ...this.recheck, isMultihomed: isMultihomed(links, config) };
    };
    const readTopology = (): Partial<Topology> => ({
      ...this.pods.topology,
      ...workloads.topology,
      allowsUnknownPods: endpoints.allowsUnknownPods,
      guardsOnlyCount: guardsOnlyCount(config, endpoints.hasNoPolicy),
      hostEndpoints: hasInterfaces(this.hostEndpoints.match),
      packetRates: packetRates.isPresent,
      dscp: { ...dscp.present },
      recheck: this.rechecks ? readRecheck() : undefined,
    });
    const { ipSets, tables } = this;
    this.fixed = new FixedChainsManager({ config, endpoints, interfaces, tables, ipSets, readTopology });
    this.policies = new PolicyManager(config, this.tables, this.ipSets);
    this.backends = new ServiceBackendsManager(this.tables);
    this.#managers = [
      this.ipSets,
      new LocalAddressesManager(this.ipSets, interfaces),
      this.pods,
      this.hostEndpoints,
      workloads,
      new RecheckPodsManager(config, this.tables, endpoints, groups, this.pods),
      this.backends,
      new PodSourcesManager(config, withoutFib, endpoints),
      packetRates,
      dscp,
      this.fixed,
      this.policies,
      groups,
      this.#arp,
    ];
  }

  /** Whether the rules judge open connections again. Without a policy, only a host endpoint can deny one. */
  get rechecks(): boolean {
    const { config, endpoints } = this.#host;
    return config.TerminateDeniedConnections && (!endpoints.hasNoPolicy || this.hostEndpoints.endpoints.size > 0);
  }

  /** All desired nftables tables: one per IP family, and the ARP, bridge, DNS, hold and reply tables. */
  get allTables(): readonly DesiredTable[] {
    return [
      ...this.tables.values(),
      this.#arp.table,
      this.pods.bridgeTable,
      this.dnsTable,
      this.holdTable,
      this.replyTable,
    ];
  }

  onUpdate(message: ToDataplane): void {
    for (const manager of this.#managers) manager.onUpdate?.(message);
  }

  /** Whether `completeDeferredWork()` must run again after the next write, to delete deferred IP set elements. */
  get hasDeferredRemovals(): boolean {
    return this.ipSets.hasDeferredRemovals;
  }

  /** Runs every manager's deferred work and renders the tables. Call it before reading the tables. */
  completeDeferredWork(): void {
    for (const manager of this.#managers) manager.completeDeferredWork();
    for (const table of this.allTables) table.renderPending();
  }

  /**
   * Returns one failure for each policy, profile or endpoint that currently fails closed, keyed by the failure's
   * `object` field.
   */
  failures(): Map<string, ChainFailure> {
    return new Map(this.allTables.flatMap((table) => [...table.failures].map((failure) => [failure.object, failure])));
  }
}
