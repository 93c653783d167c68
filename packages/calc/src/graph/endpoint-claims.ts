import { areWithin, formatCidr } from "@bulrush/ip";
import {
  hasEarlyAddresses,
  hasUnconfirmedAddresses,
  type HostEndpoint,
  type NatMapping,
  nodeAddresses,
  type NodeResource,
  type Update,
  type WorkloadEndpoint,
} from "@bulrush/model";
import { addToBag, type Bag, bagSize, forEachIn, removeFromBag } from "../labels/bag.ts";
import { podCidrsOf } from "../passthrough/node-metadata.ts";
import { hostNets, NO_NETS, workloadNets } from "../sets/nets.ts";
import { DuplicateAddresses } from "./duplicate-addresses.ts";

/** A conflict in which a workload claims an IP address or interface name that another endpoint or a node also has. */
export interface EndpointConflict {
  /** The workload ID, which is `namespace/name` for a pod. */
  readonly workload: string;
  /** The workload's IP address or interface name that conflicts with another resource. */
  readonly claim: string;
  readonly reason: string;
  /** True if healthy clusters have this conflict briefly, as when the pods of a rebooted node exchange addresses. */
  readonly isRoutine?: boolean;
}

interface ClaimsOptions {
  readonly hostname: string;
  /** Passes a datastore update to the rest of the calculation graph. */
  readonly forward: (update: Update) => void;
  /** Lists the addresses of the workload and host endpoints already in the calculation graph, by key path. */
  readonly listEndpoints: () => Iterable<readonly [path: string, nets: readonly string[]]>;
  readonly onConflict: ((conflict: EndpointConflict) => void) | undefined;
}

/** A workload with addresses that a tenant may have chosen. */
interface Claimant {
  readonly update: Update;
  readonly workload: string;
  readonly unconfirmed: readonly string[];
  readonly floating: readonly string[];
  /** The address in the last conflict that was reported for this workload. Used to avoid duplicate reports. */
  reported: string | undefined;
}

/**
 * Filters the graph's input, so that an address from a pod annotation never displaces an assigned address: one from a
 * pod's status, a declared endpoint or a Node. The result depends only on the current contents.
 *
 * - A pod with an unconfirmed address loses all its addresses while that one is assigned or another pod also claims it.
 *   Keeping the others would let the pod send traffic that deny rules do not match.
 * - An early address, which an agent published, counts only inside the pod CIDRs of the pod's Node. Elsewhere it is
 *   not even a claim, so that one node cannot delay another node's pods.
 * - A floating IP is ignored while it is assigned.
 * - Workloads that are assigned the same address both keep it, and are reported.
 * - Local workloads with the same interface name are reported. The dataplane chooses the owner, because only it knows
 *   whether the CNI plugin uses that name.
 *
 * Invariant: `#holders` counts the entries of `#assigned` per address. Both include endpoints only once
 * `#tracksEndpoints` is set by the first such claim. A cluster without early addresses or floating IPs has no index.
 */
export class EndpointClaims {
  readonly #options: ClaimsOptions;
  readonly #assigned = new Map<string, readonly string[]>();
  readonly #holders = new Map<string, number>();
  #tracksEndpoints = false;
  readonly #claimants = new Map<string, Claimant>();
  readonly #byUnconfirmed = new Map<string, Bag<Claimant>>();
  readonly #byFloating = new Map<string, Bag<Claimant>>();
  /** The pod CIDRs of each Node that has any. */
  readonly #podCidrs = new Map<string, readonly string[]>();
  /** The latest update of each workload with early addresses, by key path. A change of pod CIDRs repeats them. */
  readonly #early = new Map<string, Update>();
  readonly #duplicates = new DuplicateAddresses();
  readonly #dirty = new Set<Claimant>();
  readonly #interfaces = new Map<string, { readonly name: string; readonly workload: string }>();
  readonly #byInterface = new Map<string, Bag<{ readonly workload: string }>>();

  constructor(options: ClaimsOptions) {
    this.#options = options;
  }

