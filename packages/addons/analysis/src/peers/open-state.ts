import { getOrInsert, must } from "@bulrush/base";
import { type DataplaneState, type IpSetDescription, isStaged, policyIdText } from "@bulrush/calc";
import { formatCidr, maskCidr } from "@bulrush/ip";
import {
  CALICO_V3,
  formatKey,
  type Key,
  NAMESPACE_PROFILE_PREFIX,
  nodeAddresses,
  type Policy,
  type ProfileResource,
  type Resource,
  serviceOfSlice,
  type ServiceResource,
  type Tier,
  type Update,
} from "@bulrush/model";
import type { DataplaneHostEndpoint, PolicyID, TierInfo } from "@bulrush/proto";
import { parseSelector, type Selector } from "@bulrush/selector";
import { Explainer } from "@bulrush/verdict";
import { HOST_STAGES } from "../classes/policy-chain.ts";
import { WILDCARD } from "./conditions.ts";

/** The node of the endpoints that are not in the input. No valid node has this name. */
export const ANY_NODE: string = WILDCARD;
const POSSIBLE_HOST = /^\*(?:host|node) /;
type ScopedConfiguration = Resource & { readonly spec?: { readonly nodeSelector?: string } };

const SCOPE_LABEL = "bulrush.io/settings-scope";
/** The profile of a namespace that is not in the input. */
const ANY_NAMESPACE_PROFILE = NAMESPACE_PROFILE_PREFIX + WILDCARD;

/** Returns the name of a machine outside the input, with or without a host endpoint, that has the settings of `node`. */
export function possibleHostName(kind: "host" | "node", node: string): string {
  return `${WILDCARD}${kind} ${node}`;
}

/** Returns whether a node name, or the ID of a host endpoint, is that of a machine outside the input. */
export function isPossibleHost(name: string): boolean {
  return POSSIBLE_HOST.test(name);
}

class OpenExplainer extends Explainer {
  override settingsOf(node: string): ReturnType<Explainer["settingsOf"]> {
    return super.settingsOf(node.startsWith(WILDCARD) ? node.replace(POSSIBLE_HOST, "") : node);
  }
}

/** A cluster state that can also evaluate endpoints that are not in it: every policy and profile is active. */
export class OpenState {
  readonly explainer: Explainer = new OpenExplainer();
  readonly state: DataplaneState = this.explainer.state;
  readonly updates: readonly Update[];
  /** The labels that endpoints inherit, by profile name. */
  readonly profileLabels: Map<string, ReadonlyMap<string, string>> = new Map();
  /** Services by `namespace/name`. */
  readonly services: Map<string, ServiceResource> = new Map();
  /** The Services that have an EndpointSlice, as `namespace/name`. */
  readonly servicesWithSlices: Set<string | undefined> = new Set();
  /** The order of each tier, by name, and of each policy, by ID. */
  readonly orders: Map<string, Policy["order"]> = new Map();
  /** The selector of each enforced policy, by ID. */
  readonly #selectors = new Map<string, Selector>();
  /** The tiers of {@link tiersIn}, by namespace. */
  readonly #tiers = new Map<string, readonly TierInfo[]>();
  /** The policies of each list in {@link everyPolicy} with their positions, by namespace. */
  readonly #byNamespace = new Map<readonly PolicyID[], Map<string, [number, PolicyID][]>>();
  readonly #subnets = new Map<string, string>();
  readonly #order = new Explainer();
  readonly #profiles = [ANY_NAMESPACE_PROFILE];

  /** @param scoped The result of {@link scopedSettings} for every state. */
  constructor(updates: readonly Update[], scoped: ReadonlySet<string>) {
    this.updates = updates;
    const allow = [{ action: "allow" }] as const;
    this.#order.update([hostEndpointWith([])]);
    this.explainer.update([
      ...[...scoped].filter((name) => name.startsWith(WILDCARD)).map(scopeNode),
      updateOf({ type: "ProfileRules", name: ANY_NAMESPACE_PROFILE }, { inbound_rules: allow, outbound_rules: allow }),
    ]);
    this.#add(updates);
  }

  /** A host endpoint that every policy selects. Its tiers give the order of evaluation. */
  get everyPolicy(): DataplaneHostEndpoint {
    return must(this.#order.state.hostEndpoints.values().next().value, "host endpoint");
  }

  #add(updates: readonly Update[]): void {
    const enforced = updates.filter(({ key }) => key.type !== "Policy" || !isStaged(key));
    for (const { key, value } of enforced) {
      if (key.type === "Policy") this.#selectors.set(policyIdText(key), parseSelector((value as Policy).selector));
      if (key.type === "Policy") this.orders.set(policyIdText(key), (value as Policy).order);
      if (key.type === "Tier") this.orders.set(key.name, (value as Tier).order);
      if (key.type === "ProfileRules") this.#profiles.push(key.name);
      if (key.type !== "Resource") continue;
      if (key.kind === "KubernetesService") this.services.set(`${key.namespace}/${key.name}`, value as ServiceResource);
      if (key.kind === "KubernetesEndpointSlice") this.servicesWithSlices.add(serviceOfSlice(value as ServiceResource));
      if (key.kind === "Profile")
        this.profileLabels.set(key.name, new Map(Object.entries((value as ProfileResource).spec?.labelsToApply ?? {})));
    }
    this.explainer.update([
      ...withPolicies(enforced, { performance_hints: ["AssumeNeededOnEveryNode"] }).map(withScopeNode),
      hostEndpointWith([...this.#profiles]),
    ]);
    this.#order.update(
      withPolicies(
        enforced.filter(({ key }) => key.type === "Policy" || key.type === "Tier"),
        { selector: "all()", inbound_rules: [], outbound_rules: [] },
      ),
    );
  }

  /** Returns the policies that may select a workload of a namespace, in order of evaluation. */
  tiersIn(namespace: string): readonly TierInfo[] {
    return getOrInsert(this.#tiers, namespace, () =>
      this.everyPolicy.tiers
        .map((tier) => ({
          ...tier,
          ingress_policies: this.#visibleIn(namespace, tier.ingress_policies),
          egress_policies: this.#visibleIn(namespace, tier.egress_policies),
        }))
        .filter((tier) => tier.ingress_policies.length + tier.egress_policies.length > 0),
    );
  }

  /** Returns the global policies of a list and those of a namespace, in the list's order. */
  #visibleIn(namespace: string, policies: readonly PolicyID[]): PolicyID[] {
    const index = getOrInsert(this.#byNamespace, policies, () =>
      Map.groupBy(policies.entries(), ([, id]) => id.namespace),
    );
    const entries = [...new Set(["", namespace])].flatMap((scope) => index.get(scope) ?? []);
    return entries.sort(([a], [b]) => a - b).map(([, id]) => id);
  }

