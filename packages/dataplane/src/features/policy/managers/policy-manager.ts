import { addMember, removeMember } from "@bulrush/base";
import { ipSetsOfRules } from "@bulrush/calc/references";
import type { DataplaneRule, PolicyID, ToDataplane } from "@bulrush/proto";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import { isRecheckChain, isRecheckLayer, layered } from "../render/layer.ts";
import { ownerOfChain, shortPolicyId } from "../render/names.ts";
import { type PolicyChain, policyChains, profileChains, renderPolicyChain } from "../render/policy-chains.ts";
import type { IpSetsManager } from "./ip-sets-manager.ts";
import type { Manager } from "./manager.ts";
import { denyOnFailure, dropOnFailure, onlyAllows } from "./render-guard.ts";
import { type PolicyUpdate, RulesetBudget } from "./ruleset-budget.ts";

type RuleLists = Readonly<Record<"inbound_rules" | "outbound_rules", readonly DataplaneRule[]>>;

/** The chains of a policy or profile, and the IP sets that its rules reference. */
interface Owner {
  readonly chains: readonly PolicyChain[];
  readonly setIds: ReadonlySet<string>;
  /** The sets of the rules that do not just allow their members. */
  readonly denyingSetIds: ReadonlySet<string>;
  /** The message of a policy. */
  readonly update: PolicyUpdate | undefined;
}

/**
 * Registers the chains of policies and profiles for each direction and layer. A chain is rendered only if an endpoint
 * references it.
 *
 * Invariant: `#ownersBySet` is the inverse index of the owners' `setIds`.
 */
export class PolicyManager implements Manager {
  readonly #config: DataplaneConfig;
  readonly #tables: DesiredTables;
  readonly #ipSets: IpSetsManager;
  readonly #budget: RulesetBudget;
  readonly #owners = new Map<string, Owner>();
  readonly #ownersBySet = new Map<string, Set<string>>();
  readonly #stale = new Set<string>();

  constructor(config: DataplaneConfig, tables: DesiredTables, ipSets: IpSetsManager) {
    this.#config = config;
    this.#budget = new RulesetBudget(config.MaxRulesetCost);
    this.#tables = tables;
    this.#ipSets = ipSets;
    ipSets.onShapeChange.add((id) => this.#onSetChange(id));
    for (const table of tables.values())
      table.guardMissingChain = (name) => {
        const object = ownerOfChain(name);
        if (object === undefined) return undefined;
        return isRecheckChain(name) ? denyOnFailure(object, config) : dropOnFailure(object);
      };
  }

  onUpdate(message: ToDataplane): void {
    switch (message.msg) {
      case "ActivePolicyUpdate":
        this.#put(ownerKey(message.id), policyChains(message.id, message.policy), message.policy, message);
        return;
      case "ActivePolicyRemove":
        this.#budget.delete(message.id.namespace, ownerKey(message.id));
        this.#remove(ownerKey(message.id));
        return;
      case "ActiveProfileUpdate":
        this.#put(`profile ${message.id}`, profileChains(message.id, message.profile), message.profile);
        return;
      case "ActiveProfileRemove":
        this.#remove(`profile ${message.id}`);
        return;
      case "IPSetUpdate":
      case "IPSetRemove":
        this.#onSetChange(message.id);
        return;
      default:
    }
  }

  completeDeferredWork(): void {
    for (const key of this.#stale) {
      const update = this.#owners.get(key)?.update;
      if (update) this.#budget.set(key, update, (id) => this.#ipSets.shardCount(id));
    }
    for (const key of this.#budget.settle()) this.#stale.add(key);
    for (const key of this.#stale) this.#register(key, this.#owners.get(key)?.chains ?? []);
    this.#stale.clear();
  }

  /** Returns true if a new member of an IP set can make a rule deny a connection. */
  mayDenyMembers(id: string): boolean {
    return [...(this.#ownersBySet.get(id) ?? [])].some((key) => this.#owners.get(key)?.denyingSetIds.has(id));
  }

  #onSetChange(id: string): void {
    for (const owner of this.#ownersBySet.get(id) ?? []) this.#stale.add(owner);
  }

  #put(key: string, chains: readonly PolicyChain[], rules: RuleLists, update?: PolicyUpdate): void {
    this.#remove(key, new Set(chains.map(({ layer, name }) => layered(layer, name))));
    const owner: Owner = { chains, setIds: ipSetsOfRules(rules), denyingSetIds: denyingSets(rules), update };
    this.#owners.set(key, owner);
    for (const id of owner.setIds) addMember(this.#ownersBySet, id, key);
    this.#stale.add(key);
  }

  #remove(key: string, retainedChains: ReadonlySet<string> = new Set()): void {
    const owner = this.#owners.get(key);
    if (owner === undefined) return;
    this.#owners.delete(key);
    for (const id of owner.setIds) removeMember(this.#ownersBySet, id, key);
    for (const { layer, name } of owner.chains) {
      const fullName = layered(layer, name);
      if (!retainedChains.has(fullName)) for (const table of this.#tables.values()) table.unregisterChain(fullName);
    }
  }

  #register(object: string, chains: readonly PolicyChain[]): void {
    const owner = chains[0]?.owner;
    const policy = owner?.kind === "policy" ? owner.id : undefined;
    const guards = {
      first: { ...dropOnFailure(object), policy },
      recheck: { ...denyOnFailure(object, this.#config), policy },
    };
    for (const chain of chains) {
      const guard = isRecheckLayer(chain.layer) ? guards.recheck : guards.first;
      const canOmit = policy !== undefined && onlyAllows(chain.rules);
      for (const [family, table] of this.#tables)
        table.registerChain(
          layered(chain.layer, chain.name),
          () => {
            this.#budget.check(object);
            return renderPolicyChain(chain, family, this.#config, this.#ipSets.lookup(family));
          },
          canOmit ? { ...guard, fallback: [] } : guard,
        );
    }
  }
}

function denyingSets({ inbound_rules, outbound_rules }: RuleLists): ReadonlySet<string> {
  const mayDeny = (rule: DataplaneRule): boolean =>
    !onlyAllows([rule]) || Object.keys(rule).some((field) => field.startsWith("not_") && field.endsWith("_set_ids"));
  return ipSetsOfRules({
    inbound_rules: inbound_rules.filter(mayDeny),
    outbound_rules: outbound_rules.filter(mayDeny),
  });
}

function ownerKey(id: PolicyID): string {
  return `policy ${shortPolicyId(id)}`;
}
