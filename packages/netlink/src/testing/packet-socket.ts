import { bindFd, closeFd, openSocketFd, SOCKET } from "../system/socket-fd.ts";

/** The packet socket address family and the size of `struct sockaddr_ll` (linux/socket.h, linux/if_packet.h). */
const AF_PACKET = 17;
const SOCKADDR_LL_BYTES = 20;

export interface PacketSocketOptions {
  /** Index of the interface. */
  readonly device: number;
  /** EtherType of the frames to receive. It does not restrict sent frames. */
  readonly ethertype: number;
}

/**
 * Opens a non-blocking packet(7) socket for raw Ethernet frames on one interface. It receives only inbound frames. The
 * caller owns the returned file descriptor. Throws NETLINK_SYSCALL.
 */
export function openPacketSocket({ device, ethertype }: PacketSocketOptions): number {
  // Use protocol 0 until bind(), so that the socket does not queue frames from other interfaces.
  const fd = openSocketFd(AF_PACKET, SOCKET.SOCK_RAW | SOCKET.SOCK_NONBLOCK);
  try {
    bindFd(fd, sockaddrLl(device, ethertype));
  } catch (error) {
    closeFd(fd);
    throw error;
  }
  return fd;
}

function sockaddrLl(device: number, protocol: number): Uint8Array {
  const address = new Uint8Array(SOCKADDR_LL_BYTES);
  const view = new DataView(address.buffer);
  view.setUint16(0, AF_PACKET, true);
  view.setUint16(2, protocol, false);
  view.setInt32(4, device, true);
  return address;
}