  /** Gives a possible host a host endpoint with the policies that `isSelected` accepts, until the next call. */
  assumeHostPolicies(node: string, profile_ids: readonly string[], isSelected: (id: PolicyID) => boolean): void {
    const endpoint = { ...this.everyPolicy, profile_ids };
    for (const stage of HOST_STAGES) endpoint[stage] = filterTiers(endpoint[stage], isSelected);
    this.state.apply({ msg: "HostEndpointUpdate", id: `${node}/eth0`, endpoint });
  }

  describeIpSet(id: string): IpSetDescription {
    return must(this.explainer.describeIpSet(id), id);
  }

  /** Returns the subnets of a Node as text, or "" if it has none. */
  subnetOf(name: string): string {
    return getOrInsert(this.#subnets, name, () => {
      const node = this.explainer.nodeOf(name);
      const { subnet4, subnet6 } = node ? nodeAddresses(node) : {};
      return [subnet4, subnet6].map((cidr) => (cidr ? formatCidr(maskCidr(cidr)) : "")).join("");
    });
  }

  selectorOf(id: PolicyID): Selector {
    return must(this.#selectors.get(policyIdText(id)), "policy selector");
  }

  /** Returns the name of the profile that gives the pods of a namespace their default verdict. */
  profileOf(namespace: string): string {
    const name = NAMESPACE_PROFILE_PREFIX + namespace;
    return this.state.profiles.has(name) ? name : ANY_NAMESPACE_PROFILE;
  }
}

/** Returns the tiers with only the policies that `isKept` accepts. */
export function filterTiers(tiers: readonly TierInfo[], isKept: (id: PolicyID) => boolean): TierInfo[] {
  return tiers
    .map((tier) => ({
      ...tier,
      ingress_policies: tier.ingress_policies.filter(isKept),
      egress_policies: tier.egress_policies.filter(isKept),
    }))
    .filter((tier) => tier.ingress_policies.length + tier.egress_policies.length > 0);
}

/** Returns the nodes that have settings of their own, and a made-up node for each FelixConfiguration with a selector. */
export function scopedSettings(updates: readonly Update[]): string[] {
  return updates.flatMap((update) =>
    update.key.type === "HostConfig" ? update.key.hostname : (scopeOf(update) ?? []),
  );
}

/** Returns the made-up node of a FelixConfiguration that has a node selector. It differs for each selector. */
function scopeOf({ key, value }: Update): string | undefined {
  if (key.type !== "Resource" || key.kind !== "FelixConfiguration") return undefined;
  const selector = (value as ScopedConfiguration).spec?.nodeSelector;
  return selector ? WILDCARD + parseSelector(selector).id : undefined;
}

function withScopeNode(update: Update): Update {
  const node = scopeOf(update);
  const value = update.value as ScopedConfiguration;
  if (node === undefined) return update;
  const nodeSelector = `(!has(${SCOPE_LABEL}) && (${value.spec?.nodeSelector})) || ${SCOPE_LABEL} == '${node}'`;
  return { ...update, value: { ...value, spec: { ...value.spec, nodeSelector } } };
}

function scopeNode(name: string): Update {
  const node = { apiVersion: CALICO_V3, kind: "Node", metadata: { name, labels: { [SCOPE_LABEL]: name } } };
  return updateOf({ type: "Resource", kind: "Node", namespace: "", name }, node);
}

function withPolicies(updates: readonly Update[], fields: Partial<Policy>): Update[] {
  return updates.map((update) =>
    update.key.type === "Policy" ? { ...update, value: { ...(update.value as Policy), ...fields } } : update,
  );
}

/** Returns a host endpoint without addresses, which activates profiles but is in no IP set. */
function hostEndpointWith(profile_ids: readonly string[]): Update {
  return updateOf(
    { type: "HostEndpoint", hostname: possibleHostName("host", ANY_NODE), endpoint: "eth0" },
    { name: "eth0", expected_ipv4_addrs: [], expected_ipv6_addrs: [], labels: new Map(), profile_ids },
  );
}

function updateOf(key: Key, value: Update["value"]): Update {
  return { key, path: formatKey(key), value, revision: "", type: "new" };
}
