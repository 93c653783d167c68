import { type Family, familyOf } from "@bulrush/ip";
import type { ToDataplane } from "@bulrush/proto";
import { guardsOnlyCount, isCalicoInterface } from "@bulrush/verdict/node";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { type LocalWorkload, routedNets, type WorkloadEndpoints } from "../../../core/workload-endpoints.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { podSourcesChain, podSourcesChainName, POD_SOURCES } from "../render/raw-chains.ts";
import type { Manager } from "./manager.ts";
import { dropOnFailure } from "./render-guard.ts";

/**
 * Maintains the chains that compare the source of a routed pod's packets with the pod's addresses. They replace the
 * reverse path check on a kernel that cannot look up routes.
 *
 * Invariant: `#registered` lists the interfaces that have a chain.
 */
export class PodSourcesManager implements Manager {
  readonly #config: DataplaneConfig;
  readonly #tables: DesiredTables;
  readonly #endpoints: WorkloadEndpoints;
  readonly #dirty = new Set<string>();
  readonly #registered = new Set<string>();

  /** `tables` has only the IP families that need the chains. */
  constructor(config: DataplaneConfig, tables: DesiredTables, endpoints: WorkloadEndpoints) {
    this.#config = config;
    this.#tables = tables;
    this.#endpoints = endpoints;
    for (const table of tables.values()) table.registerMap({ name: POD_SOURCES, key: "ifname", elements: new Map() });
    if (tables.size > 0) endpoints.onInterfaceChange.add((name) => this.#dirty.add(name));
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "UnknownPodsUpdate") for (const name of this.#registered) this.#dirty.add(name);
  }

  completeDeferredWork(): void {
    for (const name of this.#dirty) this.#update(name);
    this.#dirty.clear();
  }

  #update(name: string): void {
    const owner = this.#endpoints.ownerOf(name);
    if (owner === undefined) this.#registered.delete(name);
    else this.#registered.add(name);
    const chainName = podSourcesChainName(name);
    const onlyCounts =
      guardsOnlyCount(this.#config, this.#endpoints.hasNoPolicy) && !isCalicoInterface(this.#config, name);
    const object = `source check of interface ${name}`;
    const guard = onlyCounts ? { object, fallback: [] } : dropOnFailure(object);
    const verdict = owner && ({ kind: "goto", chain: chainName } as const);
    for (const table of this.#tables.values()) table.setMapElement(POD_SOURCES, name, verdict);
    for (const [family, table] of this.#tables)
      if (owner === undefined) table.unregisterChain(chainName);
      else
        table.registerChain(
          chainName,
          () => podSourcesChain(name, sourcesOf(owner, family), family, onlyCounts),
          guard,
        );
  }
}

/** Returns the CIDRs from which a workload may send. */
function sourcesOf({ endpoint, otherVeths }: LocalWorkload, family: Family): string[] {
  const others = otherVeths?.addresses.filter((address) => familyOf(address) === family) ?? [];
  return [...routedNets(endpoint, family), ...others.map((address) => `${address}/${family === 4 ? 32 : 128}`)];
}
