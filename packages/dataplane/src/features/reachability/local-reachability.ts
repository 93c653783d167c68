import { type CancelTimer, messageOf } from "@bulrush/base";
import {
  type Address,
  type Cidr,
  containsAddress,
  type Family,
  formatAddress,
  isHostCidr,
  parseAddress,
  parseCidr,
} from "@bulrush/ip";
import type { NeighborResponder } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { routedNets } from "../../core/workload-endpoints.ts";
import { isWorkloadInterface, tunnelDevices } from "../../kernel/interface-names.ts";
import type { Kernel, RouteAccess } from "../../kernel/kernel.ts";
import type { LiveMigrations } from "../routes/live-migrations.ts";
import { type HostNetwork, hostNetworks } from "./host-networks.ts";
import { hashOf, ownerOf } from "./service-owner.ts";

/** Poll interval for ARP and NDP requests, well below the one second after which a requester retransmits. */
const POLL_MS = 25;
/** Delay before retrying an interface on which the ARP or NDP responder could not be opened. */
const RETRY_MS = 10_000;
/**
 * Delay before reopening a failed ARP or NDP responder. A timer is needed because the cause may be a link flap that is
 * too brief for the interface monitor to report.
 */
const REOPEN_MS = 200;

/** A node that can be chosen to answer ARP and NDP requests for Service addresses. */
interface ClusterHost {
  readonly address: Address;
  /** Hash of the node name, for rendezvous hashing. */
  readonly hash: number;
}

/** An ARP or NDP responder for one interface and IP family. */
interface Listener {
  readonly responder: NeighborResponder;
  /** The ARP or NDP responder's interface index, MAC and source address. The responder is reopened if they change. */
  readonly key: string;
}

/**
 * Makes pod and Service addresses in the host's own subnets reachable without a router. The host replies to ARP and NDP
 * requests for these addresses, and announces them when they are added and periodically afterward.
 *
 *     local pods (except migration sources and pending targets) ─┐
 *     LoadBalancer ingress addresses that this node owns ────────┴─> in an unencapsulated pool and in an interface's
 *                                                                    subnet, and not a node address ──> responder
 *
 * Each Service address is owned by one node in its subnet, chosen by hash. The responders run in user space and poll
 * every 25 ms. They stop with the process; neighbors then rely on their caches.
 *
 * Invariants: `#listeners` has an entry for each interface and IP family with an address to serve. The poll timer runs
 * while `#listeners` is not empty.
 */
export class LocalReachability implements Reconciler {
  readonly #host: Host;
  readonly #migrations: LiveMigrations;
  readonly #pools = new Map<string, Cidr>();
  /** LoadBalancer ingress addresses, by Service "namespace/name". */
  readonly #services = new Map<string, readonly string[]>();
  /** The nodes that have an address in each IP family, by node name. */
  readonly #hosts = { 4: new Map<string, ClusterHost>(), 6: new Map<string, ClusterHost>() };
  readonly #listeners = new Map<string, Listener>();
  /** The last error logged for each listener, used to suppress repeated warnings. */
  #problems: ReadonlyMap<string, string> = new Map();
  #networks: readonly HostNetwork[] | undefined;
  #isDirty = true;
  /** Monotonic time of the next retry after a failure. */
  #retryAtMs: number | undefined;
  #nextAnnounceMs = 0;
  #timer: CancelTimer | undefined;

  constructor(host: Host, migrations: LiveMigrations) {
    this.#migrations = migrations;
    this.#host = host;
    const { config, endpoints } = host;
    if (!config.localReachability) return;
    const markDirty = (): void => {
      this.#isDirty = true;
    };
    endpoints.onInterfaceChange.add(markDirty);
    migrations.onChange.add(markDirty);
  }

