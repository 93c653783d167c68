/** Pods, host endpoints, network sets and nodes that a cluster may have although the input does not. */
import { getOrInsert, must } from "@bulrush/base";
import type { IpSetDescription } from "@bulrush/calc";
import {
  hasPorts,
  NAME_LABEL,
  NAMESPACE_LABEL,
  NAMESPACE_LABEL_PREFIX,
  NAMESPACE_PROFILE_PREFIX,
  ORCHESTRATOR_LABEL,
  sameValue,
  SERVICE_ACCOUNT_LABEL,
  SERVICE_ACCOUNT_LABEL_PREFIX,
  SERVICE_ACCOUNT_PROFILE_PREFIX,
  type WorkloadEndpoint,
} from "@bulrush/model";
import { compareLabel, hasLabel, Op, parseSelector, Selector, type SelectorNode } from "@bulrush/selector";
import { NAMESPACE_NAME_LABEL, type Packet, protocolNumber } from "@bulrush/verdict";
import {
  and,
  type VariableValues,
  type Condition,
  matching,
  or,
  type Reading,
  type UnknownLabels,
  type Variable,
  WILDCARD,
} from "./conditions.ts";
import type { OpenState } from "./open-state.ts";

/** The known facts about one pod in one state. */
export type PodFacts = Pick<WorkloadEndpoint, "labels" | "ports">;

/** The known attributes of a possible peer. All others are variables. */
export interface PossibleSpec {
  /** "workload" is an endpoint outside Kubernetes. To a rule, "network set" also stands for a host endpoint. */
  readonly kind: "pod" | "workload" | "network set" | "host endpoint" | "node";
  /** {@link WILDCARD} is a namespace that the input does not name. */
  readonly namespace?: string;
  /** The profile of a "workload" or a "host endpoint". */
  readonly profile?: string;
  /** The pod's labels and ports in each state, if the input has them. Only what it inherits is then unknown. */
  readonly facts?: readonly (PodFacts | undefined)[];
  /** Set if the pod may have other labels than those of `facts`, and any address. */
  readonly isPartial?: boolean;
}

/** The states that possible peers live in, and what the input says about their namespaces and service accounts. */
export interface PeerContext {
  readonly states: readonly OpenState[];
  /** The profiles that the input defines. A namespace or service account without one can have any labels. */
  readonly definedProfiles: ReadonlySet<string>;
  readonly changed: {
    /** The namespaces and service accounts that differ between the states. An unknown one can stand for any other. */
    readonly namespaces: readonly string[];
    readonly accounts: readonly string[];
    /** The labels to which a profile gives different values. */
    readonly labels: readonly string[];
    /** The Services that differ, as `namespace/name`. */
    readonly services: ReadonlySet<string>;
  };
}

/** Returns the keys that do not have the same value in all maps. */
export function changedKeys(maps: readonly (ReadonlyMap<string, unknown> | undefined)[]): Set<string> {
  const keys = new Set(maps.flatMap((map) => [...(map?.keys() ?? [])]));
  return new Set([...keys].filter((key) => maps.some((map) => !sameValue(map?.get(key), maps[0]?.get(key)))));
}

/** Facts that are not labels have label names, so that one search covers them. */
const PORT_FACT = "bulrush.io/port.";
export const SERVICE_FACT = "bulrush.io/service.";

const NAME_ALIASES: ReadonlyMap<string, string> = new Map([
  [NAMESPACE_LABEL_PREFIX + NAME_LABEL, NAMESPACE_LABEL],
  [NAMESPACE_LABEL_PREFIX + NAMESPACE_NAME_LABEL, NAMESPACE_LABEL],
  [SERVICE_ACCOUNT_LABEL_PREFIX + NAME_LABEL, SERVICE_ACCOUNT_LABEL],
]);

/** A peer whose labels are variables. It turns selectors and IP sets into conditions on them. */
export class Possible {
  readonly spec: PossibleSpec;
  /** False if the peer is in the same IP sets in all states, apart from those that list its address. */
  readonly mayChange: boolean;
  readonly #id: string;
  readonly #context: PeerContext;
  readonly #conditions = new Map<string, Condition>();
  readonly #variables = new Map<string, Variable>();
  readonly #labels: readonly UnknownLabels[];
  /** A selector whose text has none of these reads the same values and variables in all states. */
  readonly #changedLabels: readonly string[];
  readonly #hasChangedPorts: boolean;

