import type { MessageReader } from "../message/message-reader.ts";
import type { MessageWriter } from "../message/message-writer.ts";

/** Fixed ID of the generic netlink controller, which resolves family names to IDs (linux/genetlink.h). */
export const GENL_ID_CTRL = 16;
const CTRL_CMD_GETFAMILY = 3;
const CTRL_ATTR = { FAMILY_ID: 1, FAMILY_NAME: 2 } as const;
/** Size of `struct genlmsghdr`. */
export const GENL_BODY_BYTES = 4;

export function writeGenericBody(writer: MessageWriter, command: number, version: number): void {
  writer.u8(command);
  writer.u8(version);
  writer.u16(0);
}

/** Encodes a request for the numeric ID of a generic netlink family. */
export function writeFamilyRequest(writer: MessageWriter, name: string): void {
  writeGenericBody(writer, CTRL_CMD_GETFAMILY, 1);
  writer.attrString(CTRL_ATTR.FAMILY_NAME, name);
}

export function decodeFamilyId(message: MessageReader): number | undefined {
  return message.attributes(GENL_BODY_BYTES).find(CTRL_ATTR.FAMILY_ID)?.u16();
}
