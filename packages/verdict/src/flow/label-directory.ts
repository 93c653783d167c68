import { compareStrings } from "@bulrush/base";
import {
  type IpSetDescription,
  Dispatcher,
  nodeNets,
  type StateWorkload,
  policyIdText,
  workloadIdText,
} from "@bulrush/calc";
import { type Address, type Cidr, cidrOf, containsAddress, parseAddress, parseCidr } from "@bulrush/ip";
import {
  type LabelMap,
  NAMESPACE_LABEL,
  type NodeResource,
  type Policy,
  type PolicyKey,
  type ProfileResource,
  type Update,
} from "@bulrush/model";
import type { WorkloadEndpointID } from "@bulrush/proto";
import { explainMismatch, type LabelReader, type Selector, tryParseSelectorCached } from "@bulrush/selector";
import { podOwner } from "./pod-owner.ts";
import type { UnselectedPolicy } from "./flow.ts";
import type { Direction } from "./evaluate-policies.ts";

/** Maximum number of policies that an explanation lists as not selecting the workload. */
const MAX_UNSELECTED = 50;
/** Maximum number of endpoints and network sets listed for one address. */
const MAX_OWNERS = 3;

/** A workload endpoint, host endpoint, network set or Node that selectors can match. */
interface LabeledItem {
  /** Display name: "namespace/pod", "host endpoint node/name" or "network set name". */
  readonly name: string;
  readonly labels: LabelMap;
  readonly profiles: readonly string[];
  readonly nets: readonly Cidr[];
  readonly generateName?: string | undefined;
}

/**
 * Indexes labels, addresses and policy selectors, which explanations need but the calculation graph's output omits. It
 * must receive the same updates as the graph.
 */
export class LabelDirectory {
  readonly #dispatcher = new Dispatcher();
  /** Endpoints and network sets, keyed by datastore path, or by `workloadKey()` for workloads. */
  readonly #items = new Map<string, LabeledItem>();
  readonly #nodes = new Map<string, LabeledItem & { readonly resource: NodeResource }>();
  /** Policies, keyed by datastore path. */
  readonly #policies = new Map<string, { readonly key: PolicyKey; readonly value: Policy }>();
  readonly #profiles = new Map<string, ReadonlyMap<string, string>>();

