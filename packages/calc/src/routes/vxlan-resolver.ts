import { getOrInsert } from "@bulrush/base";
import { derivedVtepMac, nodeAddresses, type NodeResource } from "@bulrush/model";
import type { VXLANTunnelEndpointUpdate } from "@bulrush/proto";
import type { EventSequencer } from "../sequencer/event-sequencer.ts";
import type { Forwarder } from "../sequencer/forwarder.ts";

/** The per-host settings that define a node's VXLAN tunnel endpoint. */
const SETTINGS = ["IPv4VXLANTunnelAddr", "IPv6VXLANTunnelAddr", "VXLANTunnelMACAddr", "VXLANTunnelMACAddrV6"] as const;
type Setting = (typeof SETTINGS)[number];

interface Node {
  ipv4: string;
  ipv6: string;
  readonly settings: Partial<Record<Setting, string | undefined>>;
}

/**
 * Computes the VXLAN tunnel endpoint (VTEP) of every node, including the local node. A VTEP includes each IP family for
 * which both the node address and the tunnel address are known.
 *
 * Invariant: `#sent` contains the VTEPs last queued in the sequencer.
 */
export class VxlanResolver {
  readonly #sent: Forwarder<"VXLANTunnelEndpoint">;
  readonly #nodes = new Map<string, Node>();
  readonly #dirty = new Set<string>();

  constructor(sequencer: EventSequencer) {
    this.#sent = sequencer.vteps;
  }

  setNode(name: string, resource: NodeResource | undefined): void {
    const addresses = resource && nodeAddresses(resource);
    const node = this.#node(name);
    node.ipv4 = addresses?.ipv4 ?? "";
    node.ipv6 = addresses?.ipv6 ?? "";
    this.#dirty.add(name);
  }

  /** Records a per-host VXLAN setting. Ignores all other settings. */
  setHostConfig(hostname: string, name: string, value: string | undefined): void {
    const setting = SETTINGS.find((candidate) => candidate === name);
    if (setting === undefined) return;
    const { settings } = this.#node(hostname);
    settings[setting] = value || undefined;
    this.#dirty.add(hostname);
  }

  flush(): void {
    for (const name of this.#dirty) {
      const node = this.#nodes.get(name);
      const vtep = node && endpointOf(name, node);
      if (node !== undefined && node.ipv4 === "" && node.ipv6 === "" && !Object.values(node.settings).some(Boolean))
        this.#nodes.delete(name);
      this.#sent.set(name, vtep, { msg: "VXLANTunnelEndpointRemove", node: name });
    }
    this.#dirty.clear();
  }

  #node(name: string): Node {
    return getOrInsert(this.#nodes, name, () => ({ ipv4: "", ipv6: "", settings: {} }));
  }
}

/** Returns a node's VTEP, or `undefined` if neither IP family has both a node address and a tunnel address. */
function endpointOf(name: string, { ipv4, ipv6, settings }: Node): VXLANTunnelEndpointUpdate | undefined {
  const tunnel4 = settings.IPv4VXLANTunnelAddr;
  const tunnel6 = settings.IPv6VXLANTunnelAddr;
  const has4 = ipv4 !== "" && tunnel4 !== undefined;
  const has6 = ipv6 !== "" && tunnel6 !== undefined;
  if (!has4 && !has6) return undefined;
  return {
    msg: "VXLANTunnelEndpointUpdate",
    node: name,
    mac: has4 ? (settings.VXLANTunnelMACAddr ?? derivedVtepMac(name, 4)) : "",
    ipv4_addr: has4 ? tunnel4 : "",
    parent_device_ip: has4 ? ipv4 : "",
    mac_v6: has6 ? (settings.VXLANTunnelMACAddrV6 ?? derivedVtepMac(name, 6)) : "",
    ipv6_addr: has6 ? tunnel6 : "",
    parent_device_ipv6: has6 ? ipv6 : "",
  };
}
