import { isStaged } from "@bulrush/calc/id-text";
import type { Direction } from "@bulrush/model";
import type { ChainState } from "@bulrush/nftables";
import type { PolicyID, TierInfo, ToDataplane } from "@bulrush/proto";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { Listeners } from "../../../kernel/listeners.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { renderTierRunChain } from "../render/endpoint-chain.ts";
import { type Layer, layered } from "../render/layer.ts";
import { shortPolicyId } from "../render/names.ts";
import {
  groupChain,
  type GroupedTier,
  groupPolicies,
  renderGroupChain,
  tierRunChain,
  tierRuns,
} from "../render/policy-groups.ts";
import type { Manager } from "./manager.ts";

/**
 * Groups consecutive policies (see `groupPolicies`), and maintains the shared chain of each group, and of each run of
 * tiers (see `tierRuns`).
 *
 * Unused group chains are removed only in `completeDeferredWork()`, so another endpoint can reuse them until then. A
 * group chain's name determines its content, so the chain never needs an update.
 *
 * Invariant: `#refCounts` counts the endpoint chains that reach each registered group chain, as listed in
 * `#groupsByEndpointChain`.
 */
export class PolicyGroups implements Manager {
  /** Fires when an existing policy's selector changes, which can regroup the policies of its endpoints. */
  readonly onSelectorChange: Listeners<undefined> = new Listeners();
  readonly #config: DataplaneConfig;
  readonly #tables: DesiredTables;
  readonly #selectors = new Map<string, string>();
  readonly #refCounts = new Map<string, number>();
  readonly #groupsByEndpointChain = new Map<string, readonly string[]>();
  readonly #unused = new Set<string>();

  constructor(config: DataplaneConfig, tables: DesiredTables) {
    this.#config = config;
    this.#tables = tables;
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "ActivePolicyRemove") this.#selectors.delete(shortPolicyId(message.id));
    if (message.msg !== "ActivePolicyUpdate") return;
    const key = shortPolicyId(message.id);
    const selector = message.policy.original_selector;
    const before = this.#selectors.get(key);
    if (before === selector) return;
    this.#selectors.set(key, selector);
    if (before !== undefined) this.onSelectorChange.notify(undefined);
  }

  /** Groups each tier's policies for a direction. Omits staged policies, and tiers that are left empty. */
  group(tiers: readonly TierInfo[], direction: Direction): GroupedTier[] {
    return tiers.flatMap(
      ({ default_action: defaultAction, egress_policies: egress, ingress_policies: ingress, name }) => {
        const policies = (direction === "ingress" ? ingress : egress).filter((id) => !isStaged(id));
        const selectorOf = (id: PolicyID): string | undefined => this.#selectors.get(shortPolicyId(id));
        return policies.length === 0 ? [] : [{ name, defaultAction, groups: groupPolicies(policies, selectorOf) }];
      },
    );
  }

  /** Records which shared chains an endpoint's chain reaches. Empty `tiers` releases all references. */
  setReferences(endpointChain: string, layer: Layer, direction: Direction, tiers: readonly GroupedTier[]): void {
    const names: string[] = [];
    const retain = (chain: string, render: () => ChainState): void => {
      names.push(this.#retain(layered(layer, chain), render));
    };
    for (const group of tiers.flatMap(({ groups }) => groups))
      if (group.length > 1)
        retain(groupChain(direction, group), () => renderGroupChain(layer, direction, group, this.#config));
    for (const run of tierRuns(layer, tiers))
      if (run.length > 1)
        retain(tierRunChain(direction, run), () => renderTierRunChain(layer, direction, run, this.#config));
    for (const name of this.#groupsByEndpointChain.get(endpointChain) ?? []) this.#release(name);
    if (names.length === 0) this.#groupsByEndpointChain.delete(endpointChain);
    else this.#groupsByEndpointChain.set(endpointChain, names);
  }

  /** Removes the chains of unused policy groups. Must run after the workload and host endpoint managers. */
  completeDeferredWork(): void {
    for (const name of this.#unused)
      if (this.#refCounts.get(name) === 0) {
        this.#refCounts.delete(name);
        for (const table of this.#tables.values()) table.unregisterChain(name);
      }
    this.#unused.clear();
  }

  #retain(name: string, render: () => ChainState): string {
    const count = this.#refCounts.get(name);
    this.#refCounts.set(name, (count ?? 0) + 1);
    if (count !== undefined) return name;
    // The IP families share the chain, and the `mirror` layer rarely needs it.
    let chain: ChainState | undefined;
    for (const table of this.#tables.values()) table.registerChain(name, () => (chain ??= render()));
    return name;
  }

  #release(name: string): void {
    const count = (this.#refCounts.get(name) ?? 1) - 1;
    this.#refCounts.set(name, count);
    if (count === 0) this.#unused.add(name);
  }
}
