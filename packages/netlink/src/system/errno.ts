import { constants } from "node:os";
import { NETLINK_ERROR_CODES, NetlinkError, type NetlinkErrorCode } from "../errors.ts";

const NAMES = new Map<number, string>();
for (const [name, value] of Object.entries(constants.errno)) if (!NAMES.has(value)) NAMES.set(value, name);
// Add the Linux errno names that Node.js lacks, and prefer the kernel's name for aliased values.
NAMES.set(85, "ERESTART");
NAMES.set(95, "EOPNOTSUPP");
NAMES.set(117, "EUCLEAN");
NAMES.set(524, "ENOTSUPP");
NAMES.set(11, "EAGAIN");

/** Returns the symbolic name of an errno, such as "ENOENT" for 2, or "E999" for the unknown value 999. */
export function errnoName(errno: number): string {
  return NAMES.get(errno) ?? `E${errno}`;
}

/** Creates a {@link NetlinkError} for a system call that failed with a positive `errno`. */
export function systemError(
  op: string,
  errno: number,
  code: NetlinkErrorCode = NETLINK_ERROR_CODES.syscall,
  data: Readonly<Record<string, unknown>> = {},
): NetlinkError {
  const name = errnoName(errno);
  return new NetlinkError(`${op} failed: ${name}`, { code, op, errno, errnoName: name, data });
}

/** Returns the positive errno of a `node:fs` error, or 0 for any other value. */
export function errnoOf(error: unknown): number {
  if (!(error instanceof Error) || !("errno" in error) || typeof error.errno !== "number") return 0;
  return -error.errno;
}