  /** @param id Differs between the peers of one flow. */
  constructor(id: string, spec: PossibleSpec, context: PeerContext) {
    this.spec = spec;
    this.#id = `${id} `;
    this.#context = context;
    this.#labels = context.states.map((_, index) => ({
      read: (label, valueOf) => this.#read(index, label, valueOf),
      variableOf: (label) => this.#id + (NAME_ALIASES.get(label) ?? label),
    }));
    const { facts = [] } = spec;
    const own = changedKeys(facts.map((each) => each?.labels));
    // Another service account has other labels. The name of a namespace is a fact of the pod, not of a profile.
    const ofAccount = own.has(SERVICE_ACCOUNT_LABEL) ? [SERVICE_ACCOUNT_LABEL_PREFIX] : [];
    const inherited = context.changed.labels.filter((label) => !NAME_ALIASES.has(label));
    this.#changedLabels = [...new Set([...own, ...ofAccount, ...inherited])];
    this.#hasChangedPorts = facts.some((each) => !sameValue(each?.ports, facts[0]?.ports));
    this.mayChange = this.#changedLabels.length > 0 || this.#hasChangedPorts || context.changed.services.size > 0;
  }

  /** Returns false if `isIn` gives the same condition for an IP set in all states. */
  mayChangeIn(set: IpSetDescription): boolean {
    if (set.kind === "service")
      return this.#context.changed.services.has(set.service) || this.#changedLabels.length > 0 || this.#hasChangedPorts;
    return this.#readsChangedLabel(set.selector) || (set.kind === "named-port" && this.#hasChangedPorts);
  }

  #readsChangedLabel(selector: string): boolean {
    return this.#changedLabels.some((label) => selector.includes(label));
  }

  /** Returns the condition under which a selector matches in the state with this index. */
  matches(index: number, selector: Selector | string): Condition {
    const text = selector.toString();
    const name = `${this.#readsChangedLabel(text) ? index : ""} ${text}`;
    return getOrInsert(this.#conditions, name, () => {
      const { root } = typeof selector === "string" ? parseSelector(selector) : selector;
      const labels = must(this.#labels[index], "state");
      return matching(this.#id + this.#conditions.size, labels, root);
    });
  }

  /** Returns the condition under which an IP set contains this peer with the protocol and port of a packet. */
  isIn(index: number, set: IpSetDescription, protocol: Packet["protocol"], port: Packet["port"]): Condition {
    if ((set.kind === "node") !== (this.spec.kind === "node")) return false;
    const term = (node: SelectorNode): Condition => this.matches(index, new Selector(node));
    // A port whose number is not known may be the packet's.
    const isNamed = (name: string): Condition => {
      const { facts } = this.spec;
      if (facts === undefined) return hasPorts(protocol) && term(hasLabel(PORT_FACT + name));
      const ports = facts[index]?.ports ?? [];
      return ports.some((it) => it.name === name && it.port === port && protocolNumber(`${it.protocol}`) === protocol);
    };
    if (set.kind === "named-port")
      return and(this.matches(index, set.selector), or(...set.port.split(", ").map(isNamed)));
    if (set.kind !== "service") return this.matches(index, set.selector);

    const { states } = this.#context;
    const [namespace = "", name = ""] = set.service.split("/");
    const inNamespace = term(compareLabel(Op.equal, NAMESPACE_LABEL, namespace));
    const spec = states[index]?.services.get(set.service)?.spec;
    if (spec === undefined && states.some(({ services }) => services.has(set.service))) return false;
    const selector = Object.entries(spec?.selector ?? {});
    if (selector.length === 0) {
      const isListed =
        spec !== undefined && states.some(({ servicesWithSlices }) => servicesWithSlices.has(set.service));
      return and(!isListed, !set.withPorts || hasPorts(protocol), inNamespace, term(hasLabel(SERVICE_FACT + name)));
    }
    const targets = (spec?.ports ?? [])
      .filter((each) => protocolNumber(each.protocol || "TCP") === protocol)
      .map((each) => each.targetPort || each.port)
      .map((target) => (typeof target === "number" ? target === port : isNamed(target)));
    const labels = selector.map(([key, value]) => term(compareLabel(Op.equal, key, value)));
    return and(this.spec.kind === "pod", inNamespace, ...labels, !set.withPorts || or(...targets));
  }

  /** Returns the facts about this peer that an assignment decides, by label name. */
  factsIn(assignment: VariableValues): ReadonlyMap<string, string> {
    const facts = new Map<string, string>();
    if (this.spec.namespace !== undefined) facts.set(NAMESPACE_LABEL, this.spec.namespace);
    for (const [id, value] of assignment)
      if (id.startsWith(this.#id) && value !== undefined) facts.set(id.slice(this.#id.length), value);
    return facts;
  }

  #read(index: number, label: string, valueOf: (variable: Variable) => Reading): Reading {
    const { kind, namespace, profile, facts, isPartial } = this.spec;
    const { states, definedProfiles, changed } = this.#context;
    const variable = (...preferred: Variable["preferred"]): Reading => {
      const known = getOrInsert(this.#variables, label, () => ({ id: this.#id + label, preferred }));
      return valueOf(known);
    };
    const inherited = (name: string): string | undefined => states[index]?.profileLabels.get(name)?.get(label);
    if (kind === "node") return variable(undefined);
    if (label === NAMESPACE_LABEL) {
      if (namespace !== undefined || kind === "host endpoint") return namespace;
      return variable(...(kind === "pod" ? [] : [undefined]), WILDCARD, ...changed.namespaces);
    }
    if (label === ORCHESTRATOR_LABEL) return kind === "pod" ? "k8s" : kind === "workload" ? WILDCARD : undefined;
    if (label === SERVICE_ACCOUNT_LABEL)
      return kind === "pod"
        ? (facts?.[index]?.labels.get(label) ?? variable(WILDCARD, ...changed.accounts))
        : undefined;
    const isOfAccount = label.startsWith(SERVICE_ACCOUNT_LABEL_PREFIX);
    if (!isOfAccount && !label.startsWith(NAMESPACE_LABEL_PREFIX)) {
      if (facts !== undefined) return facts[index]?.labels.get(label) ?? (isPartial ? variable(undefined) : undefined);
      const own = variable(undefined);
      return own ?? (profile === undefined ? undefined : inherited(profile));
    }
    const namespaceName = this.#read(index, NAMESPACE_LABEL, valueOf);
    const name = isOfAccount ? this.#read(index, SERVICE_ACCOUNT_LABEL, valueOf) : namespaceName;
    if (typeof name !== "string" || NAME_ALIASES.has(label)) return name;
    if (typeof namespaceName !== "string") return namespaceName;
    const parent = isOfAccount
      ? `${SERVICE_ACCOUNT_PROFILE_PREFIX}${namespaceName}.${name}`
      : NAMESPACE_PROFILE_PREFIX + name;
    return definedProfiles.has(parent) ? inherited(parent) : variable(undefined);
  }
}

/** The facts about a possible peer. */
export interface Description {
  /** Such as "any pod with app=web in a namespace with team=ops". */
  readonly text: string;
  readonly namespace: string | undefined;
  /** The peer's own labels. */
  readonly labels: ReadonlyMap<string, string>;
  /** Whether a named namespace is supposed to have labels that the input does not give it. */
  readonly assumesLabels: boolean;
}

/** Describes a possible peer in plain words. `name` replaces "any pod" and the like. */
export function describePossiblePeer(
  { kind, profile }: PossibleSpec,
  facts: ReadonlyMap<string, string>,
  name?: string,
): Description {
  const rest = new Map(facts);
  const take = (prefix: string): Map<string, string> => {
    const taken = [...rest].filter(([label]) => label.startsWith(prefix));
    for (const [label] of taken) rest.delete(label);
    return new Map(taken.map(([label, value]) => [label.slice(prefix.length), value]));
  };
  const listed = (labels: ReadonlyMap<string, string>): string =>
    [...labels]
      .map(([label, value]) => (value === WILDCARD ? `the label ${label}` : `${label}=${value}`))
      .sort()
      .join(" and ");
  const [namespace, account = WILDCARD] = [NAMESPACE_LABEL, SERVICE_ACCOUNT_LABEL].map((label) => take(label).get(""));
  const ofNamespace = listed(take(NAMESPACE_LABEL_PREFIX));
  const ofAccount = listed(take(SERVICE_ACCOUNT_LABEL_PREFIX));
  const [ports, services] = [PORT_FACT, SERVICE_FACT].map((prefix) => [...take(prefix).keys()].join(" and "));
  const isNamed = (namespace ?? WILDCARD) !== WILDCARD;
  let place = isNamed && `in namespace ${namespace}${ofNamespace && ` (if it has ${ofNamespace})`}`;
  place ||= ofNamespace && `in a namespace with ${ofNamespace}`;
  place ||= (kind === "pod" || namespace !== undefined) && "in any other namespace";
  const parts = [
    name ?? `any ${kind === "network set" ? "network set or host endpoint" : kind}`,
    rest.size > 0 && `with ${listed(rest)}`,
    profile !== undefined && `of profile ${profile}`,
    services && `behind Service ${services}`,
    name === undefined ? place : ofNamespace && `(if its namespace has ${ofNamespace})`,
    account !== WILDCARD && `running as service account ${account}`,
    ofAccount && `whose service account has ${ofAccount}`,
    ports && `on its port named ${ports}`,
  ];
  return {
    text: parts.filter(Boolean).join(" "),
    namespace,
    labels: rest,
    assumesLabels: isNamed && ofNamespace !== "",
  };
}
