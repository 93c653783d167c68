import type { Family } from "@bulrush/ip";
import { kernelFamily, mustAddress, socketAddress } from "../route/text-codec.ts";
import { errnoName } from "./errno.ts";
import { native } from "./native.ts";
import { SOCKET, closeFd, trySetOption } from "./socket-fd.ts";

/** Sends UDP datagrams to the loopback address. They pass the output hooks before `send` returns. */
export interface LoopbackSender {
  /** Returns "" if the datagram was sent, and otherwise the error's name, which is EPERM if a rule dropped it. */
  send(family: Family, payload: Uint8Array): string;
  close(): void;
}

const LOOPBACK = { 4: "127.0.0.1", 6: "::1" } as const;
const SOCKET_TYPE = SOCKET.SOCK_DGRAM | SOCKET.SOCK_NONBLOCK | SOCKET.SOCK_CLOEXEC;

/** Returns a sender whose datagrams have a packet mark, which requires CAP_NET_ADMIN. Sockets open on first use. */
export function openLoopbackSender(mark: number, port: number): LoopbackSender {
  const sockets = new Map<Family, { readonly fd: number; readonly address: Buffer }>();
  return {
    send(family, payload) {
      const libc = native();
      let socket = sockets.get(family);
      if (socket === undefined) {
        const fd = libc.socket(kernelFamily(family), SOCKET_TYPE, 0);
        if (fd < 0) return errnoName(libc.errno());
        if (trySetOption(fd, SOCKET.SOL_SOCKET, SOCKET.SO_MARK, mark) !== 0) {
          closeFd(fd);
          return "EACCES";
        }
        sockets.set(family, (socket = { fd, address: socketAddress(mustAddress(LOOPBACK[family]), port) }));
      }
      const { address, fd } = socket;
      return libc.sendto(fd, payload, payload.length, 0, address, address.length) < 0 ? errnoName(libc.errno()) : "";
    },
    close() {
      for (const { fd } of sockets.values()) closeFd(fd);
      sockets.clear();
    },
  };
}
