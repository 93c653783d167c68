import { cidrOf, formatCidr, maskCidr, parseCidr } from "@bulrush/ip";
import {
  derivedVtepMac,
  hasEarlyAddresses,
  hasUnconfirmedAddresses,
  type HostEndpoint,
  nodeAddresses,
  type NodeResource,
  UNCONFIRMED_ADDRESSES_ANNOTATION,
  type Update,
  type Value,
  type ValueOf,
  type WorkloadEndpoint,
} from "@bulrush/model";

/** The purposes and sources of claims, with their names in messages. `precedence.ts` ranks them. */
export const USES = {
  /** In a pod's status. */
  pod: "Address",
  "terminating-pod": "Address",
  /** In an annotation that the CNI plugin writes, but a tenant may have written. */
  "pod-annotation": "Annotated address",
  /** In the annotation that the agent of the pod's node writes. */
  early: "Early address",
  /** Written by an administrator, or derived from a name. It is never removed. */
  declared: "Address",
  /** A Node's primary address in an IP family, according to its status. */
  node: "Address",
  "node-secondary": "Address",
  "node-annotation": "Annotated address",
  tunnel: "Tunnel address",
  /** Derived from a pod CIDR, by the conventions of the standard CNI plugins. */
  gateway: "Gateway address",
  mac: "VXLAN MAC address",
  "wireguard-key": "WireGuard public key",
  block: "Block",
  "pod-cidr": "Pod CIDR",
} as const;
export type AddressUse = keyof typeof USES;

export function isRange(use: AddressUse): boolean {
  return use === "block" || use === "pod-cidr";
}

/**
 * Decides whether a claim stays in its object. `claim` is a canonical CIDR (a /32 or /128 for an address), a MAC address
 * in lower case, or a WireGuard public key.
 */
export type ClaimFilter = (use: AddressUse, claim: string) => boolean;

const HOST_CONFIG_USES: ReadonlyMap<string, AddressUse> = new Map([
  ["IpInIpTunnelAddr", "tunnel"],
  ["IPv4VXLANTunnelAddr", "tunnel"],
  ["IPv6VXLANTunnelAddr", "tunnel"],
  ["VXLANTunnelMACAddr", "mac"],
  ["VXLANTunnelMACAddrV6", "mac"],
]);

/**
 * Passes every claim of a key-value pair to `filter`, and returns the value without the claims that it rejects. This is
 * the only list of the fields that hold claims. Malformed entries claim nothing.
 */
export function filterClaims({ isTerminating = false, key, value }: Update, filter: ClaimFilter): Value | undefined {
  if (value === undefined) return undefined;
  const keeps = (use: AddressUse, text: unknown): boolean => {
    const claim = typeof text === "string" && text !== "" ? canonicalClaim(use, text) : undefined;
    return claim === undefined || filter(use, claim);
  };
  switch (key.type) {
    case "WorkloadEndpoint": {
      const endpoint = value as WorkloadEndpoint;
      return filterWorkload(endpoint, key.orchestrator === "k8s" ? podUse(endpoint, isTerminating) : "declared", keeps);
    }
    case "HostEndpoint": {
      const { expected_ipv4_addrs: ipv4, expected_ipv6_addrs: ipv6 } = value as HostEndpoint;
      for (const address of [...ipv4, ...ipv6]) keeps("declared", address);
      return value;
    }
    case "HostConfig": {
      const use = HOST_CONFIG_USES.get(key.name);
      return use === undefined || keeps(use, value) ? value : undefined;
    }
    case "Wireguard":
      return filterFields(value as ValueOf["Wireguard"], keeps, {
        interfaceIPv4Addr: "tunnel",
        interfaceIPv6Addr: "tunnel",
        publicKey: "wireguard-key",
        publicKeyV6: "wireguard-key",
      });
    case "Block":
      return keeps("block", key.cidr) ? value : undefined;
    case "Resource":
      if (key.kind !== "Node") return value;
      for (const family of [4, 6] as const) filter("declared", derivedVtepMac(key.name, family));
      return filterNode(value as NodeResource, keeps);
    default:
      return value;
  }
}

type Keeps = (use: AddressUse, text: unknown) => boolean;

