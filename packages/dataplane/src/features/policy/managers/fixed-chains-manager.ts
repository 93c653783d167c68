import { isDeepStrictEqual } from "node:util";
import { areWithin, type Family, formatAddress, parseCidr } from "@bulrush/ip";
import type { IPAMPoolUpdate, ToDataplane } from "@bulrush/proto";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import type { Host } from "../../../core/reconciler.ts";
import { addressesOf } from "../../../core/workload-endpoints.ts";
import { IPIP_DEVICE, VXLAN_DEVICE } from "../../../kernel/interface-names.ts";
import type { Interfaces } from "../../../kernel/interfaces.ts";
import type { DesiredTables } from "../../../kernel/nftables/tables.ts";
import type { TunnelDevice } from "../../../kernel/tunnel-devices.ts";
import { DSCP_SET } from "../render/dscp-chain.ts";
import { fixedChains } from "../render/fixed-chains.ts";
import { POOL_SETS } from "../render/nat-chains.ts";
import { addressKey } from "../render/statements.ts";
import { EMPTY_TOPOLOGY, type Topology } from "../render/topology.ts";
import { SOURCE_CHECKS, tunnelGuard } from "../render/tunnel-guard.ts";
import { HOST_SETS, isOwnIpipAddress } from "../render/tunnel-rules.ts";
import type { IpSetsManager } from "./ip-sets-manager.ts";
import type { Manager } from "./manager.ts";
import { withoutOverlaps } from "../render/without-overlaps.ts";

type Pool = IPAMPoolUpdate["pool"];

/** The canonical addresses and the pod CIDRs of a Node. */
interface NodeNetwork {
  /** The main address of each IP family. */
  readonly main: readonly string[];
  readonly all: readonly string[];
  readonly podCidrs: readonly string[];
  readonly isCrossSubnet: boolean;
}

/** Dependencies of `FixedChainsManager`. */
export interface FixedChainsInputs extends Pick<Host, "config" | "endpoints" | "interfaces"> {
  readonly tables: DesiredTables;
  readonly ipSets: IpSetsManager;
  /** Returns the parts of the topology that other managers know. They complete their deferred work first. */
  readonly readTopology: () => Partial<Topology>;
}

/** IDs of the IP sets that the top-level chains reference. */
const OWN_SETS: ReadonlySet<string> = new Set([...Object.values(POOL_SETS), ...Object.values(HOST_SETS), DSCP_SET]);

const LOAD_BALANCER = "LoadBalancer";

/**
 * Maintains the top-level chains that all packets traverse, and the IP pool and host sets that they reference. The
 * chains are rendered again whenever the {@link Topology} changes.
 *
 * Invariant: `#baseChainNames` lists the registered base chains of each IP family.
 */
export class FixedChainsManager implements Manager {
  readonly #config: DataplaneConfig;
  readonly #endpoints: Host["endpoints"];
  readonly #interfaces: Interfaces;
  readonly #tables: DesiredTables;
  readonly #ipSets: IpSetsManager;
  readonly #readTopology: () => Partial<Topology>;
  readonly #pools = new Map<string, Pool>();
  /** Addresses of remote hosts that have a VXLAN tunnel endpoint, by node name. */
  readonly #tunnelHosts = new Map<string, readonly string[]>();
  readonly #hosts = new Map<string, NodeNetwork>();
  /** This host's IPIP tunnel addresses, as CIDRs. */
  readonly #ipipAddresses = new Set<string>();
  readonly #baseChainNames = new Map<Family, ReadonlySet<string>>();
  #devices: readonly TunnelDevice[] = [];
  /** The main addresses of this host's Node that were on an interface when the chains were rendered, with its name. */
  #assigned: readonly { readonly ip: string; readonly name: string }[] = [];
  /** The names of the sets of the tunnel guard. */
  #tunnelSets: string[] = [];
  #hasUnknownPods = false;
  #topology: Topology = EMPTY_TOPOLOGY;
  #stale = true;
  #poolsStale = true;
  #hostsStale = true;
  #devicesStale = false;

  constructor({ config, endpoints, interfaces, ipSets, readTopology, tables }: FixedChainsInputs) {
    this.#config = config;
    this.#endpoints = endpoints;
    this.#interfaces = interfaces;
    this.#tables = tables;
    this.#ipSets = ipSets;
    this.#readTopology = readTopology;
    ipSets.onShapeChange.add((id) => {
      if (OWN_SETS.has(id)) this.#stale = true;
    });
  }

