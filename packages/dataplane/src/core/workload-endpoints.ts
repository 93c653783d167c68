import { compareStrings, memoizeByIdentity, must, setOrDelete } from "@bulrush/base";
import { type Family, familyOf, formatAddress, isHostCidr, parseAddress, parseCidr } from "@bulrush/ip";
import { hasUnconfirmedAddresses } from "@bulrush/model";
import type { DataplaneWorkloadEndpoint, Sandbox, ToDataplane, WorkloadEndpointID } from "@bulrush/proto";
import { isValidInterfaceName } from "../kernel/interface-names.ts";
import { Listeners } from "../kernel/listeners.ts";

/** How another CNI plugin attached a pod: by a veth with a host route, or by a veth that is a bridge port. */
export type Attachment =
  | { readonly kind: "routed" }
  | {
      readonly kind: "bridged";
      readonly bridge: string;
      /** MAC address of the pod's end of the veth. */
      readonly mac: string;
    };

/** A local workload endpoint. */
export interface LocalWorkload {
  readonly id: WorkloadEndpointID;
  readonly endpoint: DataplaneWorkloadEndpoint;
  /**
   * Present if the interface was discovered from the kernel. `endpoint.name` is then the discovered veth, and its
   * routes and sysctls belong to the CNI plugin.
   */
  readonly attachment?: Attachment;
  /**
   * Further interfaces to which the endpoint's policy applies. Their routes and sysctls belong to the CNI plugin, and
   * `endpoint` does not have their addresses.
   */
  readonly otherVeths?: Sandbox["otherVeths"];
  /** The CIDRs of both families that the host routes through a bridged pod. The pod's policy applies to them. */
  readonly subnets?: readonly string[] | undefined;
  /** Set while the pod lacks the veth that another CNI plugin gives it. It then has no rules for `endpoint.name`. */
  readonly isDetached?: true;
}

/** A workload whose veth is a bridge port. */
export type BridgedWorkload = LocalWorkload & { readonly attachment: Extract<Attachment, { kind: "bridged" }> };

function isBridged(workload: LocalWorkload): workload is BridgedWorkload {
  return workload.attachment?.kind === "bridged";
}

const canonicalAddresses = memoizeByIdentity(({ ipv4_nets, ipv6_nets }: DataplaneWorkloadEndpoint): readonly string[] =>
  [...ipv4_nets, ...ipv6_nets].flatMap((net) => {
    const cidr = parseCidr(net);
    return cidr !== undefined && isHostCidr(cidr) ? formatAddress(cidr) : [];
  }),
);

/** Returns the endpoint's canonical IP addresses, without prefix lengths. Default: both families. */
export function addressesOf(endpoint: DataplaneWorkloadEndpoint, family?: Family): readonly string[] {
  const addresses = canonicalAddresses(endpoint);
  return family === undefined ? addresses : addresses.filter((address) => familyOf(address) === family);
}

/** Returns the canonical IP addresses on all of a workload's interfaces. */
export function allAddressesOf({ endpoint, otherVeths }: LocalWorkload): string[] {
  return [...addressesOf(endpoint), ...(otherVeths?.addresses ?? [])];
}

function interfacesOf({ endpoint, isDetached, otherVeths }: LocalWorkload): string[] {
  const primary = isDetached ? [] : [endpoint.name];
  return [...primary, ...(otherVeths?.names ?? [])].filter(isValidInterfaceName);
}

/** Returns the IPv6 link-local address that the kernel derives from a bridged pod's MAC address (RFC 4291, appendix A). */
export const linkLocalOf: (pod: BridgedWorkload) => string = memoizeByIdentity(({ attachment }: BridgedWorkload) => {
  const [first = "", b, c, d, e, f] = attachment.mac.split(":");
  const text = `fe80::${(Number.parseInt(first, 16) ^ 2).toString(16)}${b}:${c}ff:fe${d}:${e}${f}`;
  return formatAddress(must(parseAddress(text), "a link-local address"));
});

/** Returns the endpoint's CIDRs of one IP family to which this host may attract traffic. */
export function routedNets(endpoint: DataplaneWorkloadEndpoint, family: Family): string[] {
  return endpoint[`ipv${family}_nets`].filter((net) => endpoint.unrouted_nets?.includes(net) !== true);
}

/** Names the endpoint in log entries. */
export function describeWorkload({ id }: LocalWorkload): string {
  return `workload endpoint ${id.workload} ${id.endpoint}`;
}

/** Returns a map key for an endpoint ID. Keys sort by orchestrator, then workload, then endpoint. */
export function workloadKey(id: WorkloadEndpointID): string {
  return `${id.orchestrator}\u0000${id.workload}\u0000${id.endpoint}`;
}

