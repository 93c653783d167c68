/** Rewrites the messages whose addresses become routes, interface addresses, NAT rules, drop rules or ARP replies. */
import type { RouteUpdate, ToDataplane, WorkloadEndpointUpdate } from "@bulrush/proto";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import { type Protected, type ProtectedAddresses, type Refuses, without } from "./protected-addresses.ts";

/** Each part of a Service CIDR is one rule in the forward chain. A CIDR with more parts gets no loop prevention. */
const MAX_SERVICE_PARTS = 256;

const isNode: Refuses = ({ nodes }) => nodes.length > 0;
const isUntranslated: Refuses = ({ uses }) => uses.some(({ mayBeService }) => !mayBeService);
const isNotPodOf =
  (node: string): Refuses =>
  (entry) =>
    isNode(entry) || entry.uses.some((use) => !use.acceptsPodRoutes && use.node !== node);

/** The outcome of restricting one message. Without refusals, the message applies as it is. */
export class Restriction {
  /** The protected addresses that were left out, by a description of the object that covers them. */
  readonly refusals: Map<string, readonly Protected[]> = new Map();
  readonly #addresses: ProtectedAddresses;
  readonly #config: DataplaneConfig;

  constructor(addresses: ProtectedAddresses, config: DataplaneConfig) {
    this.#addresses = addresses;
    this.#config = config;
  }

  /** Returns the message without the protected addresses that it must not have. */
  message(message: ToDataplane): ToDataplane {
    switch (message.msg) {
      case "VXLANTunnelEndpointUpdate": {
        const isRefused = (address: string): boolean => this.#isTunnelRefused(message.node, address);
        return {
          ...message,
          ...(isRefused(message.ipv4_addr) && { mac: "", ipv4_addr: "", parent_device_ip: "" }),
          ...(isRefused(message.ipv6_addr) && { mac_v6: "", ipv6_addr: "", parent_device_ipv6: "" }),
        };
      }
      case "WireguardEndpointUpdate":
        return this.#isTunnelRefused(message.hostname, message.interface_ipv4_addr)
          ? { ...message, interface_ipv4_addr: "" }
          : message;
      case "WireguardEndpointV6Update":
        return this.#isTunnelRefused(message.hostname, message.interface_ipv6_addr)
          ? { ...message, interface_ipv6_addr: "" }
          : message;
      case "IPAMPoolUpdate": {
        // The pool keeps its CIDR, because a pool over the nodes' subnet is the usual way to exempt that subnet from NAT.
        const { cidr, masquerade } = message.pool;
        if (!masquerade) return message;
        const parts = this.#parts(`Outgoing NAT of IP pool ${cidr}`, cidr, isNode);
        return { ...message, pool: { ...message.pool, masquerade_cidrs: parts } };
      }
      case "GlobalBGPConfigUpdate":
        return {
          ...message,
          service_cluster_cidrs: this.#serviceCidrs(message.service_cluster_cidrs),
          service_external_cidrs: this.#serviceCidrs(message.service_external_cidrs),
          service_loadbalancer_cidrs: this.#serviceCidrs(message.service_loadbalancer_cidrs),
        };
      case "WorkloadEndpointUpdate":
        return this.#workload(message);
      default:
        return message;
    }
  }

  /** Returns the routes that replace `route`: one for each part of its destination that it may have. */
  routes(route: RouteUpdate): RouteUpdate[] {
    const { dst, dst_node_name: node } = route;
    const is = (kind: "HOST" | "TUNNEL" | "WORKLOAD"): boolean => route.types.some((type) => type.endsWith(kind));
    if (is("TUNNEL")) this.#isTunnelRefused(node, dst.replace(/\/.*/, ""));
    else if (is("WORKLOAD")) {
      const parts = this.#parts(`The pod route ${dst} of node ${node}`, dst, isNotPodOf(node));
      if (!is("HOST") && parts.length > 0) return parts.map((part) => ({ ...route, dst: part }));
    }
    return is("HOST") ? this.#hostRoutes(route) : [];
  }

  /** Host routes matter only to finding the interface of this node's address. */
  #hostRoutes(route: RouteUpdate): RouteUpdate[] {
    const { FelixHostname } = this.#config;
    if (this.#addresses.within(route.dst)[0]?.nodes.includes(FelixHostname) !== true) return [];
    const tunnels = { ipip: false, vxlan: false, wireguard: false };
    const host = { dst_node_name: FelixHostname, dst_node_ip: route.dst.replace(/\/.*/, ""), local_workload: false };
    return [{ ...route, ...host, types: ["LOCAL_HOST"], tunnel_type: tunnels }];
  }

  /** The endpoint keeps its addresses, because policy recognizes the traffic of some pods by them. */
  #workload(message: WorkloadEndpointUpdate): WorkloadEndpointUpdate {
    const { endpoint, id } = message;
    const unrouted = [...endpoint.ipv4_nets, ...endpoint.ipv6_nets].filter((net) =>
      this.#isRefused(`An address of ${id.workload}`, net, isNotPodOf(this.#config.FelixHostname)),
    );
    return { ...message, endpoint: { ...endpoint, unrouted_nets: unrouted } };
  }

  #serviceCidrs(cidrs: readonly string[]): string[] {
    const refuses: Refuses = (entry) => isNode(entry) || isUntranslated(entry);
    return cidrs.flatMap((cidr) => {
      const parts = this.#parts(`Loop prevention for the Service CIDR ${cidr}`, cidr, refuses);
      return parts.length > MAX_SERVICE_PARTS ? [] : parts;
    });
  }

  #isTunnelRefused(node: string, address: string): boolean {
    return this.#isRefused(`A tunnel address of node ${node}`, address);
  }

  #isRefused(object: string, net: string, refuses: Refuses = () => true): boolean {
    return this.#refuse(object, net, refuses).length > 0;
  }

  #parts(object: string, net: string, refuses: Refuses): string[] {
    return without(net, this.#refuse(object, net, refuses));
  }

  #refuse(object: string, net: string, refuses: Refuses): readonly Protected[] {
    const refused = this.#addresses.within(net).filter(refuses);
    if (refused.length > 0) this.refusals.set(object, [...(this.refusals.get(object) ?? []), ...refused]);
    return refused;
  }
}
