import type { Family } from "@bulrush/ip";
import { type NodeResource, type NodeSpec, isObject } from "@bulrush/model";

/** The tunnel devices that need an address, in reconciliation order. */
export const TUNNEL_KINDS = ["wireguard", "wireguardV6", "ipip", "vxlan", "vxlanV6"] as const;
export type TunnelKind = (typeof TUNNEL_KINDS)[number];

interface TunnelDescriptor {
  readonly family: Family;
  /** The IPPool field that enables the device. Undefined for WireGuard, which can use any pool. */
  readonly mode: "ipipMode" | "vxlanMode" | undefined;
  readonly handle: string;
  /** Returns the tunnel device's address from a Node spec. */
  read(spec: NodeSpec): string | undefined;
  write(spec: NodeSpec, address: string | undefined): NodeSpec;
}

const DESCRIPTORS: Readonly<Record<TunnelKind, TunnelDescriptor>> = {
  wireguard: {
    family: 4,
    mode: undefined,
    handle: "wireguard",
    read: ({ wireguard }) => wireguard?.interfaceIPv4Address,
    write: (spec, address) => withNestedField(spec, "wireguard", "interfaceIPv4Address", address),
  },
  wireguardV6: {
    family: 6,
    mode: undefined,
    handle: "wireguard-v6",
    read: ({ wireguard }) => wireguard?.interfaceIPv6Address,
    write: (spec, address) => withNestedField(spec, "wireguard", "interfaceIPv6Address", address),
  },
  ipip: {
    family: 4,
    mode: "ipipMode",
    handle: "ipip",
    read: ({ bgp }) => bgp?.ipv4IPIPTunnelAddr,
    write: (spec, address) => withNestedField(spec, "bgp", "ipv4IPIPTunnelAddr", address),
  },
  vxlan: {
    family: 4,
    mode: "vxlanMode",
    handle: "vxlan",
    read: ({ ipv4VXLANTunnelAddr }) => ipv4VXLANTunnelAddr,
    write: (spec, address) => withField(spec, "ipv4VXLANTunnelAddr", address) as NodeSpec,
  },
  vxlanV6: {
    family: 6,
    mode: "vxlanMode",
    handle: "vxlan-v6",
    read: ({ ipv6VXLANTunnelAddr }) => ipv6VXLANTunnelAddr,
    write: (spec, address) => withField(spec, "ipv6VXLANTunnelAddr", address) as NodeSpec,
  },
};

export function tunnelDescriptor(kind: TunnelKind): Pick<TunnelDescriptor, "family" | "mode"> {
  return DESCRIPTORS[kind];
}

/** Returns the IPAM handle ID for a device's address. */
export function tunnelHandle(kind: TunnelKind, node: string): string {
  return `${DESCRIPTORS[kind].handle}-tunnel-addr-${node}`;
}

/** Returns the IPAM attributes that identify the node and device type of a tunnel address. */
export function tunnelAttributes(kind: TunnelKind, node: string): Readonly<Record<string, string>> {
  return { node, type: `${kind}TunnelAddress` };
}

/** Returns a device's address from the Node resource, or "" if unset. */
export function tunnelAddressOf(kind: TunnelKind, node: NodeResource): string {
  return (isObject(node.spec) ? DESCRIPTORS[kind].read(node.spec) : undefined) ?? "";
}

/**
 * Returns a copy of the Node with the tunnel address of the given kind set to `address`. An empty `address` removes the
 * field, and also its spec section if that becomes empty.
 */
export function withTunnelAddress(kind: TunnelKind, node: NodeResource, address: string): NodeResource {
  const spec: NodeSpec = isObject(node.spec) ? node.spec : {};
  return { ...node, spec: DESCRIPTORS[kind].write(spec, address === "" ? undefined : address) };
}

function withNestedField(
  spec: NodeSpec,
  section: "bgp" | "wireguard",
  field: string,
  address: string | undefined,
): NodeSpec {
  const updated = withField(spec[section] ?? {}, field, address);
  return withField(spec, section, Object.keys(updated).length > 0 ? updated : undefined) as NodeSpec;
}

function withField(object: object, field: string, value: unknown): object {
  const { [field]: _, ...rest } = object as Record<string, unknown>;
  return value === undefined ? rest : { ...rest, [field]: value };
}
