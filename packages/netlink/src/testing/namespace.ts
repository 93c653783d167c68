import { assert } from "@bulrush/base";
import { closeSync, openSync, stat } from "node:fs";
import { NETLINK_ERROR_CODES, NetlinkError } from "../errors.ts";
import { errnoName, errnoOf, systemError } from "../system/errno.ts";
import { native } from "../system/native.ts";

/** A network namespace, identified by a path such as "/run/netns/x" or by an open file descriptor. */
export type NamespaceRef = string | number;

/** The setns(2) flag for network namespaces (linux/sched.h). */
const CLONE_NEWNET = 0x40000000;

let poolWarmed = false;

/** Opens the network namespace that the calling thread is in. The caller closes the file descriptor. */
export function openCurrentNamespace(): number {
  return openNamespace("/proc/thread-self/ns/net");
}

/** Opens a network namespace by path. The caller closes the file descriptor. */
export function openNamespace(path: string): number {
  try {
    return openSync(path, "r");
  } catch (error) {
    const errno = errnoOf(error);
    throw new NetlinkError(`Open network namespace '${path}' failed: ${errnoName(errno)}`, {
      code: NETLINK_ERROR_CODES.syscall,
      op: "Open network namespace",
      errno,
      errnoName: errnoName(errno),
      cause: error,
      data: { path },
    });
  }
}

/**
 * Runs `fn` with the calling thread in another network namespace, then restores the original namespace, even if `fn`
 * throws. A failed restore is an assertion error, because the thread would then program the wrong namespace.
 *
 * `fn` must be synchronous: promises, timers and `net.connect` calls continue in the original namespace.
 */
export function withNetworkNamespace<T>(namespace: NamespaceRef, fn: () => T): T {
  warmPool();
  const original = openCurrentNamespace();
  const target = typeof namespace === "number" ? namespace : openNamespace(namespace);
  try {
    enter(target);
    try {
      return fn();
    } finally {
      const result = native().setns(original, CLONE_NEWNET);
      assert(result === 0, () => `Failed to restore the original network namespace: ${errnoName(native().errno())}`);
    }
  } finally {
    if (typeof namespace !== "number") closeSync(target);
    closeSync(original);
  }
}

function enter(fd: number): void {
  if (native().setns(fd, CLONE_NEWNET) < 0) throw systemError("Enter network namespace", native().errno());
}

/**
 * Starts libuv's thread pool before the first namespace switch. The pool is created on first use, and its threads
 * permanently inherit the creating thread's network namespace.
 */
function warmPool(): void {
  if (poolWarmed) return;
  poolWarmed = true;
  stat("/", () => {});
}
