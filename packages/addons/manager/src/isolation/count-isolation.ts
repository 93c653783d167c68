/**
 * Counts the workloads that policy isolates. That a policy selects a pod is not enough: one global policy that blocks
 * the metadata service and allows the rest would make the whole cluster look isolated.
 *
 * A pod is isolated in a direction if, in each of its IP families, policy denies a probe with an unknown pod or with an
 * unknown public address. A workload is isolated if all of its pods are. See docs/how-to/monitor.md#what-isolated-means.
 */
import { compareStrings, getOrInsert, must } from "@bulrush/base";
import { Dispatcher, isNormal, isStaged, orderTiers, PolicyState, UnorderedTiers } from "@bulrush/calc";
import { type Address, parseAddress, parseCidr } from "@bulrush/ip";
import {
  type Direction,
  NAME_LABEL,
  NAMESPACE_LABEL,
  NAMESPACE_LABEL_PREFIX,
  ORCHESTRATOR_LABEL,
  type ProfileResource,
  type ProfileRules,
  type Rule,
  SERVICE_ACCOUNT_LABEL,
  SERVICE_ACCOUNT_LABEL_PREFIX,
  type StringMap,
  type Tier,
  type Update,
  updateInEffect,
  type WorkloadEndpoint,
} from "@bulrush/model";
import type { NamespaceIsolation } from "@bulrush/proto/admin";
import { type LabelReader, type Selector, tryParseSelector } from "@bulrush/selector";
import { podOwner, ruleListOf } from "@bulrush/verdict";
import { matchesProbe, type IsolationProbe, type IsolationProbeEnd, type Selects } from "./probe.ts";

/** Work that yields after each small step, so that the caller can pause it. */
type Steps<Result> = Generator<undefined, Result>;
type Isolated = Readonly<Record<Direction, boolean>>;

interface Pod {
  readonly name: string;
  readonly endpoint: WorkloadEndpoint;
}

interface Cluster {
  /** By namespace. Like `policies`, it has the objects without a namespace under "". */
  readonly pods: Map<string, Pod[]>;
  /** The enforced policies that can apply to a pod. */
  readonly policies: Map<string, PolicyState[]>;
  readonly tiers: Map<string, Tier>;
  readonly profileRules: Map<string, ProfileRules>;
  readonly profileLabels: Map<string, StringMap>;
}

/** The tiers and profiles of one pod, in evaluation order. An undefined profile does not exist. */
interface Chain {
  readonly tiers: ReturnType<typeof orderTiers>;
  readonly profiles: readonly (ProfileRules | undefined)[];
}

/** The labels that every pod has. No namespace or service account can be named "?". */
const UNKNOWN_POD: LabelReader = new Map([
  [ORCHESTRATOR_LABEL, "k8s"],
  [NAMESPACE_LABEL, "?"],
  [SERVICE_ACCOUNT_LABEL, "?"],
  [NAMESPACE_LABEL_PREFIX + NAME_LABEL, "?"],
  [`${NAMESPACE_LABEL_PREFIX}kubernetes.io/metadata.name`, "?"],
  [SERVICE_ACCOUNT_LABEL_PREFIX + NAME_LABEL, "?"],
]);

/** Arbitrary addresses, to which nothing is sent. The documentation ranges would not do, because blocklists have them. */
const PUBLIC_ADDRESS = {
  4: must(parseAddress("44.77.131.9"), "an IPv4 address"),
  6: must(parseAddress("2600:7c3e::9"), "an IPv6 address"),
} as const;

/** Returns the counts at Unix time `nowMs` for each namespace that has a pod with an address, sorted by name. */
export function* countIsolation(updates: Iterable<Update>, nowMs: number): Steps<NamespaceIsolation[]> {
  const cluster = yield* readCluster(updates, nowMs);
  const selectors = new Map<string, Selector | undefined>();
  const selects: Selects = (text, labels) => {
    const selector = getOrInsert(selectors, text, () => parse(text));
    return selector?.evaluate(labels) ?? false;
  };
  const counts: NamespaceIsolation[] = [];
  for (const namespace of [...cluster.pods.keys()].sort(compareStrings))
    counts.push(yield* countNamespace(cluster, namespace, selects));
  return counts;
}

function parse(text: string): Selector | undefined {
  const result = tryParseSelector(text);
  return result.ok ? result.selector : undefined;
}