/**
 * Tracks the local workload endpoints and the owner of each interface. An interface without an owner drops all traffic,
 * unless unknown pods are allowed.
 *
 * Several endpoints can claim one interface, because a tenant can choose a pod name that hashes to another pod's
 * interface name. Pods whose addresses come only from an annotation lose to all other endpoints. Among the remaining
 * endpoints, the one with the lowest ID is the owner. There is no owner if they include pods of different namespaces,
 * or if the interface name is invalid.
 *
 * Invariant: `#claims` maps each interface name to a sorted, non-empty list of the endpoint keys that claim it.
 */
export class WorkloadEndpoints {
  /** Emits an interface name when an endpoint that claims the interface is added, updated or removed. */
  readonly onInterfaceChange: Listeners<string> = new Listeners();
  /** Emits the key of an endpoint that is added, updated or removed. */
  readonly onChange: Listeners<string> = new Listeners();
  readonly #byKey = new Map<string, LocalWorkload>();
  readonly #bridged = new Map<string, BridgedWorkload>();
  readonly #claims = new Map<string, string[]>();
  readonly #isPaused: boolean;
  #hasNoPolicy = false;

  constructor(isPaused = false) {
    this.#isPaused = isPaused;
  }

  /** True while the cluster has no policy, unless `AlwaysFailClosed` is set. */
  get hasNoPolicy(): boolean {
    return this.#hasNoPolicy;
  }

  /** True while pods without an endpoint have a network. */
  get allowsUnknownPods(): boolean {
    return this.#hasNoPolicy || this.#isPaused;
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg === "WorkloadEndpointUpdate") this.put({ id: message.id, endpoint: message.endpoint });
    else if (message.msg === "WorkloadEndpointRemove") this.#remove(workloadKey(message.id));
    else if (message.msg === "UnknownPodsUpdate") this.#hasNoPolicy = message.areAllowed;
  }

  /** Returns the endpoint with a {@link workloadKey}. */
  get(key: string): LocalWorkload | undefined {
    return this.#byKey.get(key);
  }

  /** Returns the keys of the endpoints that claim the interface, whether or not one of them owns it. */
  claimantsOf(interfaceName: string): readonly string[] {
    return this.#claims.get(interfaceName) ?? [];
  }

  /** Returns the endpoint that owns the interface, if any. */
  ownerOf(interfaceName: string): LocalWorkload | undefined {
    const keys = this.claimantsOf(interfaceName);
    if (keys.length <= 1) return this.#byKey.get(keys[0] ?? "");
    const claimants = keys.flatMap((key) => this.#byKey.get(key) ?? []);
    const confirmed = claimants.filter(({ endpoint }) => !hasUnconfirmedAddresses(endpoint));
    const finalists = confirmed.length > 0 ? confirmed : claimants;
    const namespaces = finalists.flatMap(({ id }) => (id.orchestrator === "k8s" ? id.workload.split("/", 1) : []));
    return new Set(namespaces).size > 1 ? undefined : finalists[0];
  }

  /**
   * Returns the endpoint that owns the interface, or `undefined` if there is none or another CNI plugin configures it.
   */
  managedOwnerOf(interfaceName: string): LocalWorkload | undefined {
    const owner = this.ownerOf(interfaceName);
    return owner?.endpoint.name === interfaceName && owner.attachment === undefined ? owner : undefined;
  }

  /** Returns the endpoints that are attached to a bridge. */
  bridged(): BridgedWorkload[] {
    return [...this.#bridged.values()];
  }

  /** Returns all local workload endpoints, including those that lost a conflict over an interface name. */
  all(): Iterable<LocalWorkload> {
    return this.#byKey.values();
  }

  /** Adds or replaces an endpoint. */
  put(workload: LocalWorkload): void {
    const key = workloadKey(workload.id);
    const names = interfacesOf(workload);
    const previous = this.#byKey.get(key);
    if (previous !== undefined && interfacesOf(previous).some((name) => !names.includes(name))) this.#remove(key);
    this.#byKey.set(key, workload);
    setOrDelete(this.#bridged, key, isBridged(workload) ? workload : undefined);
    this.onChange.notify(key);
    for (const name of names) {
      const claims = this.#claims.get(name) ?? [];
      if (!claims.includes(key)) this.#claims.set(name, [...claims, key].sort(compareStrings));
      this.onInterfaceChange.notify(name);
    }
  }

  #remove(key: string): void {
    const workload = this.#byKey.get(key);
    if (workload === undefined) return;
    this.#byKey.delete(key);
    this.#bridged.delete(key);
    this.onChange.notify(key);
    for (const name of interfacesOf(workload)) {
      const claims = (this.#claims.get(name) ?? []).filter((other) => other !== key);
      setOrDelete(this.#claims, name, claims.length === 0 ? undefined : claims);
      this.onInterfaceChange.notify(name);
    }
  }
}
