import { internString, memoizeByIdentity, weakCache } from "@bulrush/base";
import {
  formatKey,
  isObject,
  type Key,
  NAMESPACE_PROFILE_PREFIX,
  type NetworkSet,
  POLICY_KINDS,
  type Policy,
  type PolicyKind,
  type Resource,
  type Rule,
  type ServiceResource,
  type Tier,
  UNKNOWN_ORDER,
  UNKNOWN_TIER,
} from "@bulrush/model";
import { seesForwarded } from "../policy/policy-state.ts";
import { mayDeny } from "../rules/compile-rules.ts";
import { scanRule } from "../rules/scan-rule.ts";
import { SpecCache } from "../rules/spec-cache.ts";
import { ALL_SELECTOR, type IpSetSpec } from "../sets/ip-set-spec.ts";
import type { PeerIndex, Selectable } from "./peer-index.ts";
import { TAGS, versionsOf } from "./tags.ts";
import type { Dependency, TopicSpec } from "./topics.ts";

const NONE: readonly Dependency[] = [];

/**
 * Lists what the calculation graph reads because of a key. Whenever the graph starts to read something new, add it here;
 * Typha's `scopes.property.test.ts` compares the two.
 */
export class Dependencies {
  readonly #topicOf: (tag: string) => TopicSpec;
  readonly #peers: PeerIndex;
  readonly #specs = weakCache(() => new SpecCache());
  /** Pods with the same service account share their list of profiles, and therefore this list. */
  readonly #profileTopicsOf = memoizeByIdentity((names: readonly string[]): readonly Dependency[] =>
    names.map((name) => this.#topicOf(TAGS.profile(name))),
  );

  constructor(topicOf: (tag: string) => TopicSpec, peers: PeerIndex) {
    this.#topicOf = topicOf;
    this.#peers = peers;
  }

  /** Returns the dependencies of a key on the nodes that need it because of `tag`. */
  of(key: Key, value: unknown, tag: string): Iterable<Dependency> {
    if (key.type === "ProfileRules") return this.ofRules(value as Partial<Policy>, "");
    if (key.type === "Policy") return this.#ofPolicy(key, value as Policy);
    if (tag === TAGS.hostEndpoints) return this.ofPeer(value as Selectable);
    if (key.type === "WorkloadEndpoint" || key.type === "HostEndpoint")
      return this.ofLocalEndpoint(value as Selectable);
    // A deny rule loses a selector that matches an over-budget set, so its named ports are then those of all endpoints.
    if (key.type === "NetworkSet")
      return [
        ...this.ofPeer(value as Selectable),
        profilePath(NAMESPACE_PROFILE_PREFIX + key.name.split("/")[0]),
        ...[TAGS.peerGroups, TAGS.hostEndpoints].map(this.#topicOf),
      ];
    // A tier without a known order has pass rules instead of allow rules, and their sets are not narrowed.
    if ((key.type === "Tier" && (value as Tier).order === UNKNOWN_ORDER) || routesByWorkload(key, value))
      return [this.#topicOf(TAGS.peerGroups)];
    // An agent's DNSTrustedServers, which Typha does not know, may name any Service with port 53.
    if (key.type === "Resource" && key.kind === "KubernetesService" && servesDns(value as ServiceResource))
      return [this.#topicOf(TAGS.slices(`${key.namespace}/${key.name}`))];
    return NONE;
  }

  /** Returns the dependencies of a peer group, host endpoint or network set that a rule selects. */
  ofPeer(value: Selectable): readonly Dependency[] {
    const profiles = value.profile_ids === undefined ? NONE : profilePathsOf(value.profile_ids);
    const hasDomains = (value as NetworkSet).allowedEgressDomains?.length;
    return hasDomains ? profiles.concat(this.#ofDomainNames()) : profiles;
  }

  /** Returns the dependencies of an endpoint on its own node, except for its policies. */
  ofLocalEndpoint({ profile_ids: names }: Selectable): readonly Dependency[] {
    return names === undefined ? NONE : this.#profileTopicsOf(names);
  }

  /** A name can resolve to any Service, and then opens the pods that the Service selects. */
  #ofDomainNames(): Dependency[] {
    return [TAGS.services, TAGS.reducedGroups].map(this.#topicOf);
  }

  *#ofPolicy(key: Extract<Key, { type: "Policy" }>, policy: Policy): Generator<Dependency> {
    for (const version of versionsOf(policy)) yield* this.ofRules(version, key.namespace);
    // A preview must know that a staged policy replaces this one, even if it selects other endpoints.
    const kind = `Staged${key.kind}` as PolicyKind;
    if (kind in POLICY_KINDS) yield formatKey({ ...key, kind });
  }

  /** Returns the dependencies of the rules of a policy in a namespace, or of a profile. */
  *ofRules(policy: Partial<Policy>, namespace: string): Generator<Dependency> {
    const { inbound_rules: ingress = [], outbound_rules: egress = [] } = policy;
    if (namespace !== "" && (ingress.some(mayDeny) || egress.some(mayDeny)))
      yield this.#topicOf(TAGS.overBudget(namespace));
    if (egress.some((rule) => rule.dst_domains?.length)) yield* this.#ofDomainNames();
    // The source of an egress rule is local only with some agent settings, so it counts as remote.
    const localSide = seesForwarded(policy) || policy.tier === UNKNOWN_TIER ? undefined : "dst";
    const sets = new Set([
      ...ingress.flatMap((rule) => this.#setsOf(rule, localSide)),
      ...egress.flatMap((rule) => this.#setsOf(rule)),
    ]);
    for (const spec of sets) {
      if (spec.kind === "node") continue;
      if (spec.kind === "service") yield this.#topicOf(TAGS.slices(spec.service));
      else if (spec.kind === "selector" || spec.selector.text !== ALL_SELECTOR.text)
        yield this.#peers.topicOf(spec.selector, spec.isLocal === true, namespace);
      // Network sets have no ports, and can be very large.
      else yield* [TAGS.hostEndpoints, ...(spec.isLocal ? [] : [TAGS.peerGroups])].map(this.#topicOf);
    }
  }

  #setsOf(rule: Rule, localSide?: "dst"): readonly IpSetSpec[] {
    try {
      return scanRule(rule, this.#specs(), localSide).sets;
    } catch {
      // The graph fails on the same rule, and replaces the policy's rules with some that have no sets.
      return [];
    }
  }
}

/** The result is interned, because every peer group of a namespace keeps it. */
function profilePath(name: string): string {
  return internString(formatKey({ type: "Resource", kind: "Profile", namespace: "", name }));
}

const profilePathsOf = memoizeByIdentity((names: readonly string[]): readonly Dependency[] => names.map(profilePath));

function servesDns({ spec }: ServiceResource): boolean {
  return spec?.ports?.some(({ port }) => port === 53) ?? false;
}

/** Whether a key may give an agent `RouteSource=WorkloadIPs`. An invalid value may, because the agent keeps its last. */
function routesByWorkload(key: Key, value: unknown): boolean {
  const isSetting =
    (key.type === "GlobalConfig" || key.type === "HostConfig") && key.name.toLowerCase() === "routesource";
  const spec = key.type === "Resource" && key.kind === "FelixConfiguration" && (value as Resource).spec;
  const source = isSetting ? value : isObject(spec) ? spec["routeSource"] : undefined;
  return source !== undefined && !(typeof source === "string" && /^(CalicoIPAM|)$/i.test(source));
}
