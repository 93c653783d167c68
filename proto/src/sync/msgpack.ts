import { messageOf, weakCache } from "@bulrush/base";
import { Packr, Unpackr } from "msgpackr";
import { ProtoError } from "./errors.ts";
import { SERVER_MESSAGE_LIMITS } from "./limits.ts";
import { scanBody } from "./scan.ts";

// Each message body defines its own msgpackr records (object shapes), so it can be decoded without earlier messages.
const unpackr = new Unpackr({ useRecords: true, mapsAsObjects: false, int64AsType: "number" });
// The encoder indexes the shapes that it has seen, whose field names include label names.
const packrOf = weakCache(
  () =>
    new Packr({
      // msgpackr uses the name `__keys__` in its index of record shapes. A record with that field would corrupt the index
      // for all later messages, so such an object is written as a map.
      useRecords: (value: object) => !("__keys__" in value),
      useToJSON: false,
    }),
);

/** The first bytes of MessagePack arrays. */
const FIXARRAY = 0x90;
const ARRAY_16 = 0xdc;
/** The number of arrays around an item of a joined body. */
const ITEM_DEPTH = 2;

const SCRATCH_BYTES = 512 * 1024;
/**
 * Reusable encoding buffer. Allocated on first use, because the web console imports this module and browsers have no
 * Buffer.
 */
let scratch: Buffer | undefined;

/**
 * Encodes a message body and checks it with the decoder's own scan. The result is valid until the next call.
 * Throws PROTO_TOO_BIG or PROTO_MALFORMED for a body that a peer would reject.
 */
export function packBody(fields: readonly unknown[]): Buffer {
  return pack(fields, 0);
}

/**
 * Encodes and checks one item for {@link joinBody}. The item defines its own records, so it suits any body. The result
 * is Latin-1 text, because a small string costs much less to allocate and to keep than a Buffer.
 */
export function packItem(item: readonly unknown[]): string {
  return pack(item, ITEM_DEPTH).toString("latin1");
}

/** Returns the body `[id, items]` for at most 65,535 results of {@link packItem}. Otherwise like {@link packBody}. */
export function joinBody(id: number, items: readonly string[]): Buffer {
  const header = [FIXARRAY + 2, id, ARRAY_16, items.length >> 8, items.length & 0xff];
  const length = items.reduce((sum, item) => sum + item.length, header.length);
  const isSmall = length <= SCRATCH_BYTES;
  const body = isSmall ? scratchBuffer().subarray(0, length) : Buffer.allocUnsafeSlow(length);
  body.set(header);
  let offset = header.length;
  for (const item of items) offset += body.write(item, offset, "latin1");
  // The items have been checked, and only a large body can have too many containers.
  if (!isSmall) scanBody(body, SERVER_MESSAGE_LIMITS.maxBodyBytes);
  return body;
}

function scratchBuffer(): Buffer {
  return (scratch ??= Buffer.allocUnsafeSlow(SCRATCH_BYTES));
}

function pack(fields: readonly unknown[], outerDepth: number): Buffer {
  const packr = packrOf();
  // Resetting to the scratch buffer releases any larger buffer that msgpackr allocated for the previous message.
  packr.useBuffer(scratchBuffer());
  let body: Buffer;
  try {
    body = packr.pack(fields);
  } catch (cause) {
    const code = cause instanceof RangeError ? "PROTO_TOO_BIG" : "PROTO_MALFORMED";
    throw new ProtoError(code, `Cannot encode the message body: ${messageOf(cause)}`, { cause });
  }
  scanBody(body, SERVER_MESSAGE_LIMITS.maxBodyBytes, outerDepth);
  return body;
}

/** Decodes an untrusted message body. Throws PROTO_TRUNCATED, PROTO_TOO_BIG or PROTO_MALFORMED. */
export function unpackBody(body: Uint8Array, maxBodyBytes: number): unknown {
  scanBody(body, maxBodyBytes);
  try {
    return unpackr.unpack(body);
  } catch (cause) {
    throw new ProtoError("PROTO_MALFORMED", "Cannot decode the message body", { cause });
  }
}
