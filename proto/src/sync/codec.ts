import { ProtoError } from "./errors.ts";
import { decodeFields, encodeFields } from "./field.ts";
import { readFrameBody, CODEC_PLAIN, CODEC_ZSTD, compressBody } from "./frame.ts";
import { checkKVCount } from "./kv.ts";
import { CLIENT_MESSAGE_LIMITS, type DecodeLimits, SERVER_MESSAGE_LIMITS } from "./limits.ts";
import type { ClientMessage, ServerMessage, SyncMessage } from "./message.ts";
import { packBody, unpackBody } from "./msgpack.ts";
import { MESSAGE_TABLES, type MessageTable } from "./tables.ts";
import { websocketHeaderBytes, writeWebsocketHeader } from "./websocket.ts";

/**
 * Options for encoding a message. The wire layout is:
 *
 * ```
 *  frame     = codec byte (0 plain, 1 zstd) | body
 *  body      = MessagePack array: message number, then the fields by position
 *  websocket = header (2, 4 or 10 bytes) | frame
 * ```
 */
export interface EncodeOptions {
  /** Compress bodies of at least this many bytes if that shrinks them. By default, nothing is compressed. */
  readonly compressFromBytes?: number;
}

type AnyTable = MessageTable<SyncMessage>;

const TABLES_BY_TYPE = MESSAGE_TABLES as unknown as Readonly<Record<string, AnyTable>>;
const TABLES_BY_ID = new Map<unknown, AnyTable & { readonly type: string }>(
  Object.entries(TABLES_BY_TYPE).map(([type, table]) => [table.id, { ...table, type }]),
);

/**
 * Encodes a message into a new Buffer, ready for `ws.send`. KVs are validated because they come from the datastore, and
 * an undecodable KV would repeatedly disconnect every client. Other fields are trusted.
 *
 * @throws ProtoError if a KV is invalid or the frame exceeds SERVER_MESSAGE_LIMITS.
 */
export function encodeMessage(message: SyncMessage, options: EncodeOptions = {}): Buffer {
  return encodeFrame(message, options, false);
}

/**
 * Encodes a server message together with its WebSocket header. The same Buffer can be written directly to every
 * client's socket. Throws like {@link encodeMessage}.
 */
export function frameMessage(message: ServerMessage, options: EncodeOptions = {}): Buffer {
  return encodeFrame(message, options, true);
}

function encodeFrame(message: SyncMessage, options: EncodeOptions, withHeader: boolean): Buffer {
  const table = TABLES_BY_TYPE[message.type] as AnyTable;
  if ("kvs" in message) checkKVCount(message.kvs, SERVER_MESSAGE_LIMITS.maxKVs, `${message.type}.kvs`);
  const packed = packBody(encodeFields(table.fields, message, [table.id]));
  if (1 + packed.length > SERVER_MESSAGE_LIMITS.maxFrameBytes)
    throw new ProtoError("PROTO_TOO_BIG", `The ${message.type} message is too large: ${packed.length} bytes`, {
      data: { bytes: packed.length, limit: SERVER_MESSAGE_LIMITS.maxFrameBytes },
    });
  let codec = CODEC_PLAIN;
  let body = packed;
  if (packed.length >= (options.compressFromBytes ?? Number.POSITIVE_INFINITY)) {
    const compressed = compressBody(packed);
    if (compressed.length < packed.length) {
      codec = CODEC_ZSTD;
      body = compressed;
    }
  }
  const frameBytes = 1 + body.length;
  const headerBytes = withHeader ? websocketHeaderBytes(frameBytes) : 0;
  // Bypass Node's Buffer pool: frames are cached, and a cached slice would retain its whole pool block.
  const out = Buffer.allocUnsafeSlow(headerBytes + frameBytes);
  if (withHeader) writeWebsocketHeader(out, frameBytes);
  out[headerBytes] = codec;
  out.set(body, headerBytes + 1);
  return out;
}

/**
 * Decodes a frame and validates every field. Unknown trailing fields are ignored. The result shares no memory with
 * `frame`. Throws {@link ProtoError}.
 */
export function decodeMessage(frame: Uint8Array, limits: DecodeLimits): SyncMessage {
  const raw = unpackBody(readFrameBody(frame, limits), limits.maxBodyBytes);
  if (!Array.isArray(raw)) throw new ProtoError("PROTO_MALFORMED", "The message body is not an array");
  const items = raw as readonly unknown[];
  const table = TABLES_BY_ID.get(items[0]);
  if (table === undefined)
    throw new ProtoError("PROTO_UNKNOWN_TYPE", `Unknown message number ${formatMessageId(items[0])}`);
  if (limits.from !== "either" && table.from !== limits.from)
    throw new ProtoError("PROTO_WRONG_DIRECTION", `A ${limits.from} must not send ${table.type} messages`);
  const kvIndex = Object.keys(table.fields).indexOf("kvs");
  if (kvIndex >= 0) checkKVCount(items[1 + kvIndex], limits.maxKVs, `${table.type}.kvs`);
  const fields = decodeFields(table.fields, items, 1, `${table.type}.`);
  return { type: table.type, ...fields } as SyncMessage;
}

/** Decodes a frame received from a client. Throws {@link ProtoError}. */
export function decodeClientMessage(frame: Uint8Array): ClientMessage {
  return decodeMessage(frame, CLIENT_MESSAGE_LIMITS) as ClientMessage;
}

/** Decodes a frame received from a server. Throws {@link ProtoError}. */
export function decodeServerMessage(frame: Uint8Array): ServerMessage {
  return decodeMessage(frame, SERVER_MESSAGE_LIMITS) as ServerMessage;
}

function formatMessageId(raw: unknown): string {
  return typeof raw === "number" ? String(raw) : `of type ${typeof raw}`;
}
