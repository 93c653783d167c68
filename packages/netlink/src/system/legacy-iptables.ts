import { readFileSync } from "node:fs";
import { systemError } from "./errno.ts";
import { native } from "./native.ts";
import { closeFd, openSocketFd, SOCKET } from "./socket-fd.ts";

/** An iptables-legacy table as the kernel returns it (linux/netfilter_ipv4/ip_tables.h). */
export interface LegacyTable {
  /** The table's rules, as consecutive `struct ipt_entry` or `struct ip6t_entry`. */
  readonly entries: Buffer;
  /** Byte offsets in `entries` of the INPUT chain's first rule and of its policy. */
  readonly input: { readonly start: number; readonly policy: number };
  /** The same offsets for the FORWARD chain. */
  readonly forward: { readonly start: number; readonly policy: number };
}

const FAMILIES = {
  4: { domain: 2, level: 0, names: "/proc/thread-self/net/ip_tables_names" },
  6: { domain: 10, level: 41, names: "/proc/thread-self/net/ip6_tables_names" },
} as const;
const SO_GET = { INFO: 64, ENTRIES: 65 } as const;
/** Layouts of `struct ipt_getinfo` and `struct ipt_get_entries`. Both start with the table name. */
const INFO = { inputStart: 40, forwardStart: 44, inputPolicy: 60, forwardPolicy: 64, size: 80, bytes: 84 } as const;
const ENTRIES = { size: 32, start: 40 } as const;

/**
 * Reads an iptables-legacy table of the calling thread's network namespace. Returns undefined if the table is not in
 * use. Needs CAP_NET_ADMIN. Throws a NetlinkError, with EAGAIN if the table was replaced during the read.
 */
export function readLegacyTable(family: 4 | 6, name: "filter" | "mangle"): LegacyTable | undefined {
  const { domain, level, names } = FAMILIES[family];
  // Querying an iptables-legacy table that does not exist would create it.
  if (!tableNames(names).includes(name)) return undefined;
  const fd = openSocketFd(domain, SOCKET.SOCK_DGRAM);
  const get = (option: number, value: Buffer): Buffer => {
    value.write(name);
    if (native().getsockopt(fd, level, option, value, new Uint8Array(Uint32Array.of(value.length).buffer)) < 0)
      throw systemError(`Read iptables-legacy table ${name}`, native().errno());
    return value;
  };
  try {
    const info = get(SO_GET.INFO, Buffer.alloc(INFO.bytes));
    const size = info.readUInt32LE(INFO.size);
    const request = Buffer.alloc(ENTRIES.start + size);
    request.writeUInt32LE(size, ENTRIES.size);
    return {
      entries: get(SO_GET.ENTRIES, request).subarray(ENTRIES.start),
      input: { start: info.readUInt32LE(INFO.inputStart), policy: info.readUInt32LE(INFO.inputPolicy) },
      forward: { start: info.readUInt32LE(INFO.forwardStart), policy: info.readUInt32LE(INFO.forwardPolicy) },
    };
  } finally {
    closeFd(fd);
  }
}

function tableNames(path: string): string[] {
  try {
    return readFileSync(path, "latin1").split("\n");
  } catch (error) {
    // The /proc file that lists iptables-legacy tables is missing until the kernel module is loaded, and only root may
    // read it.
    if (["ENOENT", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "")) return [];
    throw error;
  }
}
