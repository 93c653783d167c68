import { closeSync } from "node:fs";
import { systemError } from "./errno.ts";
import { native } from "./native.ts";

/** Socket constants, which are the same on x86-64 and arm64 (asm-generic/socket.h, linux/net.h). */
export const SOCKET = {
  SOCK_DGRAM: 2,
  SOCK_RAW: 3,
  SOCK_NONBLOCK: 0x800,
  SOCK_CLOEXEC: 0x80000,
  SOL_SOCKET: 1,
  SO_SNDBUF: 7,
  SO_RCVBUF: 8,
  SO_RCVTIMEO: 20,
  SO_ATTACH_FILTER: 26,
  SO_SNDBUFFORCE: 32,
  SO_RCVBUFFORCE: 33,
  SO_MARK: 36,
  MSG_DONTWAIT: 0x40,
} as const;

/**
 * Creates a socket in the calling thread's network namespace, where it stays even if the thread switches namespaces.
 * SOCK_CLOEXEC is always added to `type`. The caller owns the returned file descriptor. Throws NETLINK_SYSCALL.
 */
export function openSocketFd(domain: number, type: number, protocol = 0): number {
  const fd = native().socket(domain, type | SOCKET.SOCK_CLOEXEC, protocol);
  if (fd < 0) throw systemError("Open socket", native().errno());
  return fd;
}

/** Binds a socket to an encoded `struct sockaddr`. */
export function bindFd(fd: number, address: Uint8Array): void {
  if (native().bind(fd, address, address.length) < 0) throw systemError("Bind socket", native().errno());
}

/** Sets an integer socket option. Returns 0 on success, or the errno. */
export function trySetOption(fd: number, level: number, option: number, value: number): number {
  const bytes = new Uint8Array(Int32Array.of(value).buffer);
  return native().setsockopt(fd, level, option, bytes, 4) < 0 ? native().errno() : 0;
}

/** Attaches a classic BPF program, whose instructions have 8 bytes each. Throws NETLINK_SYSCALL. */
export function attachFilter(fd: number, code: Uint8Array): void {
  if (native().setProgram(fd, SOCKET.SOL_SOCKET, SOCKET.SO_ATTACH_FILTER, { count: code.length / 8, code }, 16) < 0)
    throw systemError("Attach socket filter", native().errno());
}

function getOption(fd: number, level: number, option: number): number {
  const value = new Uint8Array(4);
  const length = new Uint8Array([4, 0, 0, 0]);
  if (native().getsockopt(fd, level, option, value, length) < 0)
    throw systemError(`Get socket option ${level}/${option}`, native().errno());
  return new DataView(value.buffer).getInt32(0, true);
}

/**
 * Grows a socket buffer and returns its effective size in bytes, which the kernel reports as twice the granted value.
 * Tries SO_SNDBUFFORCE or SO_RCVBUFFORCE first, which a user namespace does not permit.
 */
export function growBuffer(fd: number, direction: "send" | "receive", requestedBytes: number): number {
  const [force, plain] =
    direction === "send" ? [SOCKET.SO_SNDBUFFORCE, SOCKET.SO_SNDBUF] : [SOCKET.SO_RCVBUFFORCE, SOCKET.SO_RCVBUF];
  if (
    getOption(fd, SOCKET.SOL_SOCKET, plain) < requestedBytes &&
    trySetOption(fd, SOCKET.SOL_SOCKET, force, requestedBytes) !== 0
  )
    trySetOption(fd, SOCKET.SOL_SOCKET, plain, requestedBytes);
  return getOption(fd, SOCKET.SOL_SOCKET, plain);
}

/** Sets the timeout after which a blocking read fails with EAGAIN. */
export function setReceiveTimeout(fd: number, timeoutMs: number): void {
  const ms = BigInt(timeoutMs);
  const timeval = new Uint8Array(BigInt64Array.of(ms / 1000n, (ms % 1000n) * 1000n).buffer);
  if (native().setsockopt(fd, SOCKET.SOL_SOCKET, SOCKET.SO_RCVTIMEO, timeval, timeval.length) < 0)
    throw systemError("Set the socket's receive timeout", native().errno());
}

/** Receives a datagram without blocking, even on a blocking socket. Returns its length or a negative errno. */
export function receiveNonBlocking(fd: number, buffer: Uint8Array): number {
  const length = native().recv(fd, buffer, buffer.length, SOCKET.MSG_DONTWAIT);
  return length < 0 ? -native().errno() : length;
}

/** Closes a file descriptor and ignores errors. */
export function closeFd(fd: number): void {
  try {
    closeSync(fd);
  } catch {
    // After EBADF or EIO, the file descriptor is closed anyway.
  }
}
