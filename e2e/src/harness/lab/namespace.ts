import { closeSync, mkdirSync, openSync, unlinkSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { bindMount, setNetwork, unmount, unshareNetwork } from "./posix.ts";

const CURRENT = "/proc/thread-self/ns/net";

/**
 * Runs `action` with the calling thread in the network namespace that `fd` refers to. Sockets and processes that it
 * creates stay in the namespace. `action` must be synchronous, because promise continuations run in the original one.
 */
export function runInNamespace<T>(fd: number, action: () => T): T {
  const originalFd = openSync(CURRENT, "r");
  try {
    setNetwork(fd);
    return action();
  } finally {
    setNetwork(originalFd);
    closeSync(originalFd);
  }
}

/**
 * A named network namespace, bind-mounted under /run/netns as `ip netns` does. It exists until {@link
 * NetNamespace.close}, or longer if sockets or processes still use it.
 */
export class NetNamespace {
  readonly name: string;
  readonly path: string;
  /** Open file descriptor of the network namespace, for moving devices into it. */
  readonly fd: number;

  private constructor(name: string, path: string, fd: number) {
    this.name = name;
    this.path = path;
    this.fd = fd;
  }

  /** Creates a network namespace with only a loopback device, which is down. */
  static create(name: string): NetNamespace {
    const path = `/run/netns/${name}`;
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, "", { flag: "wx" });
    const originalFd = openSync(CURRENT, "r");
    try {
      unshareNetwork();
      bindMount(CURRENT, path);
    } finally {
      setNetwork(originalFd);
      closeSync(originalFd);
    }
    return new NetNamespace(name, path, openSync(path, "r"));
  }

  /** See {@link runInNamespace}. */
  run<T>(action: () => T): T {
    return runInNamespace(this.fd, action);
  }

  close(): void {
    closeSync(this.fd);
    unmount(this.path);
    unlinkSync(this.path);
  }
}