  constructor() {
    this.#dispatcher.on("Policy", (key, value, path) => {
      if (value === undefined) this.#policies.delete(path);
      else this.#policies.set(path, { key, value });
    });
    this.#dispatcher.on("WorkloadEndpoint", (key, value) => {
      const item = value && labeledItem(key.workload, value, [...(value.ipv4_nets ?? []), ...(value.ipv6_nets ?? [])]);
      this.#setItem(workloadKey(key), item && { ...item, generateName: value?.generate_name });
    });
    this.#dispatcher.on("HostEndpoint", (key, value, path) => {
      const nets = [...(value?.expected_ipv4_addrs ?? []), ...(value?.expected_ipv6_addrs ?? [])];
      this.#setItem(path, value && labeledItem(`host endpoint ${key.hostname}/${key.endpoint}`, value, nets));
    });
    this.#dispatcher.on("NetworkSet", (key, value, path) =>
      this.#setItem(path, value && labeledItem(`network set ${key.name}`, value, value.nets ?? [])),
    );
    this.#dispatcher.on("Resource", (key, value) => {
      if (key.kind === "Node") this.#setNode(key.name, value as NodeResource | undefined);
      if (key.kind !== "Profile") return;
      const labels = (value as ProfileResource | undefined)?.spec?.labelsToApply;
      if (labels === undefined) this.#profiles.delete(key.name);
      else this.#profiles.set(key.name, new Map(Object.entries(labels)));
    });
  }

  /** Applies datastore updates, which may arrive in any order. */
  onUpdates(updates: readonly Update[]): void {
    for (const update of updates) this.#dispatcher.dispatch(update);
  }

  /** See `Explainer.ownerOf`. */
  ownerOf(id: WorkloadEndpointID): string {
    const item = this.#items.get(workloadKey(id));
    return item === undefined ? id.workload : podOwner(id.workload, item.generateName, this.#labelsOf(item));
  }

  nodeOf(name: string): NodeResource | undefined {
    return this.#nodes.get(name)?.resource;
  }

  /** IDs of the policies that staged policies would replace. */
  get replacedByStaged(): ReadonlySet<string> {
    const out = new Set<string>();
    for (const { key } of this.#policies.values())
      if (key.kind.startsWith("Staged")) out.add(policyIdText({ ...key, kind: key.kind.slice("Staged".length) }));
    return out;
  }

  /**
   * Explains whether an IP set's selector matches the endpoints, network sets or Nodes that have `address`. Returns ""
   * for a Service's IP set.
   */
  describeMember(set: IpSetDescription, address: Address): string {
    if (set.kind === "service") return "";
    const [items, noun] = set.kind === "node" ? [this.#nodes, "node"] : [this.#items, "endpoint or network set"];
    const owners = [...items.values()].filter(({ nets }) => nets.some((net) => containsAddress(net, address)));
    if (owners.length === 0) return `no ${noun} has this address`;
    const selector = this.#selector(set.selector);
    if (selector === undefined) return "";
    const parts = owners.slice(0, MAX_OWNERS).map((owner) => {
      const mismatches = explainMismatch(selector, this.#labelsOf(owner));
      return `${owner.name}: ${mismatches.length === 0 ? "the selector matches" : mismatches.map(({ message }) => message).join("; ")}`;
    });
    return parts.join(", ");
  }

  /** Returns the global and same-namespace policies for `direction` whose selectors do not match the workload. */
  unselected({ id }: StateWorkload, direction: Direction): readonly UnselectedPolicy[] {
    const item = this.#items.get(workloadKey(id));
    if (item === undefined) return [];
    const labels = this.#labelsOf(item);
    const out: (UnselectedPolicy & { readonly order: number })[] = [];
    for (const { key, value } of this.#policies.values()) {
      if (key.namespace !== "" && key.namespace !== labels.get(NAMESPACE_LABEL)) continue;
      if (key.kind.startsWith("Staged") || value.untracked === true || value.pre_dnat === true) continue;
      const types = (value.types ?? []).map((type) => type.toLowerCase());
      if (types.length > 0 && !types.includes(direction)) continue;
      const selector = this.#selector(value.selector);
      const mismatches = selector === undefined ? [] : explainMismatch(selector, labels);
      if (mismatches.length === 0) continue;
      out.push({
        tier: value.tier === "" ? "default" : value.tier,
        policy: policyIdText(key),
        why: mismatches.map(({ message }) => message).join("; "),
        order: value.order ?? Number.POSITIVE_INFINITY,
      });
    }
    out.sort(
      (a, b) =>
        compareStrings(a.tier, b.tier) ||
        (a.order === b.order ? 0 : a.order - b.order) ||
        compareStrings(a.policy, b.policy),
    );
    return out.slice(0, MAX_UNSELECTED).map(({ tier, policy, why }) => ({ tier, policy, why }));
  }

  #setItem(name: string, item: LabeledItem | undefined): void {
    if (item === undefined) this.#items.delete(name);
    else this.#items.set(name, item);
  }

  #labelsOf({ labels, profiles }: LabeledItem): LabelReader {
    const parents = profiles.map((name) => this.#profiles.get(name)).filter((map) => map !== undefined);
    return {
      get: (name) => labels.get(name) ?? parents.find((map) => map.has(name))?.get(name),
    };
  }

  #setNode(name: string, node: NodeResource | undefined): void {
    const labels = new Map(Object.entries(node?.metadata.labels ?? {}));
    if (node === undefined) this.#nodes.delete(name);
    else this.#nodes.set(name, { ...labeledItem(`node ${name}`, { labels }, nodeNets(node)), resource: node });
  }

  #selector(text: string): Selector | undefined {
    const parsed = tryParseSelectorCached(text);
    return parsed.ok ? parsed.selector : undefined;
  }
}

/** Returns the index key of a workload. It uses the endpoint ID because dataplane messages have no datastore path. */
function workloadKey(id: WorkloadEndpointID): string {
  return `workload ${workloadIdText(id)}`;
}

function labeledItem(
  name: string,
  value: { readonly labels?: LabelMap; readonly profile_ids?: readonly string[] },
  nets: readonly string[],
): LabeledItem {
  return {
    name,
    labels: value.labels ?? new Map(),
    profiles: value.profile_ids ?? [],
    nets: nets.map(parseNet).filter((net) => net !== undefined),
  };
}

/** Parses a CIDR or a single IP address. */
function parseNet(text: string): Cidr | undefined {
  const address = parseAddress(text);
  return address === undefined ? parseCidr(text) : cidrOf(address);
}
