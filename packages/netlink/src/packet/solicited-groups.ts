import { closeFd, openSocketFd, setOptionBytes, SOCKET } from "../system/socket-fd.ts";
import { solicitedNodeGroup } from "./ndp-frames.ts";

/** Socket constants for IPv6 multicast membership (linux/socket.h, linux/in6.h). */
const AF_INET6 = 10;
const IPPROTO_IPV6 = 41;
const IPV6_ADD_MEMBERSHIP = 20;
const IPV6_DROP_MEMBERSHIP = 21;

/** Maximum number of multicast groups per socket, chosen to fit the smallest default net.core.optmem_max, 20 KiB. */
const MAX_GROUPS_PER_SOCKET = 200;

interface Membership {
  readonly fd: number;
  refCount: number;
}

/**
 * Manages an interface's solicited-node multicast memberships for proxied IPv6 addresses. Without a membership,
 * switches and NICs would filter out the neighbor solicitations.
 *
 * Invariant: `#members` has a reference count for every joined group, and `#sockets` counts the groups of each socket.
 */
export class SolicitedGroups {
  readonly #device: number;
  readonly #members = new Map<string, Membership>();
  readonly #sockets = new Map<number, number>();

  constructor(device: number) {
    this.#device = device;
  }

  /** Joins the address's solicited-node group, or increments its reference count. Throws NETLINK_SYSCALL. */
  join(address: Uint8Array): void {
    const group = solicitedNodeGroup(address);
    const key = group.join(".");
    const membership = this.#members.get(key);
    if (membership !== undefined) {
      membership.refCount++;
      return;
    }
    const fd = this.#socket();
    setOptionBytes(fd, IPPROTO_IPV6, IPV6_ADD_MEMBERSHIP, this.#request(group));
    this.#sockets.set(fd, (this.#sockets.get(fd) ?? 0) + 1);
    this.#members.set(key, { fd, refCount: 1 });
  }

  /** Reverses one `join` call. Leaves the multicast group when no other address needs it. */
  leave(address: Uint8Array): void {
    const group = solicitedNodeGroup(address);
    const key = group.join(".");
    const membership = this.#members.get(key);
    if (membership === undefined || --membership.refCount > 0) return;
    this.#members.delete(key);
    this.#sockets.set(membership.fd, (this.#sockets.get(membership.fd) ?? 1) - 1);
    try {
      setOptionBytes(membership.fd, IPPROTO_IPV6, IPV6_DROP_MEMBERSHIP, this.#request(group));
    } catch {
      // The interface was deleted, which already removed its multicast memberships.
    }
  }

  close(): void {
    for (const fd of this.#sockets.keys()) closeFd(fd);
    this.#sockets.clear();
    this.#members.clear();
  }

  #socket(): number {
    for (const [fd, groups] of this.#sockets) if (groups < MAX_GROUPS_PER_SOCKET) return fd;
    const fd = openSocketFd({ domain: AF_INET6, type: SOCKET.SOCK_DGRAM, protocol: 0 });
    this.#sockets.set(fd, 0);
    return fd;
  }

  #request(group: Uint8Array): Uint8Array {
    const request = new Uint8Array(20);
    request.set(group);
    new DataView(request.buffer).setInt32(16, this.#device, true);
    return request;
  }
}
