import {
  boolean,
  constraint,
  expect,
  expected,
  type Infer,
  intOrString,
  list,
  object,
  required,
  string,
} from "../schema/builders.ts";
import { address, addressOf, macAddress, net, netOf, nonEmpty, orEmpty, wireguardKey } from "../schema/formats.ts";
import { parseAsNumber } from "../v1/node-fields.ts";
import { isPresent } from "./json-object.ts";
import type { ResourceOf } from "./resource.ts";

const ipv4 = string(orEmpty(addressOf(4)));
const ipv6 = string(orEmpty(addressOf(6)));

const bgp = object(
  {
    asNumber: intOrString(expect("an AS number", (value) => value === "" || parseAsNumber(value) !== undefined)),
    /** The node's IPv4 address, with the prefix length of its subnet. */
    ipv4Address: string(orEmpty(netOf(4))),
    ipv6Address: string(orEmpty(netOf(6))),
    ipv4IPIPTunnelAddr: ipv4,
    routeReflectorClusterID: ipv4,
  },
  constraint({
    message: "Expected at least one field",
    violated: (fields) => Object.values(fields).every((value) => !isPresent(value) || value === ""),
  }),
);
export type NodeBgpSpec = Infer<typeof bgp>;

const nodeAddress = object({
  address: required(string(nonEmpty)),
  /** The address type: "CalicoNodeIP", or a Kubernetes type such as "InternalIP". */
  type: string(),
});
export type NodeAddressSpec = Infer<typeof nodeAddress>;

export const nodeSpec = object({
  bgp,
  interfaces: list(object({ name: expected(string()), addresses: list(string()) })),
  orchRefs: list(object({ nodeName: string(), orchestrator: expected(string()) })),
  ipv4VXLANTunnelAddr: ipv4,
  vxlanTunnelMACAddr: string(orEmpty(macAddress)),
  ipv6VXLANTunnelAddr: ipv6,
  vxlanTunnelMACAddrV6: string(orEmpty(macAddress)),
  wireguard: object({ interfaceIPv4Address: ipv4, interfaceIPv6Address: ipv6 }),
  addresses: list(nodeAddress),
});
export type NodeSpec = Infer<typeof nodeSpec>;

export const nodeStatus = object({
  wireguardPublicKey: string(orEmpty(wireguardKey)),
  wireguardPublicKeyV6: string(orEmpty(wireguardKey)),
  podCIDRs: list(string(net)),
  /** The gateway and overlay addresses that the node has inside its pod CIDRs. */
  podNetworkAddresses: list(string(address)),
  /** True while the Kubernetes Node has Bulrush's startup taint, and otherwise absent. */
  hasStartupTaint: boolean,
});

/** Calico's Node. A Kubernetes Node is converted to this form. */
export type NodeResource = ResourceOf<NodeSpec, Infer<typeof nodeStatus>>;
