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
export function packBody(fields: readonly unknown[]): Uint8Array {
  const packr = packrOf();
  // Resetting to the scratch buffer releases any larger buffer that msgpackr allocated for the previous message.
  packr.useBuffer((scratch ??= Buffer.allocUnsafeSlow(SCRATCH_BYTES)));
  let body: Uint8Array;
  try {
    body = packr.pack(fields);
  } catch (cause) {
    const code = cause instanceof RangeError ? "PROTO_TOO_BIG" : "PROTO_MALFORMED";
    throw new ProtoError(code, `Cannot encode the message body: ${messageOf(cause)}`, { cause });
  }
  scanBody(body, SERVER_MESSAGE_LIMITS.maxBodyBytes);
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
