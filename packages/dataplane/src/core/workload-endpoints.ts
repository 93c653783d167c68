import { compareStrings } from "@bulrush/base";
import { type Family, formatAddress, isHostCidr, parseCidr } from "@bulrush/ip";
import type { DataplaneWorkloadEndpoint, ToDataplane, WorkloadEndpointID } from "@bulrush/proto";
import { canBeInterface } from "../kernel/interface-names.ts";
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
}

/** A workload whose veth is a bridge port. */
export type BridgedWorkload = LocalWorkload & { readonly attachment: Extract<Attachment, { kind: "bridged" }> };

/** Returns the endpoint's canonical IP addresses, without prefix lengths. Default: both families. */
export function addressesOf({ ipv4_nets, ipv6_nets }: DataplaneWorkloadEndpoint, family?: Family): string[] {
  return [...ipv4_nets, ...ipv6_nets].flatMap((net) => {
    const cidr = parseCidr(net);
    return cidr !== undefined && isHostCidr(cidr) && cidr.family === (family ?? cidr.family) ? formatAddress(cidr) : [];
  });
}

/** Names the endpoint in log entries. */
export function describeWorkload({ id }: LocalWorkload): string {
  return `workload endpoint ${id.workload} ${id.endpoint}`;
}

/** One text for an id; ids in order of these texts are in order of orchestrator, workload, endpoint. */
export function workloadKey(id: WorkloadEndpointID): string {
  return `${id.orchestrator}\u0000${id.workload}\u0000${id.endpoint}`;
}

/**
 * The local workload endpoints, and which of them owns its interface: where several claim one name, the lowest id; the
 * next one follows when it goes. A name that no interface can have is nobody's.
 *
 * Invariant: `#claims` lists the keys of all endpoints of an interface name, sorted, and no empty list.
 */
export class WorkloadEndpoints {
  /** An interface name whose owner, or whose owner's contents, changed. */
  readonly onInterfaceChange: Listeners<string> = new Listeners();
  readonly #byKey = new Map<string, LocalWorkload>();
  readonly #claims = new Map<string, string[]>();

  onUpdate(message: ToDataplane): void {
    if (message.msg === "WorkloadEndpointUpdate") this.put({ id: message.id, endpoint: message.endpoint });
    else if (message.msg === "WorkloadEndpointRemove") this.#remove(workloadKey(message.id));
  }

  /** The endpoint that owns the interface name. */
  ownerOf(interfaceName: string): LocalWorkload | undefined {
    const key = this.#claims.get(interfaceName)?.[0];
    return key === undefined ? undefined : this.#byKey.get(key);
  }

  /** Like {@link ownerOf}, but `undefined` if another CNI plugin configures the interface. */
  managedOwnerOf(interfaceName: string): LocalWorkload | undefined {
    const owner = this.ownerOf(interfaceName);
    return owner?.attachment === undefined ? owner : undefined;
  }

  /** Returns the endpoints that are attached to a bridge. */
  bridged(): BridgedWorkload[] {
    return [...this.#byKey.values()].filter(
      (workload): workload is BridgedWorkload => workload.attachment?.kind === "bridged",
    );
  }

  /** Names with an owner. */
  interfaceNames(): Iterable<string> {
    return this.#claims.keys();
  }

  /** Every endpoint, owner of its interface or not. */
  all(): Iterable<LocalWorkload> {
    return this.#byKey.values();
  }

  get size(): number {
    return this.#byKey.size;
  }

  /** Adds or replaces an endpoint. */
  put(workload: LocalWorkload): void {
    const key = workloadKey(workload.id);
    const { name } = workload.endpoint;
    const before = this.#byKey.get(key);
    if (before !== undefined && before.endpoint.name !== name) this.#remove(key);
    this.#byKey.set(key, workload);
    if (!canBeInterface(name)) return;
    const claims = this.#claims.get(name) ?? [];
    if (!claims.includes(key)) {
      claims.push(key);
      claims.sort(compareStrings);
    }
    this.#claims.set(name, claims);
    this.onInterfaceChange.notify(name);
  }

  #remove(key: string): void {
    const workload = this.#byKey.get(key);
    if (workload === undefined) return;
    this.#byKey.delete(key);
    const { name } = workload.endpoint;
    if (!canBeInterface(name)) return;
    const claims = (this.#claims.get(name) ?? []).filter((other) => other !== key);
    if (claims.length === 0) this.#claims.delete(name);
    else this.#claims.set(name, claims);
    this.onInterfaceChange.notify(name);
  }
}