  /** Passes a datastore update on. An update in which a workload endpoint claims IP addresses is held until `flush`. */
  onUpdate(received: Update): void {
    const update = this.#checkAllocation(received);
    const { key, path } = update;
    if (key.type === "WorkloadEndpoint") {
      const isLocal = key.hostname === this.#options.hostname;
      this.#duplicates.onWorkload(update, key.workload, isLocal);
      if (isLocal) this.#setInterface(update, key.workload);
      if (this.#setWorkload(update, key.workload)) return;
    } else if (key.type === "HostEndpoint" && this.#tracksEndpoints) {
      const value = update.value as HostEndpoint | undefined;
      this.#assign(path, hostNets(value?.expected_ipv4_addrs ?? [], value?.expected_ipv6_addrs ?? []));
    } else if (key.type === "Resource" && key.kind === "Node") {
      const node = update.value === undefined ? undefined : nodeAddresses(update.value as NodeResource);
      this.#assign(path, node?.hosts.concat(node.tunnels.map(({ cidr }) => cidr)).map(formatCidr) ?? NO_NETS);
      this.#setPodCidrs(key.name, update.value === undefined ? NO_NETS : podCidrsOf(update.value as NodeResource));
    }
    this.#options.forward(update);
  }

  /** Rechecks the IP addresses of pending workload endpoints for conflicts, then passes the resulting updates on. */
  flush(): void {
    const { forward, onConflict } = this.#options;
    for (const claimant of this.#dirty) {
      const { floating, unconfirmed, update, workload } = claimant;
      const lost = unconfirmed.find((net) => this.#holders.has(net) || bagSize(this.#byUnconfirmed.get(net)) > 1);
      const claim = lost ?? floating.find((net) => this.#holders.has(net));
      if (claim === undefined) forward(update);
      else {
        const value = update.value as WorkloadEndpoint;
        forward({ ...update, value: lost ? withoutAddresses(value) : this.#withoutAssignedNat(value) });
        const reason = lost
          ? "Another pod or a node has the annotated address; the pod is blocked until its status has an address"
          : "A pod or a node has the floating IP; the floating IP is ignored";
        // An agent can publish a reused address before the kubelet has withdrawn it from the previous pod.
        const isRoutine = lost !== undefined && hasEarlyAddresses(value);
        if (claim !== claimant.reported) onConflict?.({ workload, claim, reason, ...(isRoutine && { isRoutine }) });
      }
      claimant.reported = claim;
    }
    this.#dirty.clear();
    this.#duplicates.flush((workload, claim, holder, isLocal) =>
      onConflict?.({
        workload,
        claim,
        reason: `${holder} has the same address; it matches the selectors of both`,
        isRoutine: isLocal,
      }),
    );
  }

  /** Returns the update without its early addresses if any of them is outside the pod CIDRs of the pod's Node. */
  #checkAllocation(update: Update): Update {
    const { key, path } = update;
    if (key.type !== "WorkloadEndpoint") return update;
    const value = update.value as WorkloadEndpoint | undefined;
    if (value === undefined || !hasEarlyAddresses(value)) {
      if (this.#early.size > 0) this.#early.delete(path);
      return update;
    }
    this.#early.set(path, update);
    const isAllocated = areWithin(workloadNets(value), this.#podCidrs.get(key.hostname) ?? NO_NETS);
    return isAllocated ? update : { ...update, value: withoutAddresses(value) };
  }

  #setPodCidrs(hostname: string, cidrs: readonly string[]): void {
    if (cidrs.join() === (this.#podCidrs.get(hostname) ?? NO_NETS).join()) return;
    if (cidrs.length === 0) this.#podCidrs.delete(hostname);
    else this.#podCidrs.set(hostname, cidrs);
    for (const update of this.#early.values())
      if (update.key.type === "WorkloadEndpoint" && update.key.hostname === hostname) this.onUpdate(update);
  }

  /** Records a workload's addresses. Returns true if a tenant may have chosen any of them, such as a floating IP. */
  #setWorkload(update: Update, workload: string): boolean {
    const value = update.value as WorkloadEndpoint | undefined;
    const isUnconfirmed = value !== undefined && hasUnconfirmedAddresses(value);
    const isClaimant =
      (isUnconfirmed && workloadNets(value).length > 0) || Boolean(value?.ipv4_nat?.length || value?.ipv6_nat?.length);
    if (!this.#tracksEndpoints) {
      if (!isClaimant) return false;
      this.#tracksEndpoints = true;
      for (const [path, nets] of this.#options.listEndpoints()) this.#assign(path, nets);
    }
    const nets = workloadNets(value);
    this.#assign(update.path, isUnconfirmed ? NO_NETS : nets);
    const old = this.#claimants.get(update.path);
    if (old !== undefined) this.#removeClaimant(old);
    if (!isClaimant) return false;
    const floating = [...(value?.ipv4_nat ?? []), ...(value?.ipv6_nat ?? [])].flatMap(externalNets);
    const unconfirmed = isUnconfirmed ? nets : NO_NETS;
    this.#addClaimant({ update, workload, unconfirmed, floating, reported: old?.reported });
    return true;
  }

  #addClaimant(claimant: Claimant): void {
    for (const net of claimant.unconfirmed) {
      this.#recheckSoleClaimant(net);
      addToBag(this.#byUnconfirmed, net, claimant);
    }
    for (const net of claimant.floating) addToBag(this.#byFloating, net, claimant);
    this.#claimants.set(claimant.update.path, claimant);
    this.#dirty.add(claimant);
  }

  #removeClaimant(claimant: Claimant): void {
    for (const net of claimant.unconfirmed) {
      removeFromBag(this.#byUnconfirmed, net, claimant);
      this.#recheckSoleClaimant(net);
    }
    for (const net of claimant.floating) removeFromBag(this.#byFloating, net, claimant);
    this.#claimants.delete(claimant.update.path);
    this.#dirty.delete(claimant);
  }

  /**
   * Schedules a recheck of the workload that claims an address, if there is exactly one. If several workloads claim the
   * address, none of them gets it, and rechecking them all would take quadratic time.
   */
  #recheckSoleClaimant(net: string): void {
    const bag = this.#byUnconfirmed.get(net);
    if (bagSize(bag) === 1) forEachIn(bag, (claimant) => this.#dirty.add(claimant));
  }

  #assign(path: string, nets: readonly string[]): void {
    for (const net of nets) this.#countHolder(net, 1);
    for (const net of this.#assigned.get(path) ?? NO_NETS) this.#countHolder(net, -1);
    if (nets.length === 0) this.#assigned.delete(path);
    else this.#assigned.set(path, nets);
  }

  #countHolder(net: string, change: 1 | -1): void {
    const before = this.#holders.get(net) ?? 0;
    const after = before + change;
    if (after === 0) this.#holders.delete(net);
    else this.#holders.set(net, after);
    if (before > 0 && after > 0) return;
    this.#recheckSoleClaimant(net);
    forEachIn(this.#byFloating.get(net), (claimant) => this.#dirty.add(claimant));
  }

  #withoutAssignedNat(value: WorkloadEndpoint): WorkloadEndpoint {
    const isFree = (nat: NatMapping): boolean => !externalNets(nat).some((net) => this.#holders.has(net));
    return { ...value, ipv4_nat: value.ipv4_nat?.filter(isFree) ?? [], ipv6_nat: value.ipv6_nat?.filter(isFree) ?? [] };
  }

  #setInterface({ path, value }: Update, workload: string): void {
    const name = (value as WorkloadEndpoint | undefined)?.name;
    const old = this.#interfaces.get(path);
    if (old?.name === name) return;
    if (old !== undefined) removeFromBag(this.#byInterface, old.name, old);
    this.#interfaces.delete(path);
    if (name === undefined) return;
    const bag = this.#byInterface.get(name);
    const [rival] = bag instanceof Set ? bag : [bag];
    if (rival !== undefined)
      this.#options.onConflict?.({ workload, claim: name, reason: `${rival.workload} has the same interface name` });
    const entry = { name, workload };
    this.#interfaces.set(path, entry);
    addToBag(this.#byInterface, name, entry);
  }
}

function withoutAddresses(value: WorkloadEndpoint): WorkloadEndpoint {
  return { ...value, ipv4_nets: [], ipv6_nets: [], ipv4_nat: [], ipv6_nat: [] };
}

function externalNets({ ext_ip }: NatMapping): readonly string[] {
  return hostNets([ext_ip]);
}
