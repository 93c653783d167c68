import { NETLINK_ERROR_CODES, NetlinkError } from "../errors.ts";

/** Creates a NETLINK_MALFORMED error for a message that violates the protocol. */
export function malformed(reason: string): NetlinkError {
  return new NetlinkError(`Malformed netlink message: ${reason}`, {
    code: NETLINK_ERROR_CODES.malformed,
    op: "Read netlink message",
  });
}
