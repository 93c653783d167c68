import { addressBytes, parseAddress } from "@bulrush/ip";
import { GENL_BODY_BYTES, writeGenericBody } from "../generic/generic-codec.ts";
import type { AttributeReader } from "../message/attribute-reader.ts";
import type { MessageReader } from "../message/message-reader.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { AF_INET, AF_INET6 } from "../route/constants.ts";
import { addressText, badArgument, kernelFamily, mustCidr, socketAddress } from "../route/text-codec.ts";
import type { WireguardChange, WireguardDevice, WireguardPeer, WireguardPeerChange } from "./wireguard.ts";

/** WireGuard's generic netlink family name, commands and attributes (linux/wireguard.h). */
export const WG_GENL_NAME = "wireguard";
const WG_VERSION = 1;
const WG_CMD = { GET_DEVICE: 0, SET_DEVICE: 1 } as const;
const WGDEVICE = {
  IFINDEX: 1,
  IFNAME: 2,
  PRIVATE_KEY: 3,
  PUBLIC_KEY: 4,
  LISTEN_PORT: 6,
  FWMARK: 7,
  PEERS: 8,
} as const;
const WGPEER = {
  PUBLIC_KEY: 1,
  FLAGS: 3,
  ENDPOINT: 4,
  KEEPALIVE: 5,
  LAST_HANDSHAKE: 6,
  RX_BYTES: 7,
  TX_BYTES: 8,
  ALLOWEDIPS: 9,
} as const;
const WGPEER_F = { REMOVE_ME: 1, REPLACE_ALLOWEDIPS: 2 } as const;
const WGALLOWEDIP = { FAMILY: 1, IPADDR: 2, CIDR_MASK: 3 } as const;

const KEY_BYTES = 32;
/** Sizes of `struct sockaddr_in` and `struct sockaddr_in6`. */
const SOCKADDR_BYTES = { 4: 16, 6: 28 } as const;

/** A peer's entry in one message. A continuation adds its allowed IPs to those of the peer's earlier entries. */
export type PeerFragment = WireguardPeerChange & { readonly isContinuation?: true };

/** The part of a change that fits in one message. */
export interface ChangeFragment extends WireguardChange {
  readonly peers?: readonly PeerFragment[];
}

/** Encodes a request to read a WireGuard device by name. */
export function writeDeviceRequest(writer: MessageWriter, name: string): void {
  writeGenericBody(writer, WG_CMD.GET_DEVICE, WG_VERSION);
  writer.attrString(WGDEVICE.IFNAME, name);
}

export function writeDeviceChange(writer: MessageWriter, change: ChangeFragment): void {
  writeGenericBody(writer, WG_CMD.SET_DEVICE, WG_VERSION);
  writer.attrString(WGDEVICE.IFNAME, change.name);
  if (change.privateKey !== undefined) writer.attrBytes(WGDEVICE.PRIVATE_KEY, keyBytes(change.privateKey));
  if (change.port !== undefined) writer.attrU16(WGDEVICE.LISTEN_PORT, change.port);
  if (change.mark !== undefined) writer.attrU32(WGDEVICE.FWMARK, change.mark);
  if (change.peers === undefined || change.peers.length === 0) return;
  const peers = writer.nest(WGDEVICE.PEERS);
  // The kernel ignores the attribute type of list entries.
  for (const peer of change.peers) {
    const entry = writer.nest(0);
    writePeer(writer, peer);
    writer.endNest(entry);
  }
  writer.endNest(peers);
}

function writePeer(writer: MessageWriter, peer: PeerFragment): void {
  writer.attrBytes(WGPEER.PUBLIC_KEY, keyBytes(peer.publicKey));
  if (peer.remove === true) {
    writer.attrU32(WGPEER.FLAGS, WGPEER_F.REMOVE_ME);
    return;
  }
  if (peer.allowedIps !== undefined && peer.isContinuation !== true)
    writer.attrU32(WGPEER.FLAGS, WGPEER_F.REPLACE_ALLOWEDIPS);
  if (peer.endpoint !== undefined) writer.attrBytes(WGPEER.ENDPOINT, endpointBytes(peer.endpoint));
  if (peer.keepaliveSeconds !== undefined) writer.attrU16(WGPEER.KEEPALIVE, peer.keepaliveSeconds);
  if (peer.allowedIps === undefined || peer.allowedIps.length === 0) return;
  const list = writer.nest(WGPEER.ALLOWEDIPS);
  for (const text of peer.allowedIps) {
    const cidr = mustCidr(text);
    const entry = writer.nest(0);
    writer.attrU16(WGALLOWEDIP.FAMILY, kernelFamily(cidr.family));
    writer.attrBytes(WGALLOWEDIP.IPADDR, addressBytes(cidr));
    writer.attrU8(WGALLOWEDIP.CIDR_MASK, cidr.prefixLength);
    writer.endNest(entry);
  }
  writer.endNest(list);
}

