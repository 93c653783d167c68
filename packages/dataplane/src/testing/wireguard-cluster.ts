import { wireguardPublicKey } from "@bulrush/netlink/testing";
import type { ToDataplane } from "@bulrush/proto";
import { clusterRoute } from "./messages.ts";

/** Test fixture: dataplane messages for a three-node WireGuard cluster. */

export const DEVICE = "wireguard.cali";
export const TABLE = 1;
export const MARK = 0x20000000;
/** The routing rule that selects the WireGuard routing table. */
export const RULE = {
  family: 4,
  priority: 99,
  table: 1,
  mark: { value: 0x20000000, mask: 0x20000000 },
  invert: true,
  protocol: 80,
} as const;

export const privateKey = (n: number): string => Buffer.alloc(32, n).toString("base64");
const publicKey = (n: number): string => wireguardPublicKey(privateKey(n));
/** Public key of the first key pair that `FakeHost` generates. */
export const LOCAL_PUBLIC_KEY: string = publicKey(0x40);
export const ELM: string = publicKey(0x70);
export const ASH: string = publicKey(0x78);

/** Returns the message that publishes a node's WireGuard public key. */
export const wireguardEndpoint = (hostname: string, key: string, address = ""): ToDataplane => ({
  msg: "WireguardEndpointUpdate",
  hostname,
  public_key: key,
  interface_ipv4_addr: address,
});
export const host = (hostname: string, address: string, address6 = ""): ToDataplane => ({
  msg: "HostMetadataUpdate",
  hostname,
  ipv4_addr: `${address}/24`,
  ipv6_addr: address6,
  asnumber: "",
});
export const block = (
  dst: string,
  node: string,
  types: "REMOTE_WORKLOAD" | "LOCAL_WORKLOAD" = "REMOTE_WORKLOAD",
): ToDataplane => clusterRoute(dst, { dst_node_name: node, types: [types], ip_pool_type: "NO_ENCAP" });

/** Addresses and IPAM blocks of the local node (oak) and two remote nodes (elm and ash). */
export const CLUSTER: readonly ToDataplane[] = [
  host("oak", "192.168.0.1"),
  host("elm", "192.168.0.2"),
  host("ash", "192.168.0.3"),
  block("10.65.1.0/26", "oak", "LOCAL_WORKLOAD"),
  block("10.65.2.0/26", "elm"),
  block("10.65.3.0/26", "ash"),
];
export const ELM_KEY: ToDataplane = wireguardEndpoint("elm", ELM, "10.65.2.1");
