import { getOrInsert, joinHostPort, setOrDelete } from "@bulrush/base";
import { canonicalCidr, type Family } from "@bulrush/ip";
import type { RouteType, RouteUpdate, ToDataplane } from "@bulrush/proto";

/** The all-zero key, which means that a node or device has no key. */
export const NO_KEY = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";

const POD_ROUTE_TYPES: ReadonlySet<RouteType> = new Set([
  "LOCAL_WORKLOAD",
  "REMOTE_WORKLOAD",
  "LOCAL_TUNNEL",
  "REMOTE_TUNNEL",
]);

/** A remote node that is configured as a WireGuard peer. */
export interface WireguardHost {
  readonly publicKey: string;
  /** The peer's UDP address and port, such as "192.0.2.1:51820". */
  readonly endpoint: string;
  /** The peer's allowed IPs, as canonical CIDRs. */
  readonly networks: readonly string[];
}

/** The desired WireGuard peers and routing of one IP family. */
export interface WireguardPlan {
  readonly hosts: readonly WireguardHost[];
  /** True if the datastore has this node's current public key. Encryption requires this. */
  readonly isKeyPublished: boolean;
  /** The local and remote CIDRs that are routed without WireGuard. */
  readonly unencrypted: readonly string[];
}

export interface WireguardHostsOptions {
  readonly family: Family;
  readonly hostname: string;
  readonly port: number;
}

/**
 * Tracks the nodes' public keys, addresses and CIDRs in one IP family, from calculation graph updates.
 *
 * Traffic to a remote node's CIDRs is encrypted if that node has a known address and a public key, and this node's key
 * is published. Address ownership has already removed the keys that several nodes claim.
 */
export class WireguardHosts {
  readonly #options: WireguardHostsOptions;
  readonly #keys = new Map<string, string>();
  readonly #addresses = new Map<string, string>();
  readonly #routes = new Map<string, string>();
  #ownAddress = "";
  #isStale = true;

  constructor(options: WireguardHostsOptions) {
    this.#options = options;
  }

  /** This node's public key according to the datastore, or "" if there is none. */
  get publishedKey(): string {
    return this.#keys.get(this.#options.hostname) ?? "";
  }

  /** This node's WireGuard tunnel address, or "" if there is none. */
  get ownAddress(): string {
    return this.#ownAddress;
  }

  /** Returns whether any key, address or route has changed since the previous call. */
  takeStale(): boolean {
    const isStale = this.#isStale;
    this.#isStale = false;
    return isStale;
  }

  onUpdate(message: ToDataplane): void {
    const { family } = this.#options;
    switch (message.msg) {
      case "WireguardEndpointUpdate":
        if (family === 4) this.#setKey(message.hostname, message.public_key, message.interface_ipv4_addr);
        return;
      case "WireguardEndpointV6Update":
        if (family === 6) this.#setKey(message.hostname, message.public_key_v6, message.interface_ipv6_addr);
        return;
      case "WireguardEndpointRemove":
        if (family === 4) this.#setKey(message.hostname, "", "");
        return;
      case "WireguardEndpointV6Remove":
        if (family === 6) this.#setKey(message.hostname, "", "");
        return;
      case "HostMetadataUpdate":
        this.#set(this.#addresses, message.hostname, family === 4 ? message.ipv4_addr : message.ipv6_addr);
        return;
      case "HostMetadataRemove":
        this.#set(this.#addresses, message.hostname, "");
        return;
      case "RouteUpdate":
        this.#setRoute(message);
        return;
      case "RouteRemove":
        this.#set(this.#routes, message.dst, "");
        return;
      default:
    }
  }

  /** Computes the desired peers and routing. `ownKey` is the local device's public key, or "" if it has none. */
  plan(ownKey: string): WireguardPlan {
    const { hostname } = this.#options;
    const isKeyPublished = ownKey !== "" && this.publishedKey === ownKey;
    const networks = new Map<string, string[]>();
    for (const [network, host] of this.#routes) getOrInsert(networks, host, () => []).push(network);
    // Configure peers even before this node sees its own public key in the datastore. A peer may see the key earlier
    // and start sending encrypted traffic.
    const hosts: WireguardHost[] = [];
    for (const [host, publicKey] of this.#keys) {
      const endpoint = this.#endpoint(host);
      if (host === hostname || publicKey === ownKey || endpoint === undefined) continue;
      hosts.push({ publicKey, endpoint, networks: (networks.get(host) ?? []).sort() });
      if (isKeyPublished) networks.delete(host);
    }
    return { hosts, isKeyPublished, unencrypted: [...networks.values()].flat().sort() };
  }

  #endpoint(host: string): string | undefined {
    const address = this.#addresses.get(host)?.replace(/\/.*$/, "");
    return address === undefined ? undefined : joinHostPort(address, this.#options.port);
  }

  #setKey(host: string, key: string, address: string): void {
    this.#set(this.#keys, host, key === NO_KEY ? "" : key);
    if (host !== this.#options.hostname || address === this.#ownAddress) return;
    this.#ownAddress = address;
    this.#isStale = true;
  }

  #setRoute({ dst, dst_node_name: host, types }: RouteUpdate): void {
    const network = canonicalCidr(dst);
    if (network === undefined || network.includes(":") !== (this.#options.family === 6)) return;
    this.#set(this.#routes, dst, types.some((type) => POD_ROUTE_TYPES.has(type)) ? host : "");
  }

  #set(map: Map<string, string>, name: string, value: string): void {
    if ((map.get(name) ?? "") === value) return;
    setOrDelete(map, name, value || undefined);
    this.#isStale = true;
  }
}