  /** Invalidates the cached host networks on any host interface event, because the MAC address may have changed. */
  onInterfaceEvent(name: string): void {
    if (isWorkloadInterface(name, this.#host.config.InterfacePrefix)) return;
    this.#networks = undefined;
    this.#isDirty = true;
  }

  onUpdate(message: ToDataplane): void {
    if (!this.#host.config.localReachability) return;
    switch (message.msg) {
      case "IPAMPoolUpdate": {
        const { cidr, ipip_mode: ipip, vxlan_mode: vxlan } = message.pool;
        this.#set(this.#pools, message.id, isDisabled(ipip) && isDisabled(vxlan) ? parseCidr(cidr) : undefined);
        return;
      }
      case "IPAMPoolRemove":
        this.#set(this.#pools, message.id, undefined);
        return;
      case "ServiceUpdate": {
        // Trust only the Service status, which a controller writes. Anyone who can edit the Service can set
        // `loadbalancer_ip` and `external_ips`, and could use them to hijack an address.
        const { loadbalancer_ingress_ips: assigned, name, namespace, type } = message;
        const addresses = type === "LoadBalancer" ? assigned.filter((text) => text !== "") : [];
        this.#set(this.#services, `${namespace}/${name}`, addresses.length === 0 ? undefined : addresses);
        return;
      }
      case "ServiceRemove":
        this.#set(this.#services, `${message.namespace}/${message.name}`, undefined);
        return;
      case "HostMetadataUpdate":
        this.#setHost(4, message.hostname, message.ipv4_addr);
        this.#setHost(6, message.hostname, message.ipv6_addr);
        return;
      case "HostMetadataRemove":
        this.#setHost(4, message.hostname, "");
        this.#setHost(6, message.hostname, "");
        return;
      default:
    }
  }

  queueResync(): void {
    this.#networks = undefined;
    this.#isDirty = true;
  }

  stop(): void {
    this.#timer?.();
    this.#timer = undefined;
    for (const { responder } of this.#listeners.values()) responder.close();
    this.#listeners.clear();
  }

  apply(context: ApplyContext): void {
    if (!this.#host.config.localReachability) return;
    if (this.#isDirty || context.nowMs >= (this.#retryAtMs ?? Infinity)) this.#sync(context);
    context.requeueAt(this.#retryAtMs);
  }

  #sync({ kernel, log, nowMs }: ApplyContext): void {
    this.#isDirty = false;
    const problems = new Map<string, string>();
    const reportFailure = (listenerId: string, error: unknown): void => {
      const reason = messageOf(error);
      if (this.#problems.get(listenerId) !== reason)
        log("warn", "Failed to start ARP/NDP responder (requires NET_RAW)", { interface: listenerId, error: reason });
      problems.set(listenerId, reason);
    };
    try {
      this.#networks ??= this.#findNetworks(kernel.routes);
    } catch (error) {
      reportFailure("all host interfaces", error);
    }
    const unused = new Set(this.#listeners.keys());
    for (const network of this.#networks ?? []) {
      const addresses = this.#addressesIn(network);
      if (addresses.size === 0) continue;
      const listenerId = `${network.name}, IPv${network.family}`;
      unused.delete(listenerId);
      try {
        this.#ensureListener(listenerId, network, kernel).responder.set(addresses);
      } catch (error) {
        this.#closeListener(listenerId);
        reportFailure(listenerId, error);
      }
    }
    for (const listenerId of unused) this.#closeListener(listenerId);
    this.#problems = problems;
    this.#retryAtMs = problems.size > 0 ? nowMs + RETRY_MS : undefined;
    this.#startPolling(nowMs);
  }

  #set<T>(map: Map<string, T>, key: string, value: T | undefined): void {
    if (value === undefined) this.#isDirty = map.delete(key) || this.#isDirty;
    else {
      map.set(key, value);
      this.#isDirty = true;
    }
  }

  /** Records a node's address, with or without a prefix length. An empty or invalid address removes the node. */
  #setHost(family: Family, name: string, text: string): void {
    const address = parseAddress(text.replace(/\/.*$/, ""));
    const hosts = this.#hosts[family];
    const existing = hosts.get(name);
    if (address === undefined) this.#isDirty = hosts.delete(name) || this.#isDirty;
    else if (existing === undefined || formatAddress(existing.address) !== formatAddress(address)) {
      hosts.set(name, { address, hash: hashOf(name) });
      this.#isDirty = true;
    }
  }

  #findNetworks(access: RouteAccess): HostNetwork[] {
    const { config, interfaces } = this.#host;
    const tunnels = tunnelDevices(config);
    return hostNetworks(
      interfaces,
      access.links(),
      access.addresses(),
      (name) => tunnels.has(name) || isWorkloadInterface(name, config.InterfacePrefix),
    );
  }

  #addressesIn({ family, subnets }: HostNetwork): Set<string> {
    const { config, interfaces } = this.#host;
    if (family === 6 && !config.ipv6Support) return new Set();
    const addresses = new Set<string>();
    const isIn = (address: Address, cidrs: Iterable<Cidr>): boolean => {
      for (const cidr of cidrs) if (containsAddress(cidr, address)) return true;
      return false;
    };
    const parseEligible = (text: string): Address | undefined => {
      const address = parseAddress(text);
      if (address?.family !== family || !isIn(address, subnets)) return undefined;
      return isIn(address, this.#pools.values()) ? address : undefined;
    };
    for (const net of this.#podNetworks(family)) {
      const cidr = parseCidr(net);
      const address = cidr !== undefined && isHostCidr(cidr) ? parseEligible(formatAddress(cidr)) : undefined;
      if (address !== undefined) addresses.add(formatAddress(address));
    }
    const inSubnet = new Map<Cidr, readonly (readonly [string, number])[]>();
    for (const text of [...this.#services.values()].flat()) {
      const address = parseEligible(text);
      const subnet = address && subnets.find((cidr) => containsAddress(cidr, address));
      if (address === undefined || subnet === undefined) continue;
      const hosts = inSubnet.get(subnet) ?? this.#hostsIn(subnet, family);
      inSubnet.set(subnet, hosts);
      const canonical = formatAddress(address);
      if (ownerOf(canonical, hosts) === config.FelixHostname) addresses.add(canonical);
    }
    // Exclude node addresses, because each node's kernel already answers ARP and NDP requests for its own addresses.
    for (const { addresses: hostAddresses } of interfaces.all())
      for (const address of hostAddresses) addresses.delete(address);
    for (const { address } of this.#hosts[family].values()) addresses.delete(formatAddress(address));
    return addresses;
  }

  /**
   * Returns the nodes whose address is in the subnet. If there are none, returns all nodes: the subnet is then assumed
   * to be a secondary network to which every node is attached.
   */
  #hostsIn(subnet: Cidr, family: Family): (readonly [name: string, hash: number])[] {
    const all = [...this.#hosts[family]];
    const onSubnet = all.filter(([, { address }]) => containsAddress(subnet, address));
    return (onSubnet.length > 0 ? onSubnet : all).map(([name, { hash }]) => [name, hash]);
  }

  *#podNetworks(family: Family): Generator<string> {
    const { endpoints } = this.#host;
    for (const name of endpoints.interfaceNames()) {
      const endpoint = endpoints.ownerOf(name)?.endpoint;
      if (endpoint?.state !== "active" || endpoint.live_migration_role === "source") continue;
      if (this.#migrations.priorityOf(name) !== "none") yield* routedNets(endpoint, family);
    }
  }

  #ensureListener(listenerId: string, { device, family, from, mac }: HostNetwork, kernel: Kernel): Listener {
    const key = [device, mac, from].join(" ");
    const existing = this.#listeners.get(listenerId);
    if (existing?.key === key) return existing;
    this.#closeListener(listenerId);
    const responder = kernel.openNeighborResponder?.({ family, device, mac, ...(family === 6 ? { from } : {}) });
    if (responder === undefined) throw new Error("ARP/NDP responders are not available with this kernel backend");
    const listener = { responder, key };
    this.#listeners.set(listenerId, listener);
    return listener;
  }

  #closeListener(listenerId: string): void {
    this.#listeners.get(listenerId)?.responder.close();
    this.#listeners.delete(listenerId);
  }

  #startPolling(nowMs: number): void {
    if (this.#timer !== undefined || this.#listeners.size === 0) return;
    this.#nextAnnounceMs = nowMs + this.#host.config.localReachabilityRefreshMs;
    this.#schedulePoll();
  }

  #schedulePoll(): void {
    this.#timer = this.#host.clock.after(POLL_MS, () => {
      this.#timer = undefined;
      this.#poll(this.#host.clock.monotonicMs());
      if (this.#listeners.size > 0) this.#schedulePoll();
    });
  }

  /**
   * Replies to pending ARP and NDP requests and sends due announcements. Schedules a failed responder for reopening.
   */
  #poll(nowMs: number): void {
    const refreshMs = this.#host.config.localReachabilityRefreshMs;
    const isDue = refreshMs > 0 && nowMs >= this.#nextAnnounceMs;
    if (isDue) this.#nextAnnounceMs = nowMs + refreshMs;
    for (const [listenerId, { responder }] of this.#listeners)
      try {
        responder.respond();
        if (isDue) responder.announce();
      } catch {
        this.#closeListener(listenerId);
        this.#isDirty = true;
        this.#host.requestApply(REOPEN_MS);
      }
  }
}

/** Returns true if an IP pool's IPIP or VXLAN mode means no encapsulation. */
function isDisabled(mode: string): boolean {
  return mode === "" || mode.toLowerCase() === "never";
}
