import type { Family } from "@bulrush/ip";
import { type NodeResource, type NodeSpec, isObject } from "@bulrush/model";

/** The tunnel devices that need an address, in reconciliation order. */
export const ADDRESSED_TUNNELS = ["wireguard", "wireguardV6", "ipip", "vxlan", "vxlanV6"] as const;
export type AddressedTunnel = (typeof ADDRESSED_TUNNELS)[number];

interface TunnelDescriptor {
  readonly family: Family;
  /** The IPPool field that enables the device. Undefined for WireGuard, which can use any pool. */
  readonly mode: "ipipMode" | "vxlanMode" | undefined;
  readonly handle: string;
  /** The Node's address is `spec[section][field]`, or `spec[field]` if there is no section. */
  readonly section?: "bgp" | "wireguard";
  readonly field: string;
}

export const DESCRIPTORS: Readonly<Record<AddressedTunnel, TunnelDescriptor>> = {
  wireguard: { family: 4, mode: undefined, handle: "wireguard", section: "wireguard", field: "interfaceIPv4Address" },
  wireguardV6: {
    family: 6,
    mode: undefined,
    handle: "wireguard-v6",
    section: "wireguard",
    field: "interfaceIPv6Address",
  },
  ipip: { family: 4, mode: "ipipMode", handle: "ipip", section: "bgp", field: "ipv4IPIPTunnelAddr" },
  vxlan: { family: 4, mode: "vxlanMode", handle: "vxlan", field: "ipv4VXLANTunnelAddr" },
  vxlanV6: { family: 6, mode: "vxlanMode", handle: "vxlan-v6", field: "ipv6VXLANTunnelAddr" },
};

/** Returns the IPAM handle ID for a device's address. */
export function tunnelHandle(kind: AddressedTunnel, node: string): string {
  return `${DESCRIPTORS[kind].handle}-tunnel-addr-${node}`;
}

/** Returns the IPAM attributes that identify the node and device type of a tunnel address. */
export function tunnelAttributes(kind: AddressedTunnel, node: string): Readonly<Record<string, string>> {
  return { node, type: `${kind}TunnelAddress` };
}

/** Returns a device's address from the Node resource, or "" if unset. */
export function tunnelAddressOf(kind: AddressedTunnel, node: NodeResource): string {
  const { section, field } = DESCRIPTORS[kind];
  const holder: unknown = section === undefined ? node.spec : node.spec?.[section];
  return isObject(holder) ? ((holder[field] as string | undefined) ?? "") : "";
}

/**
 * Returns a copy of the Node with the tunnel address of the given kind set to `address`. An empty `address` removes the
 * field, and also its spec section if that becomes empty.
 */
export function withTunnelAddress(kind: AddressedTunnel, node: NodeResource, address: string): NodeResource {
  const spec: NodeSpec = isObject(node.spec) ? node.spec : {};
  const { section, field } = DESCRIPTORS[kind];
  const holder = withField(section === undefined ? spec : (spec[section] ?? {}), field, address || undefined);
  if (section === undefined) return { ...node, spec: holder };
  return { ...node, spec: withField(spec, section, Object.keys(holder).length > 0 ? holder : undefined) };
}

function withField(object: object, field: string, value: unknown): object {
  const { [field]: _, ...rest } = object as Record<string, unknown>;
  return value === undefined ? rest : { ...rest, [field]: value };
}
