import { getOrInsert, must } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import { isPendingEndpoint, sameValue, type Update, type WorkloadEndpoint } from "@bulrush/model";
import { parseProfileName } from "@bulrush/convert";
import type { DataplaneRule } from "@bulrush/proto";
import { builtInMatches } from "@bulrush/verdict";
import { AddressMemberships } from "../classes/address-memberships.ts";
import { classifyExternal, type ExternalClass } from "../classes/external-addresses.ts";
import { allRules, netsOf } from "../classes/policy-chain.ts";
import { type Distinctions, setsOf } from "./distinctions.ts";
import { ANY_NODE, OpenState, scopedSettings } from "./open-state.ts";
import { changedKeys, Possible, type PossibleSpec, type PeerContext } from "./possible.ts";

/** One cluster state to analyze. It may be only a part of the cluster. */
export interface Input {
  /** The v1 key-value pairs. */
  readonly updates: readonly Update[];
  /** The profiles of the Namespaces and ServiceAccounts that are only assumed to exist, so that their labels are unknown. */
  readonly assumedProfiles?: ReadonlySet<string>;
  /** Set if the input is known to have every Node, as a datastore does. */
  readonly hasAllNodes?: boolean;
  /** The pods on the host network, as `namespace/name`. They have no key. */
  readonly hostPods?: ReadonlySet<string>;
  /** The namespaces that are known not to exist, so that they have no pods outside the input either. */
  readonly deletedNamespaces?: readonly string[];
}

/** The facts that the analysis needs about all compared states of a cluster. */
export class AnalyzedCluster implements PeerContext {
  readonly states: readonly OpenState[];
  readonly definedProfiles: ReadonlySet<string>;
  readonly changed: PeerContext["changed"];
  /** The namespaces that have a policy or that differ between the states. Any other is like an unknown one. */
  readonly namespaces: readonly string[];
  /** The profiles that differ between the states and belong to no namespace or service account. */
  readonly otherProfiles: readonly string[];
  /** One node for each combination of settings that a node can have in the states. The first has the global ones. */
  readonly settingsNodes: readonly string[];
  /** The pods of each state, by `namespace/name`. */
  readonly pods: readonly ReadonlyMap<string, WorkloadEndpoint>[];
  /** Every rule of every state, including the built-in ones. */
  readonly rules: readonly DataplaneRule[];
  readonly inputs: readonly Input[];
  readonly memberships: AddressMemberships;
  readonly external: readonly ExternalClass[];
  readonly #networks = new Map<string, readonly ExternalClass[]>();
  /** The IP sets and CIDRs that contain an address of `external`. */
  readonly #externalReferences: ReadonlySet<string>;
  #possibles = 0;

  constructor(inputs: readonly Input[]) {
    this.inputs = inputs;
    const scoped = new Set(inputs.flatMap(({ updates }) => scopedSettings(updates)));
    const opened = new Map([...new Set(inputs)].map((input) => [input, new OpenState(input.updates, scoped)]));
    const states = (this.states = inputs.map((input) => must(opened.get(input), "state")));
    const bySettings = Map.groupBy([ANY_NODE, ...scoped], (node) =>
      JSON.stringify(states.map(({ explainer }) => explainer.settingsOf(node))),
    );
    this.settingsNodes = [...bySettings.values()].flatMap((nodes) => nodes.slice(0, 1));
    this.pods = inputs.map(({ updates }) => podsOf(updates));
    const profiles = inputs.map(({ assumedProfiles }, i) =>
      [...(states[i]?.profileLabels.keys() ?? [])].filter((name) => !assumedProfiles?.has(name)),
    );
    this.definedProfiles = new Set(profiles.flat());
    const changedProfiles = [...this.definedProfiles].filter((name) => {
      const [first, ...rest] = states.map((it) => [it.profileLabels.get(name), it.state.profiles.get(name)]);
      return rest.some((other) => !sameValue(first, other));
    });
    this.otherProfiles = changedProfiles.filter((name) => parseProfileName(name) === undefined);
    const changed = changedProfiles.flatMap((name) => parseProfileName(name) ?? []);
    this.changed = {
      namespaces: [...new Set(changed.map(({ namespace }) => namespace))].sort(),
      accounts: [...new Set(changed.flatMap(({ serviceAccount }) => serviceAccount ?? []))].sort(),
      labels: [...changedKeys(states.map(({ profileLabels }) => profileLabels))].flatMap((name) => [
        ...changedKeys(states.map(({ profileLabels }) => profileLabels.get(name))),
      ]),
      services: changedKeys(states.map(({ services }) => services)),
    };
    const policies = states.flatMap(({ state }) => [...state.policies.values()].map(({ id }) => id.namespace));
    this.namespaces = [...new Set([...policies, ...this.changed.namespaces])].filter((name) => name !== "").sort();
    this.rules = states.flatMap(({ explainer, state }) => {
      const nodes = this.settingsNodes.map((node) => explainer.settingsOf(node));
      return [...allRules(explainer), ...builtInMatches(state, nodes)];
    });
    const dataplanes = states.map(({ state }) => state);
    this.memberships = new AddressMemberships(dataplanes, this.rules);
    this.external = classifyExternal(dataplanes, this.memberships);
    const ofExternal = this.external.flatMap(({ address }) => this.memberships.of(address));
    this.#externalReferences = new Set(ofExternal.map(({ reference }) => reference));
  }

  /** Returns whether a rule has a CIDR or an IP set that contains an address of no endpoint. */
  listsNetworks(rule: DataplaneRule): boolean {
    return [...netsOf(rule), ...setsOf(rule)].some((reference) => this.#externalReferences.has(reference));
  }

  possible(spec: PossibleSpec): Possible {
    return new Possible(`${this.#possibles++}`, spec, this);
  }

  /** Returns one class of addresses for each kind that rules distinguish, starting with the one that they list least. */
  networksFor(distinctions: Distinctions, family: Family): readonly ExternalClass[] {
    const key = `${family} ${distinctions.key}`;
    return getOrInsert(this.#networks, key, () => {
      const kinds = this.external
        .filter(({ address }) => address.family === family)
        .map((network) => ({ network, found: distinctions.of(this.memberships.of(network.address)) }))
        .sort((a, b) => a.found.length - b.found.length);
      return [...Map.groupBy(kinds, ({ found }) => found.join()).values()].map(([it]) => must(it, "kind").network);
    });
  }

  /** Returns rules that list the numbers that a possible peer's named ports and Services are known to have. */
  portsOf({ spec }: Possible, rules: readonly DataplaneRule[]): readonly DataplaneRule[] {
    const names = rules.flatMap((it) =>
      it.original_dst_service ? `${it.original_dst_service_namespace}/${it.original_dst_service}` : [],
    );
    const ports = [
      ...(spec.facts ?? []).flatMap((facts) => facts?.ports ?? []).map(({ port }) => port),
      ...names
        .flatMap((name) => this.states.flatMap(({ services }) => services.get(name)?.spec?.ports ?? []))
        .map(({ port, targetPort }) => targetPort || port),
    ].flatMap((port) => (typeof port === "number" ? { first: port, last: port } : []));
    return ports.map((port) => ({ action: "allow", ip_version: "ANY", rule_id: "", dst_ports: [port] }));
  }
}

function podsOf(updates: readonly Update[]): ReadonlyMap<string, WorkloadEndpoint> {
  return new Map(
    updates.flatMap(({ key, value }) =>
      key.type === "WorkloadEndpoint" && key.orchestrator === "k8s" && !isPendingEndpoint({ key, value })
        ? [[key.workload, value as WorkloadEndpoint]]
        : [],
    ),
  );
}
