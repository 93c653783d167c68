import { writeSync } from "node:fs";
import { addressBytesOf, addressText, badArgument, macBytes } from "../route/text-codec.ts";
import { errnoName, errnoOf, systemError } from "../system/errno.ts";
import { closeFd, type FilterInstruction, receiveNonBlocking } from "../system/socket-fd.ts";
import { arpAnnouncement, arpReply, readArpQuery } from "./arp-frames.ts";
import { ETHERTYPE } from "./ethernet.ts";
import { ndpAnnouncement, ndpReply, readNdpQuery } from "./ndp-frames.ts";
import { openPacketSocket } from "./packet-socket.ts";
import { SolicitedGroups } from "./solicited-groups.ts";

/** Number of bytes to read from each frame, enough for a neighbor solicitation with options. */
const FRAME_BYTES = 256;
/** Maximum number of ARP or NDP requests that one `respond` call handles. Further requests stay queued. */
const MAX_REQUESTS_PER_POLL = 256;

/** Classic BPF opcodes (linux/bpf_common.h). */
const LOAD_BYTE = 0x30;
const LOAD_HALF = 0x28;
const JUMP_EQUAL = 0x15;
const RETURN = 0x06;
const ACCEPT: FilterInstruction = [RETURN, 0, 0, FRAME_BYTES];
const DROP: FilterInstruction = [RETURN, 0, 0, 0];

/** BPF filter that accepts only ARP requests (operation 1). */
const ARP_REQUESTS: readonly FilterInstruction[] = [[LOAD_HALF, 0, 0, 20], [JUMP_EQUAL, 0, 1, 1], ACCEPT, DROP];
/** BPF filter that accepts only neighbor solicitations: ICMPv6 (58) type 135 directly after the IPv6 header. */
const NDP_SOLICITATIONS: readonly FilterInstruction[] = [
  [LOAD_BYTE, 0, 0, 20],
  [JUMP_EQUAL, 0, 3, 58],
  [LOAD_BYTE, 0, 0, 54],
  [JUMP_EQUAL, 0, 1, 135],
  ACCEPT,
  DROP,
];

/** Options of an ARP or NDP responder, which serves one IP family on one interface. */
export interface NeighborResponderOptions {
  readonly family: 4 | 6;
  /** Index of the interface to listen on. */
  readonly device: number;
  /** MAC address to advertise, normally that of the interface. */
  readonly mac: string;
  /** Source address of neighbor advertisements. Required for IPv6, and must belong to the interface. */
  readonly from?: string;
}

/**
 * A user-space ARP or NDP proxy for addresses that are not assigned to this host. Requests queue in the kernel until
 * `respond` is called, so the caller must poll frequently. The caller closes the responder.
 */
export interface NeighborResponder {
  /** Replaces the proxied addresses and announces each new address. Throws NETLINK_SYSCALL or NETLINK_ARGUMENT. */
  set(addresses: Iterable<string>): void;
  /** Sends a gratuitous ARP or unsolicited advertisement for every proxied address. Throws NETLINK_SYSCALL. */
  announce(): void;
  /**
   * Replies to queued requests without blocking, and returns the number of replies.
   *
   * @throws NetlinkError NETLINK_SYSCALL if the interface is down or was deleted.
   */
  respond(): number;
  close(): void;
}

/** Opens an ARP or NDP responder. Throws NETLINK_SYSCALL (EPERM without CAP_NET_RAW) or NETLINK_ARGUMENT. */
export function openNeighborResponder(options: NeighborResponderOptions): NeighborResponder {
  const { device, family } = options;
  const mac = macBytes(options.mac);
  const from = family === 6 ? bytesOf(options.from ?? "", 6) : new Uint8Array(0);
  const fd = openPacketSocket({
    device,
    ethertype: family === 4 ? ETHERTYPE.arp : ETHERTYPE.ipv6,
    filter: family === 4 ? ARP_REQUESTS : NDP_SOLICITATIONS,
  });
  const groups = family === 6 ? new SolicitedGroups(device) : undefined;
  const addresses = new Map<string, Uint8Array>();
  const frame = new Uint8Array(FRAME_BYTES);
  let isClosed = false;

  const isProxied = (target: Uint8Array): boolean => addresses.has(addressText(target) ?? "");
  const buildReply = (received: Uint8Array): Uint8Array | undefined => {
    if (family === 4) {
      const query = readArpQuery(received);
      return query !== undefined && isProxied(query.target) ? arpReply(mac, query) : undefined;
    }
    const query = readNdpQuery(received);
    return query !== undefined && isProxied(query.target) ? ndpReply(mac, from, query) : undefined;
  };
  const announce = (address: Uint8Array): void =>
    send(fd, family === 4 ? arpAnnouncement(mac, address) : ndpAnnouncement(mac, from, address));

  return {
    set(desired) {
      const next = new Map<string, Uint8Array>();
      for (const text of desired) {
        const bytes = bytesOf(text, family);
        next.set(addressText(bytes) ?? text, bytes);
      }
      for (const [text, address] of addresses)
        if (!next.has(text)) {
          addresses.delete(text);
          groups?.leave(address);
        }
      for (const [text, address] of next) {
        if (addresses.has(text)) continue;
        groups?.join(address);
        addresses.set(text, address);
        announce(address);
      }
    },
    announce() {
      for (const address of addresses.values()) announce(address);
    },
    respond() {
      let replyCount = 0;
      for (let i = 0; i < MAX_REQUESTS_PER_POLL; i++) {
        const length = receiveNonBlocking(fd, frame);
        if (length < 0) {
          if (errnoName(-length) === "EAGAIN") break;
          throw systemError("Receive ARP/NDP request", -length);
        }
        const reply = buildReply(frame.subarray(0, length));
        if (reply === undefined) continue;
        send(fd, reply);
        replyCount++;
      }
      return replyCount;
    },
    close() {
      if (isClosed) return;
      isClosed = true;
      closeFd(fd);
      groups?.close();
    },
  };
}

/** Sends a frame, or drops it if the send buffer is full. ARP and NDP requesters retransmit. */
function send(fd: number, frame: Uint8Array): void {
  try {
    writeSync(fd, frame);
  } catch (error) {
    const errno = errnoOf(error);
    if (!["EAGAIN", "ENOBUFS"].includes(errnoName(errno))) throw systemError("Send ARP/NDP frame", errno);
  }
}

function bytesOf(text: string, family: 4 | 6): Uint8Array {
  const bytes = addressBytesOf(text);
  if (bytes.length !== (family === 4 ? 4 : 16)) throw badArgument(`IPv${family} address`, text);
  return bytes;
}
