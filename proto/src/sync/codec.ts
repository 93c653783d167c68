import * as v from "valibot";
import { must } from "@bulrush/base";
import { badField, ProtoError, tooManyItems } from "./errors.ts";
import { readFrameBody, CODEC_PLAIN, CODEC_ZSTD, compressBody } from "./frame.ts";
import { decodeKVs, encodeKV, encodeKVs, type KV } from "./kv.ts";
import { CLIENT_MESSAGE_LIMITS, type DecodeLimits, SERVER_MESSAGE_LIMITS } from "./limits.ts";
import {
  type ClientMessage,
  MAX_NODE_NAME,
  MESSAGES,
  PROTOCOL_VERSION,
  type ServerMessage,
  type SyncMessage,
} from "./message.ts";
import { joinBody, packBody, packItem, unpackBody } from "./msgpack.ts";
import { websocketHeaderBytes, writeWebsocketHeader } from "./websocket.ts";

/**
 * Options for encoding a message. The wire layout is:
 *
 * ```
 *  frame     = codec byte (0 plain, 1 zstd) | body
 *  body      = MessagePack array: message number, then the fields in the order of their schema
 *  websocket = header (2, 4 or 10 bytes) | frame
 * ```
 */
export interface EncodeOptions {
  /** Compress bodies of at least this many bytes if that shrinks them. By default, nothing is compressed. */
  readonly compressFromBytes?: number;
  /** Compress faster and less, because only one client gets the frame. */
  readonly isSentOnce?: boolean;
}

const LAYOUTS = Object.entries(MESSAGES).flatMap(([from, messages]) =>
  Object.entries(messages).map(([id, schema]) => {
    const { type, ...fields } = schema.entries;
    return { id: Number(id), from, type: type.literal, names: Object.keys(fields), schema: schema as v.GenericSchema };
  }),
);
const LAYOUTS_BY_TYPE = new Map(LAYOUTS.map((layout) => [layout.type, layout]));
const LAYOUTS_BY_ID = new Map(LAYOUTS.map((layout) => [layout.id as unknown, layout]));

/** Valibot's own messages would quote the whole of a hostile value. */
const DECODE_CONFIG: v.Config<v.GenericIssue> = { abortEarly: true, message: ({ expected }) => String(expected) };

/**
 * Encodes a message into a new Buffer, ready for `ws.send`. KVs are validated because they come from the datastore, and
 * an undecodable KV would repeatedly disconnect every client. Other fields are trusted: their schema only
 * truncates them and drops unknown properties.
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

/** A KV as {@link packKV} has encoded it. Each character is one byte. */
export type PackedKV = string & { readonly isPackedKV: true };

/** Encodes a KV for any number of calls to {@link frameSnapshot}. Throws like {@link encodeMessage}. */
export function packKV({ path, value, revision }: KV): PackedKV {
  return packItem(encodeKV({ path, value, revision, updateType: "new" })) as PackedKV;
}

/** Like {@link frameMessage} for a snapshot message, but copies KVs that are already encoded. */
export function frameSnapshot(kvs: readonly PackedKV[], options: EncodeOptions = {}): Buffer {
  const { maxKVs } = SERVER_MESSAGE_LIMITS;
  if (kvs.length > maxKVs) throw tooManyItems("snapshot.kvs", kvs.length, maxKVs);
  const { id } = must(LAYOUTS_BY_TYPE.get("snapshot"), "the layout of a message");
  return frameOf("snapshot", joinBody(id, kvs), options, true);
}

/** Snapshots and deltas are the hot path, so they skip the schema unless a `releasedBy` needs truncation. */
function canSkipSchema(message: SyncMessage): boolean {
  if (!("kvs" in message)) return false;
  if (message.type !== "delta" || !message.addresses) return true;
  return message.addresses.every(({ releasedBy = "" }) => releasedBy.length <= MAX_NODE_NAME);
}

