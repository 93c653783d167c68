import { type MessageReader, type MessageWriter, type NetlinkSocket, writeNfgen } from "@bulrush/netlink";

/**
 * Dumps nftables objects of one family in a single pass. The kernel marks a dump as interrupted after a commit to any
 * table, although such a commit cannot disturb the dump of another table. The mark is therefore ignored, and a caller
 * that needs a consistent result checks whether its own table changed.
 */
export function dump<T>(
  socket: NetlinkSocket,
  op: string,
  type: number,
  family: number,
  attributes: (writer: MessageWriter) => void,
  decode: (message: MessageReader) => T | undefined,
  limit?: number,
): T[] {
  const build = (writer: MessageWriter): void => {
    writeNfgen(writer, family);
    attributes(writer);
  };
  return socket.dumpOnce(op, type, build, decode, limit).items;
}
