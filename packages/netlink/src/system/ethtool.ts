import { AF_INET } from "../route/constants.ts";
import { systemError } from "./errno.ts";
import { native } from "./native.ts";
import { closeFd, openSocketFd, SOCKET } from "./socket-fd.ts";

/** The ethtool ioctl (linux/sockios.h). Unlike ethtool's netlink interface, every kernel has it. */
const SIOCETHTOOL = 0x8946;
/** Commands that take a `struct ethtool_value` (linux/ethtool.h). */
const ETHTOOL = { GTXCSUM: 0x16, STXCSUM: 0x17 } as const;

/** The offload settings of network devices. Methods throw NETLINK_SYSCALL, with ENODEV for a missing device. */
export interface Ethtool {
  /** Returns whether any kind of transmit checksum offload is on. */
  hasTxChecksum(device: string): boolean;
  /** Turns off transmit checksum offload, like `ethtool -K DEVICE tx off`. */
  disableTxChecksum(device: string): void;
  close(): void;
}

/** Opens access to the devices of the current network namespace. The caller closes it. Throws NETLINK_SYSCALL. */
export function openEthtool(): Ethtool {
  const fd = openSocketFd(AF_INET, SOCKET.SOCK_DGRAM);
  const request = (op: string, name: string, command: number): number => {
    const value = new Uint32Array([command, 0]);
    const device = { name, data: new Uint8Array(value.buffer), padding: new Uint8Array(16) };
    if (native().deviceIoctl(fd, SIOCETHTOOL, device) < 0) throw systemError(op, native().errno());
    return value[1] ?? 0;
  };
  return {
    hasTxChecksum: (device) => request("Get checksum offload", device, ETHTOOL.GTXCSUM) !== 0,
    disableTxChecksum: (device) => void request("Set checksum offload", device, ETHTOOL.STXCSUM),
    close: () => closeFd(fd),
  };
}