/**
 * Decodes one message of a WireGuard device dump. Long peer and allowed IP lists span several messages, which {@link
 * joinDevices} merges.
 */
export function decodeDevice(message: MessageReader): WireguardDevice {
  const attributes = message.attributes(GENL_BODY_BYTES);
  const privateKey = attributes.find(WGDEVICE.PRIVATE_KEY);
  const publicKey = attributes.find(WGDEVICE.PUBLIC_KEY);
  return {
    index: attributes.find(WGDEVICE.IFINDEX)?.u32() ?? 0,
    name: attributes.find(WGDEVICE.IFNAME)?.string() ?? "",
    port: attributes.find(WGDEVICE.LISTEN_PORT)?.u16() ?? 0,
    mark: attributes.find(WGDEVICE.FWMARK)?.u32() ?? 0,
    peers: decodeList(attributes.find(WGDEVICE.PEERS), decodePeer),
    ...(privateKey && { privateKey: keyText(privateKey) }),
    ...(publicKey && { publicKey: keyText(publicKey) }),
  };
}

/** Merges the messages of a WireGuard device dump. Returns `undefined` if `parts` is empty. */
export function joinDevices(parts: readonly WireguardDevice[]): WireguardDevice | undefined {
  const [first] = parts;
  if (first === undefined) return undefined;
  const peers = new Map<string, WireguardPeer>();
  for (const part of parts)
    for (const peer of part.peers) {
      const previous = peers.get(peer.publicKey);
      const allowedIps = [...(previous?.allowedIps ?? []), ...peer.allowedIps];
      peers.set(peer.publicKey, previous === undefined ? peer : { ...previous, allowedIps });
    }
  return { ...first, peers: [...peers.values()] };
}

function decodeList<T>(attribute: AttributeReader | undefined, decode: (entry: AttributeReader) => T): T[] {
  const entries: T[] = [];
  const list = attribute?.nested();
  while (list?.next()) entries.push(decode(list.nested()));
  return entries;
}

function decodePeer(attributes: AttributeReader): WireguardPeer {
  const endpoint = endpointText(attributes.find(WGPEER.ENDPOINT)?.bytes());
  return {
    publicKey: keyText(attributes.find(WGPEER.PUBLIC_KEY)),
    allowedIps: decodeList(attributes.find(WGPEER.ALLOWEDIPS), decodeAllowedIp).filter((cidr) => cidr !== undefined),
    keepaliveSeconds: attributes.find(WGPEER.KEEPALIVE)?.u16() ?? 0,
    // The handshake time is a `struct __kernel_timespec`, which starts with the seconds.
    lastHandshakeSeconds: Number(attributes.find(WGPEER.LAST_HANDSHAKE)?.u64() ?? 0),
    receivedBytes: attributes.find(WGPEER.RX_BYTES)?.u64() ?? 0n,
    sentBytes: attributes.find(WGPEER.TX_BYTES)?.u64() ?? 0n,
    ...(endpoint !== undefined && { endpoint }),
  };
}

function decodeAllowedIp(attributes: AttributeReader): string | undefined {
  const address = addressText(attributes.find(WGALLOWEDIP.IPADDR)?.bytes());
  return address && `${address}/${attributes.find(WGALLOWEDIP.CIDR_MASK)?.u8() ?? 0}`;
}

function keyBytes(key: string): Uint8Array {
  const bytes = Buffer.from(key, "base64");
  // Omit the key from the error message, because it may be a private key.
  if (bytes.length !== KEY_BYTES || bytes.toString("base64") !== key) throw badArgument("WireGuard key", "...");
  return bytes;
}

function keyText(key: AttributeReader | undefined): string {
  return Buffer.from(key?.bytes() ?? []).toString("base64");
}

function endpointBytes(endpoint: string): Uint8Array {
  const parts = /^(?:\[([^\]]+)\]|([^:]+)):([0-9]{1,5})$/.exec(endpoint);
  const address = parseAddress(parts?.[1] ?? parts?.[2] ?? "");
  const port = Number(parts?.[3] ?? 0);
  if (address === undefined || port < 1 || port > 0xffff) throw badArgument("WireGuard endpoint", endpoint);
  return socketAddress(address, port);
}

function endpointText(bytes: Uint8Array | undefined): string | undefined {
  if (bytes === undefined || bytes.length < SOCKADDR_BYTES[4]) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const family = view.getUint16(0, true);
  const port = view.getUint16(2, false);
  if (family === AF_INET) return `${addressText(bytes.subarray(4, 8))}:${port}`;
  if (family !== AF_INET6 || bytes.length < SOCKADDR_BYTES[6]) return undefined;
  return `[${addressText(bytes.subarray(8, 24))}]:${port}`;
}
