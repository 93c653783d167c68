import { CodedError, type CodedErrorOptions } from "@bulrush/base";

/** A stable error code. Match on codes rather than on message text. A code is never reused with another meaning. */
export type ProtoErrorCode =
  /** The frame ends in the middle of a value. */
  | "PROTO_TRUNCATED"
  /** The frame size, decompressed size, nesting depth or a list length exceeds its limit. */
  | "PROTO_TOO_BIG"
  /** The body is not valid in the protocol's subset of MessagePack. */
  | "PROTO_MALFORMED"
  /** The first byte of the frame is not a known codec. */
  | "PROTO_UNKNOWN_CODEC"
  /** The compressed body is corrupt or has no checksum. */
  | "PROTO_BAD_COMPRESSION"
  /** The message number is unknown. */
  | "PROTO_UNKNOWN_TYPE"
  /** A client sent a server message, or a server sent a client message. */
  | "PROTO_WRONG_DIRECTION"
  /** A field is missing, of the wrong type or out of bounds; `data.field` names it. */
  | "PROTO_BAD_FIELD"
  /** A hello or welcome has another protocol version, and its fields cannot be read. */
  | "PROTO_UNSUPPORTED_VERSION";

/** A sync message is invalid. If it came from a peer, close that connection; other connections are unaffected. */
export class ProtoError extends CodedError {
  override readonly name = "ProtoError";
  declare readonly code: ProtoErrorCode;

  constructor(code: ProtoErrorCode, message: string, options: Pick<CodedErrorOptions, "cause" | "data"> = {}) {
    super(message, { code, op: "Decode sync message", ...options });
  }
}

/** Returns the PROTO_BAD_FIELD error for the value `raw`. The message never quotes a long value. */
export function badField(field: string, expected: string, raw: unknown): ProtoError {
  const problem = raw === undefined || raw === null ? "missing" : `${describe(raw)}, expected ${expected}`;
  return new ProtoError("PROTO_BAD_FIELD", `Field ${field} is ${problem}`, { data: { field } });
}

/** Returns the PROTO_TOO_BIG error for a list of `length` items. */
export function tooManyItems(field: string, length: number, limit: number): ProtoError {
  return new ProtoError("PROTO_TOO_BIG", `Field ${field} has ${length} items, exceeding the limit of ${limit}`, {
    data: { field, limit },
  });
}

function describe(raw: unknown): string {
  if (typeof raw === "string") return raw.length > 40 ? `a string of ${raw.length} characters` : JSON.stringify(raw);
  if (typeof raw === "number" || typeof raw === "boolean" || typeof raw === "bigint") return String(raw);
  return Array.isArray(raw) ? "an array" : "a map or record";
}