function* readCluster(updates: Iterable<Update>, nowMs: number): Steps<Cluster> {
  const pods = new Map<string, Pod[]>();
  const policies = new Map<string, PolicyState>();
  const tiers = new Map<string, Tier>();
  const profileRules = new Map<string, ProfileRules>();
  const profileLabels = new Map<string, StringMap>();
  const dispatcher = new Dispatcher();
  dispatcher.on("Tier", ({ name }, tier) => tier && tiers.set(name, tier));
  dispatcher.on("ProfileRules", ({ name }, rules) => rules && profileRules.set(name, rules));
  dispatcher.on("Resource", ({ kind, name }, value) => {
    if (kind === "Profile") profileLabels.set(name, (value as ProfileResource).spec?.labelsToApply ?? {});
  });
  dispatcher.on("Policy", (key, value, path) => {
    const policy = new PolicyState(key, path);
    policy.value = value;
    if (value !== undefined && !isStaged(key) && isNormal(policy)) policies.set(path, policy);
  });
  dispatcher.on("WorkloadEndpoint", ({ workload: name }, endpoint) => {
    if (!endpoint?.ipv4_nets?.length && !endpoint?.ipv6_nets?.length) return;
    const namespace = endpoint.labels?.get(NAMESPACE_LABEL) ?? "";
    getOrInsert(pods, namespace, () => []).push({ name, endpoint });
  });
  const input = new UnorderedTiers((update) => dispatcher.dispatch(update));
  for (const update of updates) {
    input.onUpdate(updateInEffect(update, nowMs));
    yield;
  }
  const byNamespace = Map.groupBy(policies.values(), ({ id }) => id.namespace);
  return { pods, policies: byNamespace, tiers, profileRules, profileLabels };
}

function* countNamespace(cluster: Cluster, namespace: string, selects: Selects): Steps<NamespaceIsolation> {
  const policies = [...new Set(["", namespace])].flatMap((scope) => cluster.policies.get(scope) ?? []);
  // Replicas differ only in their addresses, so the result for the first replica is used for all of them.
  const templates = new Map<string, Isolated>();
  const workloads = new Map<string, Isolated>();
  for (const { name, endpoint } of cluster.pods.get(namespace) ?? []) {
    const { profile_ids, ipv4_nets, ipv6_nets } = endpoint;
    const labels = endpoint.labels ?? new Map<string, string>();
    const template = JSON.stringify([[...labels], profile_ids, ipv4_nets?.length, ipv6_nets?.length]);
    const pod = getOrInsert(templates, template, () => isolationOf(endpoint, policies, cluster, selects));
    const owner = podOwner(name, endpoint.generate_name, labels);
    const others = workloads.get(owner) ?? pod;
    workloads.set(owner, { ingress: pod.ingress && others.ingress, egress: pod.egress && others.egress });
    yield;
  }
  const names = [...workloads.keys()].sort(compareStrings);
  const openFor = (direction: Direction): string[] =>
    names.filter((name) => !workloads.get(name)?.[direction]).map((name) => name.slice(name.indexOf("/") + 1));
  const open = { ingress: openFor("ingress"), egress: openFor("egress") };
  const { size } = workloads;
  return { namespace, workloads: size, ingress: size - open.ingress.length, egress: size - open.egress.length, open };
}

function isolationOf(
  endpoint: WorkloadEndpoint,
  policies: readonly PolicyState[],
  cluster: Cluster,
  selects: Selects,
): Isolated {
  const { profile_ids: profiles, ipv4_nets, ipv6_nets } = endpoint;
  // The pod's own labels take precedence, and then those of the earlier profile.
  const inherited = profiles.toReversed().flatMap((name) => Object.entries(cluster.profileLabels.get(name) ?? {}));
  const labels = new Map([...inherited, ...(endpoint.labels ?? [])]);
  const selecting = policies.filter(({ value }) => selects(value?.selector ?? "", labels));
  const chain: Chain = {
    tiers: orderTiers(selecting, cluster.tiers),
    profiles: profiles.map((name) => cluster.profileRules.get(name)),
  };
  const isIsolatedAt = (address: Address, direction: Direction): boolean => {
    const own = { address, labels };
    const peers: IsolationProbeEnd[] = [{ address, labels: UNKNOWN_POD }, { address: PUBLIC_ADDRESS[address.family] }];
    const probes = peers.map((peer) => (direction === "ingress" ? { src: peer, dst: own } : { src: own, dst: peer }));
    return probes.some((probe) => denies(chain, direction, probe, selects));
  };
  const addresses = [...ipv4_nets, ...ipv6_nets].flatMap((net) => parseCidr(net) ?? []);
  return {
    ingress: addresses.every((address) => isIsolatedAt(address, "ingress")),
    egress: addresses.every((address) => isIsolatedAt(address, "egress")),
  };
}

function denies({ tiers, profiles }: Chain, direction: Direction, probe: IsolationProbe, selects: Selects): boolean {
  const list = ruleListOf(direction);
  const decide = (rules: readonly Rule[] = []): "allow" | "deny" | "pass" | undefined => {
    for (const rule of rules) {
      if (rule.action === "log" || !matchesProbe(rule, probe, selects)) continue;
      return rule.action === "next-tier" ? "pass" : rule.action || "allow";
    }
    return undefined;
  };
  for (const { policies, defaultAction } of tiers) {
    const applying = policies.filter((policy) => policy.appliesTo(direction));
    if (applying.length === 0) continue;
    const rules = applying.flatMap(({ value }) => value?.[list] ?? []);
    const action = decide(rules) ?? (defaultAction === "Pass" ? "pass" : "deny");
    if (action !== "pass") return action === "deny";
  }
  for (const profile of profiles) {
    const action = profile === undefined ? "deny" : (decide(profile[list]) ?? "pass");
    if (action !== "pass") return action === "deny";
  }
  return true;
}