  onUpdate(message: ToDataplane): void {
    switch (message.msg) {
      case "GlobalBGPConfigUpdate":
        this.#setTopology({
          bgpPort: message.listen_port,
          serviceCidrs: [
            ...message.service_cluster_cidrs,
            ...message.service_external_cidrs,
            ...message.service_loadbalancer_cidrs,
          ],
        });
        return;
      case "Encapsulation":
        this.#setTopology({
          ipip: message.ipip_enabled,
          vxlan: { 4: message.vxlan_enabled, 6: message.vxlan_enabled_v6 },
        });
        return;
      case "VXLANTunnelEndpointUpdate":
        if (message.node === this.#config.FelixHostname)
          this.#setTopology({ tunnelAddress: { 4: message.ipv4_addr !== "", 6: message.ipv6_addr !== "" } });
        else
          this.#tunnelHosts.set(
            message.node,
            [message.parent_device_ip, message.parent_device_ipv6].flatMap(addressIn).slice(),
          );
        this.#hostsStale = true;
        return;
      case "VXLANTunnelEndpointRemove":
        if (message.node === this.#config.FelixHostname) this.#setTopology({ tunnelAddress: { 4: false, 6: false } });
        this.#tunnelHosts.delete(message.node);
        this.#hostsStale = true;
        return;
      case "RouteUpdate":
        this.#trackIpipAddress(message.dst, isOwnIpipAddress(message));
        return;
      case "RouteRemove":
        this.#trackIpipAddress(message.dst, false);
        return;
      case "HostMetadataUpdate": {
        // `slice` and `concat` return arrays without spare capacity, which would be retained for every node.
        const main = [message.ipv4_addr, message.ipv6_addr].flatMap(addressIn).slice();
        const node = {
          main,
          all: main.concat(message.other_addrs ?? []),
          podCidrs: message.pod_cidrs ?? [],
          isCrossSubnet: message.cross_subnet === true,
        };
        this.#hostsStale ||= !isDeepStrictEqual(node, this.#hosts.get(message.hostname));
        this.#hosts.set(message.hostname, node);
        return;
      }
      case "HostMetadataRemove":
        this.#hostsStale = this.#hosts.delete(message.hostname) || this.#hostsStale;
        return;
      case "IPAMPoolUpdate":
        this.#pools.set(message.id, message.pool);
        this.#poolsStale = true;
        return;
      case "IPAMPoolRemove":
        this.#poolsStale = this.#pools.delete(message.id) || this.#poolsStale;
        return;
      default:
    }
  }

  /** The features in use, as of the last `completeDeferredWork()`. */
  get topology(): Topology {
    return this.#topology;
  }

  /** The tunnel devices that exist on the host. */
  get tunnelDevices(): readonly TunnelDevice[] {
    return this.#devices;
  }

  /** Replaces the host's tunnel devices, which the rules restrict to their peers. */
  setTunnelDevices(devices: readonly TunnelDevice[]): void {
    this.#devicesStale ||= !isDeepStrictEqual(devices, this.#devices);
    this.#devices = devices;
  }

  completeDeferredWork(): void {
    const topology = { ...this.#topology, ...this.#readTopology() };
    if (!isDeepStrictEqual(topology, this.#topology)) this.#setTopology(topology);
    const isGuardStale = this.#stale || this.#poolsStale || this.#hostsStale || this.#devicesStale;
    if (this.#poolsStale) this.#updatePools();
    if (this.#hostsStale) this.#updateHosts();
    this.#updateTunnelGuard(isGuardStale);
    if (!this.#stale) return;
    this.#stale = false;
    for (const [family, table] of this.#tables) {
      const { base, others } = fixedChains(this.#config, this.#topology, family, this.#ipSets.lookup(family));
      for (const chain of base) table.registerBaseChain(chain);
      for (const chain of others) table.registerChain(chain.name, () => chain);
      const names = new Set(base.map(({ name }) => name));
      for (const name of this.#baseChainNames.get(family) ?? []) if (!names.has(name)) table.unregisterBaseChain(name);
      this.#baseChainNames.set(family, names);
    }
  }

  #updateTunnelGuard(isStale: boolean): void {
    const own = this.#hosts.get(this.#config.FelixHostname);
    const assigned = (own?.main ?? []).flatMap((ip) =>
      [...this.#interfaces.all()].flatMap(({ addresses, name }) => (addresses.has(ip) ? { ip, name } : [])),
    );
    // Outside hosts could send as such pods through a device without peers.
    const hasUnknownPods = this.#devices.some(({ peers }) => peers.length === 0) && !this.#rangesCoverPods(own);
    if (!isStale && hasUnknownPods === this.#hasUnknownPods && isDeepStrictEqual(assigned, this.#assigned)) return;
    this.#hasUnknownPods = hasUnknownPods;
    this.#assigned = assigned;
    this.#devicesStale = false;
    const hosts = [...this.#hosts.values()];
    const pools = [...this.#pools.values()];
    // Outgoing NAT skips destinations in a pool, so a pool that covers the nodes exempts the traffic to them.
    const skipsNodes =
      this.#config.NATOutgoingExclusions === "IPPoolsAndHostIPs" ||
      assigned.some(({ ip }) => pools.some(({ cidr }) => areWithin([ip], [cidr])));
    const inputs = {
      devices: this.#withOwnDevices(),
      nodes: hosts.flatMap(({ all }) => all),
      own: own?.all,
      assigned: assigned.map(({ ip }) => ip),
      uplinks: [...new Set(assigned.map(({ name }) => name))],
      podCidrs: [...hosts.flatMap(({ podCidrs }) => podCidrs), ...pools.map(({ cidr }) => cidr)],
      directCidrs: [
        ...hosts.flatMap(({ isCrossSubnet, podCidrs }) => (isCrossSubnet ? podCidrs : [])),
        ...pools.flatMap(({ cidr, ipip_mode, vxlan_mode }) => ((vxlan_mode || ipip_mode) === "always" ? [] : cidr)),
      ],
      masqueradedCidrs: pools.flatMap(({ cidr, masquerade }) => (masquerade && !skipsNodes ? cidr : [])),
    };
    const previous = this.#tunnelSets;
    this.#tunnelSets = [];
    for (const [family, table] of this.#tables) {
      const { chains, sets } = tunnelGuard(inputs, this.#config, this.#topology, family);
      for (const name of previous) if (!sets.some((set) => set.name === name)) table.removeSet(name);
      for (const { elements, interval, name } of sets) table.replaceSet(name, addressKey(family), interval, elements);
      for (const { name } of Object.values(SOURCE_CHECKS))
        if (!chains.some((chain) => chain.name === name)) table.unregisterBaseChain(name);
      for (const chain of chains)
        if (chain.base === undefined) table.registerChain(chain.name, () => chain);
        else table.registerBaseChain(chain);
      for (const { name } of sets) this.#tunnelSets.push(name);
    }
  }

  /** Returns the tunnel devices, including those that the agent creates only after the rules are in place. */
  #withOwnDevices(): TunnelDevice[] {
    const { ipip, vxlan } = this.#topology;
    const peers = [...this.#tunnelHosts.values()].flat();
    const own: TunnelDevice[] = ([4, 6] as const)
      .filter((family) => vxlan[family])
      .map((family) => ({
        name: VXLAN_DEVICE[family],
        type: "VXLAN",
        protocol: 17,
        port: this.#config.VXLANPort,
        peers,
        isClosed: true,
        isOwn: true,
      }));
    if (ipip)
      own.push({ name: IPIP_DEVICE, type: "IPIP", protocol: 4, family: 4, peers: [], isClosed: true, isOwn: true });
    const others = this.#devices.filter((device) => !own.some(({ name }) => name === device.name));
    return [...own, ...others.map((device) => ({ ...device, isClosed: this.#hasUnknownPods }))];
  }

  /** Returns false if pods have addresses outside the pod CIDRs and IP pools, as on AWS. A host without a Node has none. */
  #rangesCoverPods(own: NodeNetwork | undefined): boolean {
    if (own === undefined) return true;
    const pools = [...this.#pools.values()].map(({ cidr }) => cidr);
    if (pools.length === 0 && this.#hosts.values().some(({ podCidrs }) => podCidrs.length === 0)) return false;
    const addresses = [...this.#endpoints.all()].flatMap(({ endpoint }) => addressesOf(endpoint));
    return areWithin(addresses, [...own.podCidrs, ...pools]);
  }

  /** Tracks this host's IPIP tunnel addresses. Runs for every route update, so the no-op case is one set lookup. */
  #trackIpipAddress(network: string, isOwn: boolean): void {
    if (isOwn === this.#ipipAddresses.has(network)) return;
    if (isOwn) this.#ipipAddresses.add(network);
    else this.#ipipAddresses.delete(network);
    this.#setTopology({ ipipAddress: this.#ipipAddresses.size > 0 });
  }

  #updatePools(): void {
    this.#poolsStale = false;
    // An IP pool that is used only for load balancers contains no workloads.
    const pools = [...this.#pools.values()].filter(
      ({ allowed_uses: uses }) => uses.length === 0 || uses.some((use) => use !== LOAD_BALANCER),
    );
    const masqueraded = pools
      .filter(({ masquerade }) => masquerade)
      .flatMap((pool) => pool.masquerade_cidrs ?? pool.cidr);
    this.#ipSets.replace(POOL_SETS.all, "NET", withoutOverlaps(pools.map(({ cidr }) => cidr)));
    this.#ipSets.replace(POOL_SETS.masquerade, "NET", withoutOverlaps(masqueraded));
    const hasMasquerade = (family: Family): boolean => masqueraded.some((cidr) => parseCidr(cidr)?.family === family);
    this.#setTopology({ masquerade: { 4: hasMasquerade(4), 6: hasMasquerade(6) } });
  }

  #updateHosts(): void {
    this.#hostsStale = false;
    const { ExternalNodesCIDRList } = this.#config;
    for (const [id, addresses] of [
      [HOST_SETS.vxlan, [...this.#tunnelHosts.values()].flat()],
      [HOST_SETS.all, [...this.#hosts.values()].flatMap(({ main }) => main)],
    ] as const)
      this.#ipSets.replace(id, "NET", withoutOverlaps([...addresses, ...ExternalNodesCIDRList]));
  }

  #setTopology(change: Partial<Topology>): void {
    this.#topology = { ...this.#topology, ...change };
    this.#stale = true;
  }
}

/** Returns the canonical address in an address or CIDR, or nothing if the text is empty or invalid. */
function addressIn(text: string): string[] {
  const cidr = parseCidr(text);
  return cidr === undefined ? [] : [formatAddress(cidr)];
}
