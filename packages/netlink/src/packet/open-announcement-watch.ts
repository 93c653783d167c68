import { closeFd, receiveNonBlocking } from "../system/socket-fd.ts";
import { isAnnouncement } from "./announcement.ts";
import { ETHERTYPE } from "./ethernet.ts";
import { openPacketSocket } from "./packet-socket.ts";

/** Number of bytes to read from each frame. */
const FRAME_BYTES = 64;
/** Maximum number of frames to read from each socket in one poll. Further frames stay queued. */
const MAX_FRAMES_PER_POLL = 256;

/** Watches one interface for gratuitous ARP and RARP announcements. The caller closes it. */
export interface AnnouncementWatch {
  /** Returns true if a gratuitous ARP or RARP frame has arrived since the previous call. Never blocks. */
  poll(): boolean;
  close(): void;
}

/** Starts watching inbound frames on the interface with index `device`. Throws NETLINK_SYSCALL. */
export function openAnnouncementWatch(device: number): AnnouncementWatch {
  const fds: number[] = [];
  const close = (): void => {
    for (const fd of fds.splice(0)) closeFd(fd);
  };
  try {
    for (const type of [ETHERTYPE.arp, ETHERTYPE.rarp]) fds.push(openPacketSocket({ device, ethertype: type }));
  } catch (error) {
    close();
    throw error;
  }
  const frame = new Uint8Array(FRAME_BYTES);
  return {
    poll() {
      let announced = false;
      for (const fd of fds)
        for (let i = 0; i < MAX_FRAMES_PER_POLL; i++) {
          const length = receiveNonBlocking(fd, frame);
          // The queue is empty (EAGAIN), or the interface is down (ENETDOWN), which the link monitor reports.
          if (length < 0) break;
          announced ||= isAnnouncement(frame.subarray(0, length));
        }
      return announced;
    },
    close,
  };
}
