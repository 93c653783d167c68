import { createRequire } from "node:module";
import type * as Koffi from "koffi";

/** The libc functions that Node.js does not expose. Each returns -1 on failure and sets `errno()`. */
export interface Native {
  socket(domain: number, type: number, protocol: number): number;
  bind(fd: number, address: Uint8Array, length: number): number;
  setsockopt(fd: number, level: number, option: number, value: Uint8Array, length: number): number;
  /** Calls setsockopt() with a `struct sock_fprog`. */
  setProgram(
    fd: number,
    level: number,
    option: number,
    value: { count: number; code: Uint8Array },
    length: number,
  ): number;
  getsockopt(fd: number, level: number, option: number, value: Uint8Array, length: Uint8Array): number;
  recv(fd: number, buffer: Uint8Array, length: number, flags: number): number;
  /** `headers` starts with an array of `struct mmsghdr`. */
  recvmmsg(fd: number, headers: ArrayBufferLike, count: number, flags: number, timeout: null): number;
  sendto(fd: number, data: Uint8Array, length: number, flags: number, to: Uint8Array, toLength: number): number;
  setns(fd: number, type: number): number;
  /** Calls ioctl() with a `struct ifreq` whose `ifr_data` points to `data`, which the kernel may overwrite. */
  deviceIoctl(fd: number, request: number, device: { name: string; data: Uint8Array; padding: Uint8Array }): number;
  /** Returns the errno of this thread's most recent native call. */
  errno(): number;
  /** Returns the address of a buffer's first byte. */
  addressOf(buffer: ArrayBuffer): bigint;
}

let loaded: Native | undefined;

/** Returns the libc bindings. They are loaded lazily, so that tools that only render rulesets need no native code. */
export function native(): Native {
  if (loaded !== undefined) return loaded;
  const koffi = loadKoffi();
  const libc = koffi.load(null);
  koffi.struct("ifreq", { name: koffi.array("char", 16), data: "void *", padding: koffi.array("uint8_t", 16) });
  koffi.struct("sock_fprog", { count: "uint16_t", code: "void *" });
  loaded = {
    socket: libc.func("int socket(int, int, int)") as Native["socket"],
    bind: libc.func("int bind(int, const void *, uint32_t)") as Native["bind"],
    setsockopt: libc.func("int setsockopt(int, int, int, const void *, uint32_t)") as Native["setsockopt"],
    setProgram: libc.func("int setsockopt(int, int, int, const sock_fprog *, uint32_t)") as Native["setProgram"],
    getsockopt: libc.func("int getsockopt(int, int, int, void *, void *)") as Native["getsockopt"],
    recv: libc.func("int64_t recv(int, void *, uint64_t, int)") as unknown as Native["recv"],
    recvmmsg: libc.func("int recvmmsg(int, void *, uint32_t, int, void *)") as Native["recvmmsg"],
    sendto: libc.func(
      "int64_t sendto(int, const void *, uint64_t, int, const void *, uint32_t)",
    ) as unknown as Native["sendto"],
    setns: libc.func("int setns(int, int)") as Native["setns"],
    deviceIoctl: libc.func("int ioctl(int, unsigned long, const ifreq *)") as Native["deviceIoctl"],
    errno: () => koffi.errno(),
    addressOf: (buffer) => koffi.address(buffer),
  };
  return loaded;
}

/** Returns the free pages of glibc's allocator to the operating system. Does nothing with another C library. */
export function trimNativeHeap(): void {
  try {
    loadKoffi().load(null).func("int malloc_trim(size_t)")(0);
  } catch {
    // musl has no malloc_trim and releases free pages by itself.
  }
}

function loadKoffi(): typeof Koffi {
  return createRequire(import.meta.url)("koffi") as typeof Koffi;
}