function encodeFrame(message: SyncMessage, options: EncodeOptions, withHeader: boolean): Buffer {
  const { id, names, schema } = must(LAYOUTS_BY_TYPE.get(message.type), "the layout of a message");
  const fields = (canSkipSchema(message) ? message : v.safeParse(schema, message).output) as Record<string, unknown>;
  const kvs = "kvs" in message && encodeKVs(message.kvs, `${message.type}.kvs`);
  const values = names.map((name) => (name === "kvs" ? kvs : (fields[name] ?? null)));
  return frameOf(message.type, packBody([id, ...values]), options, withHeader);
}

function frameOf(type: string, packed: Uint8Array, options: EncodeOptions, withHeader: boolean): Buffer {
  if (1 + packed.length > SERVER_MESSAGE_LIMITS.maxFrameBytes)
    throw new ProtoError("PROTO_TOO_BIG", `The ${type} message is too large: ${packed.length} bytes`, {
      data: { bytes: packed.length, limit: SERVER_MESSAGE_LIMITS.maxFrameBytes },
    });
  const compressed =
    packed.length >= (options.compressFromBytes ?? Infinity) ? compressBody(packed, options.isSentOnce) : packed;
  const body = compressed.length < packed.length ? compressed : packed;
  const frameBytes = 1 + body.length;
  const headerBytes = withHeader ? websocketHeaderBytes(frameBytes) : 0;
  // Bypass Node's Buffer pool: frames are cached, and a cached slice would retain its whole pool block.
  const out = Buffer.allocUnsafeSlow(headerBytes + frameBytes);
  if (withHeader) writeWebsocketHeader(out, frameBytes);
  out[headerBytes] = body === packed ? CODEC_PLAIN : CODEC_ZSTD;
  out.set(body, headerBytes + 1);
  return out;
}

/**
 * Decodes a frame and validates every field. Unknown fields are ignored. The result shares no memory with
 * `frame`. Throws {@link ProtoError}.
 */
export function decodeMessage(frame: Uint8Array, limits: DecodeLimits): SyncMessage {
  const raw = unpackBody(readFrameBody(frame, limits), limits.maxBodyBytes);
  if (!Array.isArray(raw)) throw new ProtoError("PROTO_MALFORMED", "The message body is not an array");
  const items = raw as readonly unknown[];
  const layout = LAYOUTS_BY_ID.get(items[0]);
  if (layout === undefined)
    throw new ProtoError("PROTO_UNKNOWN_TYPE", `Unknown message number ${formatMessageId(items[0])}`);
  const { type, from, names, schema } = layout;
  if (limits.from !== "either" && from !== limits.from)
    throw new ProtoError("PROTO_WRONG_DIRECTION", `A ${limits.from} must not send ${type} messages`);
  const fields: Record<string, unknown> = { type };
  for (const [index, name] of names.entries()) {
    const value = items[1 + index] ?? undefined;
    if (value !== undefined) fields[name] = name === "kvs" ? decodeKVs(value, `${type}.kvs`, limits.maxKVs) : value;
  }
  const result = v.safeParse(schema, fields, DECODE_CONFIG);
  if (result.success) return result.output as SyncMessage;
  // Another version may have other fields, so the version is the cause to report.
  const { version } = fields;
  if (v.is(MESSAGES.client[1].entries.version, version) && version !== PROTOCOL_VERSION)
    throw new ProtoError(
      "PROTO_UNSUPPORTED_VERSION",
      `The ${from}'s protocol version ${version} is not compatible with version ${PROTOCOL_VERSION}; upgrade the older side`,
    );
  throw fieldError(type, result.issues[0]);
}

function fieldError(type: string, { path, input, message, requirement }: v.GenericIssue): ProtoError {
  const segments = (path ?? []).map(({ key }) => (typeof key === "number" ? `[${key}]` : `.${String(key)}`));
  const field = type + segments.join("");
  if (Array.isArray(input) && typeof requirement === "number") return tooManyItems(field, input.length, requirement);
  return badField(field, message, input);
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
