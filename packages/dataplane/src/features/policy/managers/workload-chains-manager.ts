import { compareStrings } from "@bulrush/base";
import { type Family, parseCidr } from "@bulrush/ip";
import type { ChainState } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import {
  addressesOf,
  describeWorkload,
  type LocalWorkload,
  type WorkloadEndpoints,
} from "../../../core/workload-endpoints.ts";
import { Listeners } from "../../../kernel/listeners.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { formatBindingRecord } from "../render/binding-record.ts";
import { workloadDispatch } from "../render/dispatch.ts";
import { renderEndpointChain } from "../render/endpoint-chain.ts";
import { adminDownChain } from "../render/filter-chains.ts";
import { layered } from "../render/layer.ts";
import { connectionLimitChain, type Direction, endpointChain } from "../render/names.ts";
import { qosLimits, renderConnectionLimit } from "../render/qos-rules.ts";
import { rpfSkipChain } from "../render/raw-chains.ts";
import { CHAIN } from "../render/topology.ts";
import { hairpinMatch } from "../render/workload-match.ts";
import type { Manager } from "./manager.ts";
import type { PolicyGroups } from "./policy-groups.ts";
import type { RenderGuard } from "./render-guard.ts";

const LAYER = "filter";
const DIRECTIONS: readonly Direction[] = ["ingress", "egress"];
const DISPATCHES = [
  ["egress", CHAIN.fromWorkload, "in"],
  ["ingress", CHAIN.toWorkload, "out"],
] as const;

/** The chains of workload endpoints, and the maps that lead from interface names to them. */
export class WorkloadChainsManager implements Manager {
  /** Whether any workload is down by its owner's wish. Told when it changes. */
  readonly onAdminDownChange: Listeners<boolean> = new Listeners();
  readonly #config: DataplaneConfig;
  readonly #guard: RenderGuard;
  readonly #tables: DesiredTables;
  readonly #endpoints: WorkloadEndpoints;
  readonly #groups: PolicyGroups;
  readonly #dirty = new Set<string>();
  /** Invariant: exactly the interfaces whose chains are offered. */
  readonly #offered = new Set<string>();
  /** Invariant: the interfaces whose endpoints are down by their owner's wish. */
  readonly #down = new Set<string>();
  #dispatchStale = true;
  /** The dispatch maps contain addresses, which can change while the interface name stays the same. */
  #hasBridged = false;

  constructor(
    config: DataplaneConfig,
    tables: DesiredTables,
    endpoints: WorkloadEndpoints,
    groups: PolicyGroups,
    guard: RenderGuard,
  ) {
    this.#guard = guard;
    this.#config = config;
    this.#tables = tables;
    this.#endpoints = endpoints;
    this.#groups = groups;
    groups.onSelectorChange.add(() => {
      for (const name of this.#offered) this.#dirty.add(name);
    });
    endpoints.onInterfaceChange.add((name) => this.#dirty.add(name));
  }

  completeDeferredWork(): void {
    this.#updateDown();
    for (const name of this.#dirty) {
      const workload = this.#endpoints.ownerOf(name);
      if (workload !== undefined) {
        if (!this.#offered.has(name) || this.#hasBridged || workload.attachment?.kind === "bridged")
          this.#dispatchStale = true;
        this.#offered.add(name);
        this.#offer(name, workload);
      } else if (this.#offered.delete(name)) {
        this.#dispatchStale = true;
        this.#withdraw(name);
      }
    }
    if (this.#dispatchStale) this.#offerDispatch();
    if (this.#config.allowSpoofedSources && (this.#dirty.size > 0 || this.#dispatchStale)) this.#offerSpoofing();
    this.#dispatchStale = false;
    this.#dirty.clear();
  }

  #updateDown(): void {
    const before = this.#down.size;
    let changed = false;
    for (const name of this.#dirty) {
      const workload = this.#endpoints.ownerOf(name);
      const down = workload !== undefined && workload.endpoint.state !== "active";
      changed = (down ? !this.#down.has(name) : this.#down.delete(name)) || changed;
      if (down) this.#down.add(name);
    }
    if (!changed) return;
    const chain = adminDownChain([...this.#down].sort(compareStrings), this.#config);
    for (const table of this.#tables.values()) table.offerChain(chain.name, () => chain);
    if (before > 0 !== this.#down.size > 0) this.onAdminDownChange.notify(this.#down.size > 0);
  }

  #offer(name: string, workload: LocalWorkload): void {
    const { endpoint } = workload;
    const owner = { object: describeWorkload(workload), layer: LAYER } as const;
    for (const direction of DIRECTIONS) {
      const chainName = endpointChain("workload", direction, name);
      const tiers = this.#groups.group(endpoint.tiers, direction);
      const { connections } = qosLimits(endpoint.qos_controls, direction);
      const limitName = connectionLimitChain(direction, name);
      for (const table of this.#tables.values())
        if (connections === undefined) table.withdrawChain(layered(LAYER, limitName));
        else
          table.offerChain(layered(LAYER, limitName), () =>
            this.#guard.render({ ...owner, name: limitName }, () =>
              renderConnectionLimit(name, direction, connections, this.#config),
            ),
          );
      this.#groups.use(chainName, LAYER, direction, tiers);
      const render = (family: Family): ChainState =>
        this.#guard.render({ ...owner, name: chainName, family }, () =>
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
          ),
        );
      // Only the chain of a bridged pod depends on the family. Otherwise both tables share one object.
      let shared: ChainState | undefined;
      for (const [family, table] of this.#tables)
        table.offerChain(layered(LAYER, chainName), () =>
          workload.attachment?.kind === "bridged" ? render(family) : (shared ??= render(family)),
        );
    }
  }

  #withdraw(name: string): void {
    for (const direction of DIRECTIONS) {
      const chainName = endpointChain("workload", direction, name);
      this.#groups.use(chainName, LAYER, direction, []);
      for (const table of this.#tables.values()) {
        table.withdrawChain(layered(LAYER, chainName));
        table.withdrawChain(layered(LAYER, connectionLimitChain(direction, name)));
      }
    }
  }

  #offerDispatch(): void {
    const bridged = this.#endpoints.bridged();
    const names = [...this.#offered].sort(compareStrings);
    for (const [direction, dispatch, side] of DISPATCHES) {
      const chainOf = (name: string): string => endpointChain("workload", direction, name);
      const byInterface = new Map(names.map((name) => [name, chainOf(name)]));
      for (const [family, table] of this.#tables) {
        const byAddress = new Map(
          bridged.flatMap(({ endpoint }) =>
            addressesOf(endpoint, family).map((ip) => [ip, chainOf(endpoint.name)] as const),
          ),
        );
        const { chain, maps } = workloadDispatch(dispatch, side, { byInterface, byAddress }, this.#config, family);
        table.offerChain(chain.name, () => chain);
        for (const map of maps) table.offerMap(map);
      }
    }
    this.#hasBridged = bridged.length > 0;
  }

  #offerSpoofing(): void {
    for (const [family, table] of this.#tables)
      table.offerChain(layered("raw", CHAIN.rpfSkip), () => this.#rpfSkip(family));
  }

  #rpfSkip(family: Family): ChainState {
    const allowed = [...this.#offered].sort(compareStrings).map((interfaceName) => ({
      interfaceName,
      cidrs: (this.#endpoints.ownerOf(interfaceName)?.endpoint.allow_spoofed_source_prefixes ?? []).filter(
        (cidr) => parseCidr(cidr)?.family === family,
      ),
    }));
    return rpfSkipChain(allowed, family);
  }
}