function canonicalClaim(use: AddressUse, text: string): string | undefined {
  if (use === "mac") return text.toLowerCase();
  if (use === "wireguard-key") return text;
  const cidr = parseCidr(text);
  if (cidr === undefined) return undefined;
  // An IPv4 address has only one spelling.
  if (cidr.family === 4 && text.endsWith("/32")) return text;
  const canonical = formatCidr(isRange(use) ? maskCidr(cidr) : cidrOf(cidr));
  // Sharing the object's string saves a copy for every pod in the cluster.
  return canonical === text ? text : canonical;
}

function podUse(endpoint: WorkloadEndpoint, isTerminating: boolean): AddressUse {
  if (hasUnconfirmedAddresses(endpoint)) return hasEarlyAddresses(endpoint) ? "early" : "pod-annotation";
  return isTerminating ? "terminating-pod" : "pod";
}

/** A pod keeps all its addresses or none. With only some, it could send traffic that Deny rules do not match. */
function filterWorkload(endpoint: WorkloadEndpoint, use: AddressUse, keeps: Keeps): WorkloadEndpoint {
  const { ipv4_nets, ipv6_nets } = endpoint;
  const rejected = ipv4_nets.concat(ipv6_nets).filter((net) => !keeps(use, net));
  if (rejected.length === 0) return endpoint;
  const annotations = new Map([[UNCONFIRMED_ADDRESSES_ANNOTATION, "true"], ...(endpoint.annotations ?? [])]);
  return { ...endpoint, annotations, ipv4_nets: [], ipv6_nets: [] };
}

function filterNode(node: NodeResource, keeps: Keeps): NodeResource {
  const addresses = node.spec?.addresses ?? [];
  const netsOf = (texts: readonly (string | undefined)[]): Set<string | undefined> =>
    new Set(texts.map((text) => canonicalClaim("node", text ?? "")));
  const reported = addresses.filter(({ type }) => type !== "CalicoNodeIP");
  // A Calico Node that lists no addresses has only its BGP addresses.
  const { ipv4, ipv6 } = nodeAddresses(addresses.length === 0 ? node : { ...node, spec: { addresses: reported } });
  const primary = netsOf([ipv4, ipv6]);
  const annotated = netsOf([node.spec?.bgp?.ipv4Address, node.spec?.bgp?.ipv6Address]);
  const keepsOwn: Keeps = (use, text) => {
    if (use !== "node") return keeps(use, text);
    const net = canonicalClaim(use, String(text));
    return keeps(primary.has(net) ? use : annotated.has(net) ? "node-annotation" : "node-secondary", text);
  };

  const { bgp: allBgp, wireguard, ...rest } = node.spec ?? {};
  const bgp = filterFields(allBgp ?? {}, keepsOwn, {
    ipv4Address: "node",
    ipv6Address: "node",
    ipv4IPIPTunnelAddr: "tunnel",
  });
  const spec = {
    ...filterFields(rest, keeps, {
      ipv4VXLANTunnelAddr: "tunnel",
      ipv6VXLANTunnelAddr: "tunnel",
      vxlanTunnelMACAddr: "mac",
      vxlanTunnelMACAddrV6: "mac",
    }),
    addresses: addresses.filter(({ address }) => keepsOwn("node", address)),
    // Agents take an empty BGP spec for a pending deletion of the Node.
    ...(Object.keys(bgp).length > 0 && { bgp }),
    ...(wireguard && {
      wireguard: filterFields(wireguard, keeps, { interfaceIPv4Address: "tunnel", interfaceIPv6Address: "tunnel" }),
    }),
  };
  const status = filterFields(node.status ?? {}, keeps, {
    podCIDRs: "pod-cidr",
    podNetworkAddresses: "gateway",
    wireguardPublicKey: "wireguard-key",
    wireguardPublicKeyV6: "wireguard-key",
  });
  return { ...node, spec, status };
}

/** Filters the fields that `uses` lists. Each holds one claim or a list of claims. */
function filterFields<T extends object>(object: T, keeps: Keeps, uses: { readonly [K in keyof T]?: AddressUse }): T {
  const entries = Object.entries(object).flatMap(([field, value]): [string, unknown][] => {
    const use = Object.hasOwn(uses, field) ? uses[field as keyof T] : undefined;
    if (use !== undefined && Array.isArray(value)) return [[field, value.filter((text) => keeps(use, text))]];
    return use === undefined || keeps(use, value) ? [[field, value]] : [];
  });
  return Object.fromEntries(entries) as T;
}
