import { hasErrno } from "../errors.ts";
import { decodeFamilyId, GENL_ID_CTRL, writeFamilyRequest } from "../generic/generic-codec.ts";
import { NETLINK_GENERIC } from "../message/header.ts";
import type { MessageWriter } from "../message/message-writer.ts";
import { NetlinkSocket } from "../socket/netlink-socket.ts";
import {
  type ChangeFragment,
  decodeDevice,
  joinDevices,
  type PeerFragment,
  WG_GENL_NAME,
  writeDeviceChange,
  writeDeviceRequest,
} from "./wireguard-codec.ts";
import type { WireguardChange, WireguardConnection, WireguardDevice, WireguardPeerChange } from "./wireguard.ts";

/** Allowed IPs per message, so that the peer list fits a 16-bit attribute length. */
const MAX_ALLOWED_IPS_PER_MESSAGE = 1000;
/** When a netlink message is filled, the fixed attributes of each WireGuard peer count as three allowed IPs. */
const PEER_OVERHEAD = 3;

/**
 * Opens a WireGuard netlink connection in the current network namespace, or returns `undefined` if the kernel lacks
 * WireGuard. The caller closes the connection. Throws NETLINK_SYSCALL.
 */
export function openWireguard(): WireguardConnection | undefined {
  const socket = NetlinkSocket.open(NETLINK_GENERIC);
  let family: number | undefined;
  try {
    family = findFamily(socket, WG_GENL_NAME);
  } finally {
    if (family === undefined) socket.close();
  }
  if (family === undefined) return undefined;
  return {
    device(name): WireguardDevice | undefined {
      try {
        return joinDevices(
          socket.dump("Get WireGuard device", family, (writer) => writeDeviceRequest(writer, name), decodeDevice),
        );
      } catch (error) {
        if (hasErrno(error, "ENODEV", "EOPNOTSUPP")) return undefined;
        throw error;
      }
    },
    change(change) {
      for (const part of splitChange(change))
        socket.request("Change WireGuard device", family, 0, (writer) => writeDeviceChange(writer, part));
    },
    close: () => socket.close(),
  };
}

function findFamily(socket: NetlinkSocket, name: string): number | undefined {
  const request = (writer: MessageWriter): void => writeFamilyRequest(writer, name);
  return socket.get("Find netlink family", GENL_ID_CTRL, request, decodeFamilyId, ["ENOENT"]);
}

/** Splits a WireGuard change into message-sized groups of peers. Only the first part carries the device settings. */
export function* splitChange({ peers = [], ...device }: WireguardChange): Generator<ChangeFragment> {
  let part: PeerFragment[] = [];
  let count = 0;
  let deviceFields: WireguardChange = device;
  for (const peer of peers.flatMap(splitPeer)) {
    const size = PEER_OVERHEAD + (peer.remove === true ? 0 : (peer.allowedIps?.length ?? 0));
    if (part.length > 0 && count + size > MAX_ALLOWED_IPS_PER_MESSAGE) {
      yield { ...deviceFields, peers: part };
      deviceFields = { name: device.name };
      part = [];
      count = 0;
    }
    part.push(peer);
    count += size;
  }
  yield { ...deviceFields, ...(part.length === 0 ? {} : { peers: part }) };
}

/** Splits a peer's allowed IPs as linux/wireguard.h describes for WG_CMD_SET_DEVICE. */
function splitPeer(peer: WireguardPeerChange): PeerFragment[] {
  if (peer.remove === true || peer.allowedIps === undefined) return [peer];
  const remaining = [...peer.allowedIps];
  const take = (): string[] => remaining.splice(0, MAX_ALLOWED_IPS_PER_MESSAGE);
  const fragments: PeerFragment[] = [{ ...peer, allowedIps: take() }];
  while (remaining.length > 0) fragments.push({ publicKey: peer.publicKey, allowedIps: take(), isContinuation: true });
  return fragments;
}
